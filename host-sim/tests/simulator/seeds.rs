//! Tests with fixed seeds: no violations, all kinds of faults, constant memory.

use quoring_sim::{Action, Counts, Fault, FaultSet, Options, Outcome, Outputs, RingSize, WitnessRuns, Workload, run};

fn options(seed: u64, nodes: usize, entries: u32) -> Options {
    Options::new(seed, nodes, Workload::Registers(entries))
}

/// Returns the options of runs from before clusters had witnesses.
fn without_witness(seed: u64, nodes: usize, entries: u32) -> Options {
    Options { witness: WitnessRuns::None, ..options(seed, nodes, entries) }
}

/// Runs a simulation, which must have no violation.
fn clean(options: &Options) -> Outcome {
    let outcome = run(options, Outputs::default()).unwrap();
    assert!(outcome.is_clean(), "{options}: {:#?}", outcome.violations);
    assert_eq!((outcome.allocations, outcome.allocated_bytes), (0, 0));
    outcome
}

/// Scenarios 34, 44, 45, 47, 48, 52.
/// covers: C1, C4, C6, C11, C12, D2, D3, D5, D6, D9, E1, E2, E3, E10, L4, L5
/// covers: P2, P4, P5, P7, P8, P10, P13, P15, R1, R2, R6, R7, R9, R15, S1, S2, S3, S4, S5, S6
/// covers: T2, T3, T5, T8
#[test]
fn twenty_seeds_pass_and_include_every_fault_and_action() {
    let of_leaders = Options { faults: FaultSet::Leader, ..options(1, 5, 2000) };
    let runs = (1..=20).map(|seed| options(seed, 5, 2000)).chain([of_leaders]);
    let all_counts: Vec<Counts> = runs.map(|options| clean(&options).counts).collect();
    let met = |count: &dyn Fn(&Counts) -> u64| all_counts.iter().map(count).sum::<u64>() > 0;
    let faults = Fault::ALL.into_iter().filter(|&fault| !met(&|counts| counts.fault(fault))).map(Fault::name);
    let actions = Action::ALL.into_iter().filter(|&action| !met(&|counts| counts.action(action))).map(Action::name);
    let missed: Vec<&str> = faults.chain(actions).collect();
    assert!(missed.is_empty(), "{missed:?} did not occur");
}

/// covers: C6, C11, R15, S6
#[test]
fn seeds_that_once_failed_in_the_service_for_clients_pass() {
    // A node reported a session as expired, because its snapshot was older than the session.
    [17, 45, 78].into_iter().for_each(|seed| drop(clean(&without_witness(seed, 5, 2000))));
    // A command took effect after its client was told that the session had expired.
    clean(&without_witness(87, 5, 2000));
    // A leader lost power before its incarnation was durable, but others had entries with it.
    clean(&without_witness(1, 2, 200));
    clean(&Options { ring: RingSize::Wide, ..without_witness(18, 7, 500) });
    // After a late request from a recovered node, its leader applied items of a stream twice.
    [497, 626, 771].into_iter().for_each(|seed| drop(clean(&without_witness(seed, 5, 2000))));
    // A snapshot had no space for the session table.
    [186, 373, 481].into_iter().for_each(|seed| drop(clean(&without_witness(seed, 5, 2000))));
}

/// covers: N2, N5
#[test]
fn seeds_that_once_failed_in_recovery_pass() {
    // A second board with the id of a voter said in its name that the cluster was new.
    let small = |seed| drop(clean(&Options { ring: RingSize::Small, ..without_witness(seed, 3, 2000) }));
    [597, 600].into_iter().for_each(small);
    // A replaced board could not forward the commands of its clients.
    small(628);
    // Only the leader had an entry. The others told a second board with its id that the cluster
    // was new.
    small(47);
    // A board that asked its leader for recovery was never told that another one has its id.
    clean(&without_witness(745, 5, 2000));
    // A node followed an old configuration with two voters, and acknowledged entries too early.
    clean(&without_witness(19, 3, 600));
}

/// covers: N2, N3, N5
#[test]
fn seeds_that_once_failed_with_two_nodes_pass() {
    // Two blank boards began a new cluster beside the one with the data.
    [1138, 1819, 1936, 40_200_238, 40_201_294].into_iter().for_each(|seed| drop(clean(&options(seed, 2, 300))));
    // Too many entries of earlier terms for the ring of a recovering node.
    clean(&options(17_937, 2, 300));
    // An idle node seemed to be gone, so a second board with its id was served.
    clean(&options(501_243, 2, 300));
    // A clock that stood still let a node believe that another one has its id.
    clean(&options(502_480, 2, 300));
    // A follower with a full log took no entry that showed where the logs match.
    clean(&options(703_218, 2, 300));
    // A node that had acknowledged entries as one of two voters became a learner while it
    // recovered, and was told of no more committed entries.
    clean(&options(796_299, 2, 300));
}

/// covers: P8, P10, P11, P12, R6
#[test]
fn a_ring_that_is_always_full_does_not_stop_the_cluster() {
    for seed in 1..=20 {
        clean(&Options { ring: RingSize::Small, ..options(seed, 3, 500) });
    }
}

#[test]
fn clusters_of_any_size_complete_all_commands() {
    for nodes in [1, 2, 3, 4, 6, 7, 31, 32] {
        clean(&options(1, nodes, 200));
    }
}

#[test]
fn each_fault_set_has_only_its_own_kinds() {
    let of_links = [Fault::Dropped, Fault::Duplicated, Fault::Reordered, Fault::Corrupted, Fault::PartitionDrops];
    let of_power = [Fault::Crashes, Fault::PowerLosses, Fault::TornWrites];
    let sum = |faults, kinds: &[Fault]| -> u64 {
        let all_counts = (1..=5).map(|seed| clean(&Options { faults, ..options(seed, 3, 300) }).counts);
        all_counts.map(|counts| kinds.iter().map(|&kind| counts.fault(kind)).sum::<u64>()).sum()
    };
    assert_eq!(sum(FaultSet::None, &Fault::ALL), 0);
    assert_eq!((sum(FaultSet::Net, &of_links) > 0, sum(FaultSet::Net, &of_power)), (true, 0));
    assert_eq!((sum(FaultSet::Crash, &of_links), sum(FaultSet::Crash, &of_power) > 0), (0, true));
}

/// Catches: a node with a lease waited for two election timeouts before it asked for votes.
///
/// covers: K2
#[test]
fn another_leader_commits_in_the_promised_time() {
    let runs =
        (1..=10).map(|seed| Options { faults: FaultSet::Leader, ..options(seed, 3 + 2 * (seed as usize % 2), 500) });
    let failovers: u64 = runs.map(|options| clean(&options).counts.action(Action::Failovers)).sum();
    assert!(failovers > 10, "{failovers}");
}

/// An attacker made two followers begin another sealed session just before they needed it.
///
/// covers: K2, T4
#[test]
fn seeds_with_late_elections_pass() {
    [(150, 3), (210, 5), (460, 7)]
        .into_iter()
        .for_each(|(seed, nodes)| drop(clean(&Options { faults: FaultSet::Leader, ..options(seed, nodes, 2000) })));
}

/// covers: P9, P13, S3, S7
/// Scenario 46
#[test]
fn a_small_log_is_purged_and_late_nodes_get_snapshots() {
    let (mut purged, mut late, mut sent) = (0, 0, 0);
    for seed in 1..=20 {
        let outcome = clean(&Options { ring: RingSize::Small, ..options(seed, 5, 1500) });
        purged += outcome.purged_pages;
        late += outcome.counts.fault(Fault::LateStarts);
        sent += outcome.counts.fault(Fault::SnapshotsInstalled);
    }
    assert!(purged > 1000 && late > 1 && sent > 20, "{purged} {late} {sent}");
}

/// covers: D5
#[test]
fn nodes_with_bit_rot_are_replaced() {
    let (mut rotten, mut replaced) = (0, 0);
    for seed in 1..=20 {
        let outcome = clean(&options(seed, 5, 300));
        rotten += outcome.counts.fault(Fault::BitRot);
        replaced += outcome.counts.fault(Fault::ReplacedBoards);
    }
    assert!(rotten > 3 && replaced > 3, "{rotten} {replaced}");
}

/// covers: N2, N4
#[test]
fn replaced_boards_recover_in_clusters_of_any_size() {
    for nodes in 3..=7 {
        let mut replaced = 0;
        for seed in 1..=10 {
            let outcome = clean(&Options { ring: RingSize::Small, ..options(seed, nodes, 300) });
            replaced += outcome.counts.fault(Fault::ReplacedBoards) + outcome.counts.fault(Fault::RamLogsLost);
            let statuses = outcome.nodes.iter().filter_map(|node| node.status);
            let members = outcome.members.all();
            assert!(statuses.filter(|status| members.contains(status.id)).all(|status| !status.is_recovering));
        }
        assert!(replaced > 3, "{nodes} nodes: {replaced}");
    }
}

/// covers: P13
#[test]
fn the_memory_of_a_node_does_not_depend_on_the_number_of_commands() {
    let ram = |entries| clean(&options(3, 5, entries)).ram_bytes_per_node;
    assert_eq!(ram(10), ram(3000));
    let sizes = [(3, RingSize::Small), (5, RingSize::Small), (5, RingSize::Medium), (5, RingSize::Wide)];
    let rams = sizes.map(|(nodes, ring)| clean(&Options { ring, ..options(3, nodes, 1) }).ram_bytes_per_node);
    assert!(rams.is_sorted_by(|smaller, larger| smaller < larger), "but on the ring and the peers: {rams:?}");
}

/// covers: P14
#[test]
fn every_node_receives_a_text_unchanged() {
    for text in [&b""[..], b"\n", b"one line", b"\n\n\xFF\xFEnot text\0\r\n\nno end"] {
        for seed in 1..=5 {
            let outcome = clean(&Options { ring: RingSize::Wide, ..Options::new(seed, 3, Workload::lines(text)) });
            assert!(outcome.nodes.iter().all(|node| node.text == text));
        }
    }
}

/// covers: M1, L4
#[test]
fn a_leader_commits_with_the_vote_of_a_witness() {
    for nodes in [3, 5] {
        let run = |seed| clean(&Options { witness: WitnessRuns::All, ..options(seed, nodes, 500) });
        let outcomes: Vec<Outcome> = (1..=20).map(run).collect();
        assert!(outcomes.iter().all(|outcome| outcome.witness.is_some()));
        let commits: u64 = outcomes.iter().map(|outcome| outcome.witness_commits).sum();
        assert!(commits > 100, "{nodes} nodes: {commits}");
    }
}

#[test]
fn a_quarter_of_the_seeds_have_a_witness() {
    let has_witness = |seed| clean(&options(seed, 3, 10)).witness.is_some();
    let count = (1..=100).filter(|&seed| has_witness(seed)).count();
    assert!((15..35).contains(&count), "{count}");
    assert_eq!(clean(&without_witness(1, 3, 10)).witness, None);
    assert_eq!(clean(&Options { witness: WitnessRuns::All, ..options(1, 4, 10) }).witness, None, "four nodes");
}
