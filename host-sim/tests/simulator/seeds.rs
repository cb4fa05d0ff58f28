//! Runs with many seeds: no violations, all kinds of faults, constant memory.
//!
//! Any change of the nodes changes what happens in a run. So no test relies on a certain seed, and
//! a failure that a seed has shown becomes a schedule in `tests/suite/raft` or `drivers/tests`.

use quoring_sim::{
    Action, Fault, FaultSet, LivenessCounts, Options, Outcome, Outputs, RingSize, WitnessRuns, Workload, run,
};

fn options(nodes: usize, entries: u32) -> Options {
    Options::new(1, nodes, Workload::Registers(entries))
}

fn small_ring(nodes: usize, entries: u32) -> Options {
    Options { ring: RingSize::Small, ..options(nodes, entries) }
}

fn failing_leaders(nodes: usize, entries: u32) -> Options {
    Options { faults: FaultSet::Leader, ..options(nodes, entries) }
}

/// Simulates these seeds, which must have no violation.
fn clean(seeds: impl IntoIterator<Item = u64>, options: Options) -> Vec<Outcome> {
    let outcomes = seeds.into_iter().map(|seed| run(&Options { seed, ..options.clone() }, Outputs::default()).unwrap());
    let check = |outcome: &Outcome| {
        assert!(outcome.is_clean(), "{}: {:#?}", outcome.options, outcome.violations);
        assert_eq!((outcome.allocations, outcome.allocated_bytes), (0, 0));
    };
    outcomes.inspect(check).collect()
}

/// Returns how often these faults took effect in all runs.
fn count(runs: &[Outcome], faults: &[Fault]) -> u64 {
    runs.iter().flat_map(|run| faults.iter().map(|&fault| run.counts.fault(fault))).sum()
}

/// Scenarios 34, 44, 45, 47, 48, 52.
#[test]
fn twenty_seeds_pass_and_include_every_fault_and_action() {
    let mut runs = [clean(1..=20, options(5, 2000)), clean([1], failing_leaders(5, 2000))].concat();
    // Only few seeds add a member that has missed an update, or complete a transfer.
    let mut short_runs = (1..=1000).flat_map(|seed| clean([seed], options(5, 300)));
    runs.extend(short_runs.find(|run| run.counts.fault(Fault::OldFirmware) > 0));
    runs.extend(short_runs.find(|run| run.counts.action(Action::Transfers) > 0));
    let usual = Fault::ALL.into_iter().filter(|&fault| lasting_faults().all(|other| other != fault));
    let faults = usual.filter(|&fault| count(&runs, &[fault]) == 0);
    let actions = Action::ALL.into_iter().filter(|&action| runs.iter().all(|run| run.counts.action(action) == 0));
    let missed: Vec<&str> = faults.map(Fault::name).chain(actions.map(Action::name)).collect();
    assert!(missed.is_empty(), "{missed:?} did not occur");
}

/// Returns the faults that need a witness, or more runs than the others.
fn lasting_faults() -> impl Iterator<Item = Fault> {
    Fault::ALL.into_iter().skip_while(|&fault| fault != Fault::OldBoards)
}

#[test]
fn old_boards_and_lasting_faults_do_not_stop_the_cluster() {
    let with = |witness| Options { witness, ..small_ring(3, 300) };
    let mut runs = clean(1..=60, with(WitnessRuns::All));
    // Some faults are rare, and no page wears out beside a witness.
    let both_kinds = |seed| [WitnessRuns::None, WitnessRuns::All].map(|witness| (seed, with(witness)));
    let mut others = (61..=500).flat_map(both_kinds).flat_map(|(seed, options)| clean([seed], options));
    for fault in lasting_faults() {
        while runs.iter().all(|run| run.counts.fault(fault) == 0)
            && let Some(run) = others.next()
        {
            runs.push(run);
        }
        assert!(runs.iter().any(|run| run.counts.fault(fault) > 0), "{fault:?} did not occur");
    }
}

#[test]
fn a_rescued_cluster_completes_all_commands() {
    for nodes in 2..=5 {
        let mut runs = (1..=500).flat_map(|seed| clean([seed], small_ring(nodes, 300)));
        assert!(runs.any(|run| run.counts.fault(Fault::Rescues) > 1), "{nodes} nodes");
    }
}

#[test]
fn a_ring_that_is_always_full_does_not_stop_the_cluster() {
    clean(1..=20, small_ring(3, 500));
}

#[test]
fn clusters_of_any_size_complete_all_commands() {
    for nodes in [1, 2, 3, 4, 6, 7, 31, 32] {
        clean([1], options(nodes, 200));
    }
}

#[test]
fn each_fault_set_has_only_its_own_kinds() {
    let of_links = [Fault::Dropped, Fault::Duplicated, Fault::Reordered, Fault::Corrupted, Fault::PartitionDrops];
    let of_power = [Fault::Crashes, Fault::PowerLosses, Fault::TornWrites];
    let sets = [FaultSet::None, FaultSet::Net, FaultSet::Crash];
    let [none, net, crash] = sets.map(|faults| clean(1..=5, Options { faults, ..options(3, 300) }));
    assert_eq!([count(&none, &Fault::ALL), count(&net, &of_power), count(&crash, &of_links)], [0; 3]);
    assert!(count(&net, &of_links) > 0 && count(&crash, &of_power) > 0);
}

/// Catches: a node with a lease waited for two election timeouts before it asked for votes.
#[test]
fn another_leader_commits_in_the_promised_time() {
    let runs = (1..=10).flat_map(|seed| clean([seed], failing_leaders(3 + 2 * (seed as usize % 2), 500)));
    let failovers: u64 = runs.map(|run| run.counts.action(Action::Failovers)).sum();
    assert!(failovers > 10, "{failovers}");
}

#[test]
fn the_cluster_is_busy_in_storms_and_liveness_is_checked_for_most_of_the_time() {
    let runs = clean(1..=40, options(5, 300));
    let sum = |count: fn(LivenessCounts) -> u64| runs.iter().map(|run| count(run.counts.liveness())).sum::<u64>();
    let time: u64 = runs.iter().map(|run| run.virtual_micros).sum();
    assert!(sum(|counts| counts.commands_in_storms) > 40 * 300 / 2);
    assert!(sum(|counts| counts.commands_checked_micros) > time / 2);
    assert!(sum(|counts| counts.output_checked_micros) > sum(|counts| counts.lease_micros) / 2);
}

/// Scenario 46
#[test]
fn a_small_log_is_purged_and_late_nodes_get_snapshots() {
    let runs = clean(1..=20, small_ring(5, 1500));
    let purged: u64 = runs.iter().map(|run| run.purged_pages).sum();
    let [late, sent] = [Fault::LateStarts, Fault::SnapshotsInstalled].map(|fault| count(&runs, &[fault]));
    assert!(purged > 1000 && late > 1 && sent > 20, "{purged} {late} {sent}");
}

#[test]
fn nodes_with_bit_rot_are_replaced() {
    let runs = clean(1..=20, options(5, 300));
    assert!(count(&runs, &[Fault::BitRot]) > 3 && count(&runs, &[Fault::ReplacedBoards]) > 3);
}

#[test]
fn replaced_boards_recover_in_clusters_of_any_size() {
    for nodes in 3..=7 {
        let runs = clean(1..=10, small_ring(nodes, 300));
        assert!(count(&runs, &[Fault::ReplacedBoards, Fault::RamLogsLost]) > 3, "{nodes} nodes");
        for Outcome { nodes, members, .. } in runs {
            let mut statuses = nodes.iter().filter_map(|node| node.status);
            assert!(!statuses.any(|status| members.all().contains(status.id) && status.is_recovering));
        }
    }
}

#[test]
fn the_memory_of_a_node_does_not_depend_on_the_number_of_commands() {
    let ram = |options| clean([3], options)[0].ram_bytes_per_node;
    assert_eq!(ram(options(5, 10)), ram(options(5, 3000)));
    let rams =
        [small_ring(3, 1), small_ring(5, 1), options(5, 1), Options { ring: RingSize::Wide, ..options(5, 1) }].map(ram);
    assert!(rams.is_sorted_by(|smaller, larger| smaller < larger), "but on the ring and the peers: {rams:?}");
}

#[test]
fn every_node_receives_a_text_unchanged() {
    for text in [&b""[..], b"\n", b"one line", b"\n\n\xFF\xFEnot text\0\r\n\nno end"] {
        let runs = clean(1..=5, Options { ring: RingSize::Wide, ..Options::new(1, 3, Workload::lines(text)) });
        assert!(runs.iter().flat_map(|run| &run.nodes).all(|node| node.text == text));
    }
}

#[test]
fn a_leader_commits_with_the_vote_of_a_witness() {
    for nodes in [3, 5] {
        let runs = clean(1..=20, Options { witness: WitnessRuns::All, ..options(nodes, 500) });
        let commits: u64 = runs.iter().map(|run| run.witness_commits).sum();
        assert!(runs.iter().all(|run| run.witness.is_some()) && commits > 100, "{nodes} nodes: {commits}");
    }
}

#[test]
fn a_quarter_of_the_seeds_have_a_witness() {
    let count = clean(1..=100, options(3, 10)).iter().filter(|run| run.witness.is_some()).count();
    assert!((15..35).contains(&count), "{count}");
    assert_eq!(clean([1], Options { witness: WitnessRuns::None, ..options(3, 10) })[0].witness, None);
    assert_eq!(clean([1], Options { witness: WitnessRuns::All, ..options(4, 10) })[0].witness, None, "four nodes");
}
