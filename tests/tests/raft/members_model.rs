//! A model of membership changes (Raft paper, section 6) and of the recovery of nodes that lost
//! their logs meanwhile. With all rules, no schedule of a small cluster breaks safety. Without any
//! one of them, some schedule does.
//!
//! `core/src/raft/membership.rs` and `core/src/raft/recover.rs` implement these rules, except that
//! new voters need not wait before they campaign: they receive the joint configuration later
//! instead (`Raft::last_for`). Print the schedules with:
//!
//! ```text
//! cargo test -p quoring-tests --test raft members_model -- --nocapture
//! ```
//!
//! covers: M1, M2

use quoring_tests::rules::{Budget, Ids, Rule, Setup, Step, Walk, assert_breaks, assert_needed, assert_safe, walk};

fn setup<const N: usize>(nodes: usize, voters: [usize; N]) -> Setup {
    Setup { nodes, voters: Ids::from(voters), witness: None }
}

fn replicate(leader: usize, to: usize) -> Step {
    Step::Replicate { leader, to, entries: u8::MAX }
}

/// Returns the steps with which a leader makes nodes 1, 2 and 3 the voters.
fn exchange_node_0(leader: usize) -> Vec<Step> {
    let others = [1, 2, 3].into_iter().filter(|&to| to != leader);
    let replication: Vec<_> = others.map(|to| replicate(leader, to)).collect();
    let change = Step::Change { leader, voters: Ids::from([1, 2, 3]) };
    [&[change], &replication[..], &[Step::Finish { leader }], &replication].concat()
}

/// covers: M3
#[test]
fn each_rule_about_joint_configurations_is_needed() {
    let three = setup(3, [0, 1, 2]);
    let one = [Ids::from([0])];
    let change = Budget { elections: 1, changes: 1, ..Budget::default() };
    assert_needed(Rule::JointConfiguration, &three, change, &one);
    assert_needed(Rule::CommitByBoth, &three, change, &one);
    assert_needed(Rule::ReadByBoth, &three, change, &one);
    assert_needed(Rule::OneChange, &three, Budget { changes: 2, ..change }, &one);
}

/// Nodes 1 and 2 do not know of the new voter 3.
#[test]
fn a_new_voter_alone_elects_no_leader() {
    let steps = [
        Step::Change { leader: 0, voters: Ids::from([3]) },
        Step::Campaign { node: 1, term: 2, asks: Ids::from([2]) },
        replicate(1, 2),
        Step::Campaign { node: 2, term: 3, asks: Ids::from([0]) },
        Step::Campaign { node: 0, term: 4, asks: Ids::from([3]) },
    ];
    assert_breaks(Rule::ElectByBoth, &setup(4, [0, 1, 2]), &steps);
}

/// Node 1 replaces the joint configuration that only node 0 has.
#[test]
fn a_truncated_configuration_is_not_in_force() {
    let steps = [
        Step::Change { leader: 0, voters: Ids::from([0]) },
        Step::Campaign { node: 1, term: 2, asks: Ids::from([2]) },
        replicate(1, 0),
        Step::Campaign { node: 0, term: 3, asks: Ids::from([1]) },
        replicate(0, 1),
        Step::Campaign { node: 1, term: 4, asks: Ids::from([2]) },
        Step::Finish { leader: 0 },
    ];
    assert_breaks(Rule::Rollback, &setup(3, [0, 1, 2]), &steps);
}

/// covers: N2
#[test]
fn each_rule_about_recovery_during_changes_is_needed() {
    let replaced = Budget { elections: 1, changes: 1, erasures: 1, ..Budget::default() };
    // The first voter adds a second one, and is replaced.
    let (one, grown) = (setup(2, [0]), [Ids::from([0, 1])]);
    assert_needed(Rule::NewCluster, &one, replaced, &grown);
    assert_needed(Rule::NoQuorumLost, &one, replaced, &grown);
    assert_needed(Rule::LearnerCatchUp, &one, Budget { elections: 2, ..replaced }, &[Ids::from([1])]);
    let (two, grown) = (setup(3, [0, 1]), [Ids::from([0, 1, 2])]);
    assert_needed(Rule::NewestInLog, &two, replaced, &grown);
    assert_needed(Rule::NewestInResponses, &two, replaced, &grown);
}

/// Node 0 is replaced while node 3, a new voter, counts its earlier acknowledgement.
#[test]
fn new_voters_wait_for_the_joint_configuration() {
    let steps = [
        Step::Change { leader: 0, voters: Ids::from([3]) },
        replicate(0, 3),
        Step::Campaign { node: 3, term: 2, asks: Ids::from([0, 1]) },
        replicate(3, 0),
        Step::Erase { node: 0, kept: 0 },
        Step::Recover { node: 0, asks: 1 },
        Step::Recover { node: 0, asks: 2 },
        Step::Campaign { node: 1, term: 3, asks: Ids::from([0]) },
        replicate(3, 2),
    ];
    assert_breaks(Rule::NewVotersWait, &setup(4, [0, 1, 2]), &steps);
}

/// Node 0 is no voter of the final configuration. If it leads on, node 3 does not ask it when it
/// recovers, and node 0 counts the earlier acknowledgement of node 3.
#[test]
fn a_leader_that_is_leaving_hands_over() {
    let mut steps = exchange_node_0(0);
    steps.extend([
        Step::Command { leader: 0 },
        replicate(0, 3),
        Step::Erase { node: 3, kept: 3 },
        Step::Recover { node: 3, asks: 1 },
        Step::Recover { node: 3, asks: 2 },
        replicate(0, 1),
        Step::Campaign { node: 2, term: 2, asks: Ids::from([3]) },
    ]);
    assert_breaks(Rule::HandOver, &setup(4, [0, 1, 2]), &steps);
}

/// Node 0 leads an earlier term and does not know that node 3 became a voter.
#[test]
fn an_earlier_leader_cannot_say_who_is_no_voter() {
    let mut steps = vec![Step::Campaign { node: 1, term: 2, asks: Ids::from([2]) }];
    steps.extend([2, 3].map(|to| replicate(1, to)));
    steps.extend(exchange_node_0(1));
    steps.extend([
        Step::Command { leader: 1 },
        replicate(1, 3),
        Step::Erase { node: 3, kept: 0 },
        Step::Recover { node: 3, asks: 0 },
        replicate(0, 3),
        Step::Campaign { node: 2, term: 3, asks: Ids::from([3]) },
    ]);
    assert_breaks(Rule::ConfirmedLeader, &setup(4, [0, 1, 2]), &steps);
}

/// Node 2 has just been elected, and does not know yet what is committed.
#[test]
fn a_node_is_no_voter_only_in_a_committed_configuration() {
    let steps = [
        Step::Change { leader: 0, voters: Ids::from([0, 2]) },
        replicate(0, 2),
        replicate(0, 3),
        Step::Finish { leader: 0 },
        replicate(0, 2),
        Step::Restart { node: 2 },
        Step::Campaign { node: 2, term: 2, asks: Ids::from([0]) },
        Step::Erase { node: 3, kept: 0 },
        Step::Recover { node: 3, asks: 2 },
        Step::Campaign { node: 1, term: 3, asks: Ids::from([3]) },
    ];
    assert_breaks(Rule::CommittedConfiguration, &setup(4, [0, 1, 3]), &steps);
}

/// Node 3 has been removed. Its log is long enough, but comes from the earlier leader 0.
#[test]
fn a_removed_node_recovers_with_committed_entries_only() {
    let mut steps = vec![Step::Command { leader: 0 }; 5];
    steps.push(Step::Campaign { node: 1, term: 2, asks: Ids::from([3]) });
    steps.extend([2, 3].map(|to| replicate(1, to)));
    steps.push(Step::Change { leader: 1, voters: Ids::from([1, 2]) });
    steps.extend([2, 3].map(|to| replicate(1, to)));
    steps.push(Step::Finish { leader: 1 });
    steps.extend([
        replicate(1, 2),
        Step::Erase { node: 3, kept: 0 },
        replicate(0, 3),
        replicate(0, 3),
        Step::Recover { node: 3, asks: 1 },
        Step::Restart { node: 0 },
        Step::Campaign { node: 0, term: 3, asks: Ids::from([3]) },
    ]);
    assert_breaks(Rule::LearnerCommitted, &setup(4, [0, 1, 3]), &steps);
}

#[test]
fn random_schedules_with_delays_are_safe() {
    let mut sum = Walk::default();
    for seed in 0..6_000 {
        let nodes = 2 + seed as usize % 4;
        let voters = Ids::first(1 + seed as usize / 4 % nodes);
        let setup = Setup { nodes, voters, witness: None };
        sum += walk(seed, &setup, true, None).unwrap_or_else(|violation| panic!("seed {seed}: {violation}"));
    }
    println!("{sum:?}");
    assert!(sum.committed > 10_000 && sum.changes > 300 && sum.recovered > 1_000, "{sum:?}");
}

/// Node 2 takes the place of node 0, one node is replaced, and there are two more elections.
#[test]
fn all_schedules_of_an_exchange_are_safe() {
    let budget = Budget { elections: 2, changes: 1, erasures: 1, ..Budget::default() };
    println!("{} states", assert_safe(&setup(3, [0, 1]), budget, &[Ids::from([1, 2])]));
}
