//! Visits all states that small clusters of real cores can reach, and follows random schedules of
//! larger ones. [`quoring_tests::explore`] describes what is explored.
//!
//! Without `QUORING_LONG=1`, a search of a correct core ends after the nearest 100,000 states. The
//! ignored tests explore more. Run one of them in the fast profile:
//!
//! ```text
//! QUORING_LONG=1 cargo test --profile sim --test raft -- --ignored --nocapture NAME
//! ```

use quoring_core::Planted;
use quoring_kit::short_or_full;
use quoring_tests::explore::{Bounds, ClusterState, Explorer};

/// Three nodes with a leader, of which another one may be elected.
const TWO_TERMS: Bounds = Bounds { last_term: 3, ..Bounds::THREE_NODES };

/// Two nodes with logs and a witness, node 2.
const PAIR: Bounds = Bounds { witness: Some(2), ..TWO_TERMS };

/// Another node takes the place of one of them.
const REPLACED_IN_PAIR: Bounds = Bounds { commands: 1, replacements: 1, ..PAIR };

/// Visits the states within these bounds.
fn explore(name: &str, bounds: Bounds) {
    search(name, bounds, |_, _| Ok(false));
}

/// Visits the states within these bounds, of which none may be `is_bad`.
fn search(name: &str, bounds: Bounds, is_bad: fn(&mut Explorer, &ClusterState) -> Result<bool, String>) {
    let found = Explorer::new(bounds, None).search_for(short_or_full(100_000, usize::MAX), is_bad);
    let coverage = found.unwrap_or_else(|schedule| panic!("{name}: {schedule}"));
    println!("{name}: {coverage}");
    assert!(coverage.states > 10_000, "{name}: {coverage}");
}

/// covers: L2, L3, L5
#[test]
fn elections_and_replication_are_safe_in_all_schedules() {
    explore("two elections", Bounds { has_leader: false, ..TWO_TERMS });
    explore("a command and a delayed frame", Bounds { commands: 1, delays: 1, ..TWO_TERMS });
}

/// covers: E2, E3, L4
#[test]
fn power_cuts_are_safe_in_all_schedules() {
    explore("a command and a power cut", Bounds { commands: 1, crashes: 1, ..TWO_TERMS });
}

/// covers: N2
#[test]
fn a_replaced_node_is_safe_in_all_schedules() {
    explore("a replaced node", Bounds { replacements: 1, ..TWO_TERMS });
}

/// covers: E3, N2
#[test]
fn a_replaced_node_and_a_power_cut_are_safe_in_all_schedules() {
    let both = Bounds { commands: 1, crashes: 1, replacements: 1, ..TWO_TERMS };
    explore("two voters, a command, a replaced node and a power cut", Bounds { voters: 2, ..both });
    explore("the same with three voters, of which the first one leads", Bounds { last_term: 2, ..both });
}

/// covers: M1
#[test]
fn a_membership_change_is_safe_in_all_schedules() {
    explore("a change of two voters among three nodes", Bounds { voters: 2, spares: 1, changes: 1, ..TWO_TERMS });
}

/// covers: M1, L4, N2
#[test]
fn a_pair_with_a_witness_is_safe_in_all_schedules() {
    explore("two elections and two commands", Bounds { last_term: 4, commands: 2, ..PAIR });
    explore("a command and a power cut", Bounds { commands: 1, crashes: 1, ..PAIR });
    explore("a replaced node, which may be the witness", Bounds { replacements: 1, ..PAIR });
    let pair = Bounds { voters: 2, spares: 1, ..PAIR };
    explore("two nodes that get a witness, and a command", Bounds { commands: 1, changes: 1, ..pair });
}

#[test]
#[ignore = "takes minutes; for changes of recovery and of the witness"]
fn a_pair_with_a_replaced_node_and_a_command_is_safe_in_all_schedules() {
    explore("three elections, a command and a replaced node", Bounds { last_term: 4, ..REPLACED_IN_PAIR });
}

#[test]
#[ignore = "takes minutes and 1 GB; for changes of members with a witness"]
fn a_membership_change_of_a_pair_with_a_witness_is_safe_in_all_schedules() {
    explore("a change of two nodes, a witness and another node", Bounds { spares: 1, changes: 1, ..PAIR });
}

/// After any faults, some node can lead as soon as all nodes run, unless a majority lost its logs.
///
/// covers: M1, N2
#[test]
fn a_pair_with_a_witness_never_stops_for_good() {
    search("a replaced node, which may be the witness", Bounds { replacements: 1, ..PAIR }, Explorer::is_dead_end);
}

/// Bug: a replaced node had the log of a later leader, which lost its last entry in a power cut. It
/// did not conclude from its own log that nothing was lost with the witness's last vote.
#[test]
#[ignore = "takes minutes; for changes of recovery and of the witness"]
fn a_pair_with_a_witness_does_not_stop_after_a_power_cut() {
    search("a replaced node and a power cut", Bounds { replacements: 1, crashes: 1, ..PAIR }, Explorer::is_dead_end);
}

/// 105 million states and 467 million transitions.
#[test]
#[ignore = "takes 45 minutes and 8 GB; for changes of elections and replication"]
fn a_delayed_frame_and_a_power_cut_are_safe_in_all_schedules() {
    explore(
        "two commands, a delayed frame and a power cut",
        Bounds { commands: 2, delays: 1, crashes: 1, ..TWO_TERMS },
    );
}

#[test]
#[ignore = "takes minutes; for changes of recovery"]
fn a_replaced_node_and_a_command_are_safe_in_all_schedules() {
    explore("a command and a replaced node", Bounds { commands: 1, replacements: 1, ..TWO_TERMS });
}

/// Proves that the explorer finds broken rules. It cannot find these planted faults:
/// - faults of snapshots, reads, leases, clients and applications, which it does not explore;
/// - [`Planted::NeverRetry`], which breaks no safety property;
/// - [`Planted::RecoverWithDuplicateId`], which needs two running nodes with one id;
/// - [`Planted::RecoverByOldResponses`], which needs a node that is replaced twice and a response
///   that is delayed in between: the shortest schedule has about 20 steps;
/// - [`Planted::KeepTruncatedMembers`], which needs several changes.
#[test]
fn planted_faults_of_elections_and_replication_are_found() {
    find(&[
        (
            Planted::VoteTwice,
            Bounds { has_leader: false, ..Bounds::THREE_NODES },
            "a record changes the vote of a term",
        ),
        (
            Planted::RespondBeforeDurable,
            Bounds { has_leader: false, crashes: 1, ..Bounds::THREE_NODES },
            "elect: votes",
        ),
        (Planted::VoteForOlderLog, Bounds { commands: 1, ..TWO_TERMS }, "vote: upToDate"),
        // Figure 8 of the Raft paper.
        (Planted::CommitByCounting, Bounds { last_term: 5, commands: 1, ..TWO_TERMS }, "commit: ownTerm"),
        (Planted::AcknowledgeUnflushed, Bounds { commands: 1, crashes: 1, ..TWO_TERMS }, "commit: acknowledgements"),
        (Planted::CommitUnmatched, Bounds { commands: 1, ..TWO_TERMS }, "commit: inLog"),
        (Planted::SkipConsistencyCheck, Bounds { last_term: 4, commands: 1, ..TWO_TERMS }, "appendEntries: fromLeader"),
        (Planted::AlwaysTruncate, Bounds { commands: 2, delays: 1, ..TWO_TERMS }, "appendEntries: keepsMatching"),
    ]);
}

#[test]
fn planted_faults_of_recovery_and_membership_are_found() {
    let (replaced, changed) =
        (Bounds { replacements: 1, ..TWO_TERMS }, Bounds { voters: 3, spares: 1, changes: 1, ..TWO_TERMS });
    find(&[
        (Planted::VoteWhileRecovering, replaced, "voteWhileRecovering: allAnswered"),
        (Planted::RecoverByMajority, replaced, "voteWhileRecovering: allAnswered"),
        (Planted::ForgetTerms, replaced, "voteWhileRecovering: newTerm"),
        (Planted::AcknowledgeWhileRecovering, Bounds { commands: 1, ..replaced }, "commit: acknowledgements"),
        (Planted::RecoverBehind, Bounds { commands: 1, ..replaced }, "recover: upToDate"),
        (Planted::AskOnce, Bounds { commands: 1, crashes: 1, ..replaced }, "voteWhileRecovering: quorumsAnswered"),
        (Planted::ForgetRecovery, Bounds { crashes: 1, ..replaced }, "recover: allAnswered"),
        (Planted::SkipJoint, changed, "append: oneChange"),
        (Planted::CommitByNewVoters, changed, "commit: acknowledgements"),
        (Planted::ElectByNewVoters, changed, "elect: votes"),
        (Planted::ChangeTwice, Bounds { changes: 2, ..changed }, "append: oneChange"),
    ]);
}

/// [`Planted::RecoverWithoutVotedNode`] needs a change of members besides; `witness_model` has its
/// schedule.
#[test]
fn planted_faults_of_the_witness_are_found() {
    let (commands, replaced) = (Bounds { commands: 1, ..PAIR }, REPLACED_IN_PAIR);
    find(&[
        (Planted::CountWitnessWithoutVote, Bounds { has_leader: false, ..commands }, "commit: acknowledgements"),
        (Planted::CountWitnessAlone, Bounds { crashes: 1, ..commands }, "commit: acknowledgements"),
        (Planted::WitnessVotesForEqualTerm, commands, "witnessVote: upToDate"),
        (Planted::BlankWitnessVotes, replaced, "witnessJoins: isLeader"),
        (Planted::AdoptUnconfirmed, replaced, "witnessJoins: laterTerm"),
        (Planted::RecoverWithoutWitness, replaced, "voteWhileRecovering: allAnswered"),
        (Planted::KeepLostWitness, replaced, "voteWhileRecovering: quorumsAnswered"),
    ]);
}

/// Finds each fault within its bounds, and shows a shortest schedule to the step that breaks this
/// rule of the proof. [`Planted::VoteTwice`] is found by the disk instead.
fn find(faults: &[(Planted, Bounds, &str)]) {
    for &(fault, bounds, rule) in faults {
        let found = Explorer::new(bounds, Some(fault)).search(4_000_000).expect_err("the fault breaks a rule");
        println!("{fault:?}: {found}");
        assert!(found.lines().last().is_some_and(|violation| violation.contains(rule)), "{fault:?}: {rule}");
    }
}

/// Five nodes to which everything can happen.
const FIVE_NODES: Bounds = Bounds {
    voters: 4,
    spares: 1,
    witness: None,
    has_leader: false,
    last_term: 8,
    commands: 4,
    delays: 2,
    crashes: 2,
    replacements: 1,
    changes: 2,
};

/// The witness is one of the first voters, or becomes one.
///
/// covers: E2, L4, L5, N2, M1
#[test]
fn random_schedules_of_five_nodes_are_safe() {
    for (has_leader, witness) in [false, true].into_iter().flat_map(|has| [None, Some(2), Some(4)].map(|id| (has, id)))
    {
        for (voters, spares) in [(4, 1), (3, 2), (2, if witness.is_some() { 3 } else { 1 })] {
            let bounds = Bounds { has_leader, witness, voters, spares, ..FIVE_NODES };
            let mut explorer = Explorer::new(bounds, None);
            for seed in 0..short_or_full(15, 10_000) {
                explorer.walk(seed, 200).unwrap_or_else(|violation| panic!("{bounds:?}, seed {seed}: {violation}"));
            }
        }
    }
}

/// Three nodes to which everything can happen.
const EVERYTHING: Bounds = Bounds {
    has_leader: false,
    last_term: 4,
    commands: 2,
    delays: 1,
    crashes: 2,
    replacements: 1,
    ..Bounds::THREE_NODES
};

/// The explorer runs a core only once for each state and input. This is right only if a state
/// contains all that the core depends on.
#[test]
fn nodes_in_equal_states_behave_alike_whatever_their_history() {
    for witness in [None, Some(2)] {
        let mut explorer = Explorer::new(Bounds { witness, ..EVERYTHING }, None);
        let differences = (0..100).map(|seed| explorer.count_differences(seed, 100).expect("a safe schedule"));
        assert_eq!(differences.sum::<usize>(), 0);
    }
}

/// The search visits only one of the states that differ in the ids of the nodes. This is right only
/// if the core treats all nodes alike.
#[test]
fn renamed_nodes_behave_alike() {
    for (seed, witness) in (0..40).zip([None, Some(2)].into_iter().cycle()) {
        let mut explorer = Explorer::new(Bounds { witness, ..EVERYTHING }, None);
        for (state, _) in explorer.walk(seed, 100).expect("a safe schedule") {
            let representative = explorer.representative(&state).expect("no panic");
            for image in explorer.images(&state).expect("no panic") {
                assert_eq!(explorer.representative(&image), Ok(representative));
            }
        }
    }
}
