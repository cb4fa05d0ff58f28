//! Visits all states that small clusters of real cores can reach, and follows random schedules of
//! larger ones. [`quoring_tests::explore`] describes what is explored.
//!
//! Without `QUORING_LONG=1`, a search of a correct core ends after the nearest 50,000 states. The
//! ignored tests explore more. Run one of them in the fast profile:
//!
//! ```text
//! QUORING_LONG=1 cargo test --workspace --profile sim --test search -- --ignored --nocapture NAME
//! ```

mod generations;
mod outdated_logs;

use quoring_core::Planted::{self, *};
use quoring_kit::short_or_full;
use quoring_tests::explore::{Bounds, ClusterState, Explorer};

/// Three nodes with a leader, of which another one may be elected.
const TWO_TERMS: Bounds = Bounds {
    voters: 3,
    spares: 0,
    witness: None,
    has_leader: true,
    is_new: false,
    replaced: None,
    later_voters: None,
    first_steps: &[],
    late_founding: None,
    last_term: 3,
    commands: 0,
    delays: 0,
    crashes: 0,
    replacements: 0,
    returns: 0,
    changes: 0,
};

/// The same with a command, and with a node that is replaced.
const COMMAND: Bounds = Bounds { commands: 1, ..TWO_TERMS };
const REPLACED: Bounds = Bounds { replacements: 1, ..TWO_TERMS };

/// Two nodes with logs and a witness, node 2.
const PAIR: Bounds = Bounds { witness: Some(2), ..TWO_TERMS };

/// Three nodes to which everything but a change of members can happen.
const EVERYTHING: Bounds = Bounds { has_leader: false, last_term: 4, commands: 2, delays: 1, crashes: 2, ..REPLACED };

fn explore(bounds: Bounds) {
    search(bounds, |_, _| false);
}

/// Visits the states within these bounds, of which none may be `is_bad`.
fn search(bounds: Bounds, is_bad: fn(&mut Explorer, &ClusterState) -> bool) {
    // A leader can raise a generation again and again.
    let full = if bounds.replacements > 0 { 2_000_000 } else { usize::MAX };
    let found = Explorer::new(bounds, None).search(short_or_full(50_000, full), is_bad);
    let coverage = found.unwrap_or_else(|schedule| panic!("{bounds:?}: {schedule}"));
    println!("{bounds:?}:\n  {coverage:?}");
    assert!(coverage.states > 10_000);
}

#[test]
fn elections_and_replication_are_safe_in_all_schedules() {
    explore(Bounds { has_leader: false, ..TWO_TERMS });
    explore(Bounds { delays: 1, ..COMMAND });
}

#[test]
fn power_cuts_and_replaced_nodes_are_safe_in_all_schedules() {
    explore(Bounds { crashes: 1, ..COMMAND });
    explore(REPLACED);
    explore(Bounds { voters: 2, commands: 1, crashes: 1, ..REPLACED });
    explore(Bounds { last_term: 2, commands: 1, crashes: 1, ..REPLACED });
}

#[test]
fn a_membership_change_is_safe_in_all_schedules() {
    explore(Bounds { voters: 2, spares: 1, changes: 1, ..TWO_TERMS });
}

#[test]
fn a_pair_with_a_witness_is_safe_in_all_schedules() {
    explore(Bounds { last_term: 4, commands: 2, ..PAIR });
    explore(Bounds { commands: 1, crashes: 1, ..PAIR });
    // Two nodes get a witness.
    explore(Bounds { voters: 2, spares: 1, commands: 1, changes: 1, ..PAIR });
}

/// The replaced node may be the witness. After any faults, some node can lead as soon as all nodes
/// run, unless a majority lost its logs.
#[test]
fn a_pair_with_a_witness_and_a_replaced_node_is_safe_and_never_stops_for_good() {
    search(Bounds { replacements: 1, ..PAIR }, Explorer::is_dead_end);
}

/// Explorations with wider bounds, which no check runs by itself.
mod wide {
    use super::{Bounds, Explorer, PAIR, REPLACED, TWO_TERMS, explore, search};

    #[test]
    #[ignore = "takes minutes; for changes of recovery and of the witness"]
    fn a_pair_with_a_replaced_node_and_a_command_is_safe_in_all_schedules() {
        explore(Bounds { last_term: 4, commands: 1, replacements: 1, ..PAIR });
    }

    #[test]
    #[ignore = "takes minutes and 1 GB; for changes of members with a witness"]
    fn a_membership_change_of_a_pair_with_a_witness_is_safe_in_all_schedules() {
        explore(Bounds { spares: 1, changes: 1, ..PAIR });
    }

    /// Bug: a replaced node had the log of a later leader, which lost its last entry in a power
    /// cut. It did not conclude from its own log that nothing was lost with the witness's last
    /// vote.
    #[test]
    #[ignore = "takes minutes; for changes of recovery and of the witness"]
    fn a_pair_with_a_witness_does_not_stop_after_a_power_cut() {
        search(Bounds { replacements: 1, crashes: 1, ..PAIR }, Explorer::is_dead_end);
    }

    /// 105 million states and 467 million transitions.
    #[test]
    #[ignore = "takes 45 minutes and 8 GB; for changes of elections and replication"]
    fn a_delayed_message_and_a_power_cut_are_safe_in_all_schedules() {
        explore(Bounds { commands: 2, delays: 1, crashes: 1, ..TWO_TERMS });
    }

    #[test]
    #[ignore = "takes minutes; for changes of recovery"]
    fn a_replaced_node_and_a_command_are_safe_in_all_schedules() {
        explore(Bounds { commands: 1, ..REPLACED });
    }
}

/// Finds a fault, and shows a shortest schedule to the step that breaks this rule of the proof.
fn find(fault: Planted, bounds: Bounds, rule: &str) {
    let found = Explorer::new(bounds, Some(fault)).search(4_000_000, |_, _| false).expect_err("a broken rule");
    println!("{fault:?}: {found}");
    assert!(found.lines().last().is_some_and(|violation| violation.contains(rule)), "{fault:?}: {rule}");
}

/// Proves that the explorer finds broken rules. It cannot find these injected bugs:
/// - bugs in snapshots, reads, leases, clients and applications, which it does not explore;
/// - [`NeverRetry`], which breaks no safety property;
/// - [`RecoverWithDuplicateId`], which needs two running nodes with one id;
/// - [`RecoverByOldResponses`], which needs a node that is replaced twice and a response
///   that is delayed in between: the shortest schedule has about 20 steps;
/// - [`KeepTruncatedMembers`], which needs several changes; `rules.rs` has its schedule.
#[test]
fn injected_bugs_of_elections_and_replication_are_found() {
    let first_election = Bounds { has_leader: false, last_term: 2, ..TWO_TERMS };
    // The disk finds this one before the proof does.
    find(VoteTwice, first_election, "a record changes the vote of a term");
    find(RespondBeforeDurable, Bounds { crashes: 1, ..first_election }, "campaign: newTerm");
    find(VoteForOlderLog, COMMAND, "vote: upToDate");
    // Figure 8 of the Raft paper.
    find(CommitByCounting, Bounds { last_term: 5, ..COMMAND }, "commit: ownTerm");
    find(AcknowledgeUnflushed, Bounds { crashes: 1, ..COMMAND }, "acknowledge: isDurable");
    find(CommitUnmatched, COMMAND, "commit: hasLeader");
    find(SkipConsistencyCheck, Bounds { last_term: 4, ..COMMAND }, "appendEntries: fromLeader");
    find(AlwaysTruncate, Bounds { commands: 2, delays: 1, ..TWO_TERMS }, "appendEntries: keepsMatching");
}

#[test]
fn injected_bugs_of_membership_are_found() {
    let changed = Bounds { spares: 1, changes: 1, ..TWO_TERMS };
    find(SkipJoint, changed, "append: oneChange");
    find(CommitByNewVoters, changed, "commit: acknowledgements");
    find(ElectByNewVoters, changed, "elect: votes");
    find(ChangeTwice, Bounds { changes: 2, ..changed }, "append: oneChange");
}

#[test]
fn injected_bugs_of_the_witness_are_found() {
    let (command, replaced) = (Bounds { commands: 1, ..PAIR }, Bounds { commands: 1, replacements: 1, ..PAIR });
    find(CountWitnessWithoutVote, Bounds { has_leader: false, ..command }, "commit: acknowledgements");
    find(CountWitnessAlone, Bounds { crashes: 1, ..command }, "witnessAcknowledges: hasAcknowledged");
    find(WitnessVotesForEqualTerm, command, "witnessVote: upToDate");
    find(BlankWitnessVotes, replaced, "witnessTakesSeat: isLeader");
}

/// The witness is one of the first voters, or becomes one.
#[test]
fn random_schedules_of_five_nodes_are_safe() {
    let wide = Bounds { last_term: 8, commands: 4, delays: 2, changes: 2, ..EVERYTHING };
    for (witness, has_leader) in [None, Some(2), Some(4)].into_iter().flat_map(|id| [(id, false), (id, true)]) {
        for (voters, spares) in [(4, 1), (3, 2), (2, if witness.is_some() { 3 } else { 1 })] {
            let mut explorer = Explorer::new(Bounds { has_leader, witness, voters, spares, ..wide }, None);
            (0..short_or_full(15, 10_000)).for_each(|seed| _ = explorer.walk(seed, 200));
        }
    }
}

/// The explorer runs a core only once for each state and input. This is right only if a state
/// contains all that the core depends on.
#[test]
fn nodes_in_equal_states_behave_alike_whatever_their_history() {
    for mut explorer in [None, Some(2)].map(|witness| Explorer::new(Bounds { witness, ..EVERYTHING }, None)) {
        for seed in 0..100 {
            let schedule = explorer.walk(seed, 100);
            explorer.assert_repeatable(schedule);
        }
    }
}

/// The search visits only one of the states that differ in the ids of the nodes. This is right only
/// if the core treats all nodes alike.
#[test]
fn renamed_nodes_behave_alike() {
    for (seed, witness) in (0..40).zip([None, Some(2)].into_iter().cycle()) {
        let mut explorer = Explorer::new(Bounds { witness, replacements: 0, ..EVERYTHING }, None);
        for (state, _) in explorer.walk(seed, 100) {
            let (representative, images) = (explorer.representative(&state), explorer.images(&state));
            images.iter().for_each(|image| assert_eq!(explorer.representative(image), representative));
        }
    }
}
