//! The model of the rules for recovery, membership changes (Raft paper, section 6) and a witness.
//! With all rules, no schedule of a small cluster breaks safety. Without any one of them, some
//! schedule does. `--nocapture` shows these schedules.
//!
//! `rejoin/ask_all.rs` and the folder `members` in `core/src/raft` implement the rules, except
//! that new voters need not wait before they campaign: they receive the joint configuration later
//! instead (`Raft::last_for`).

use quoring_kit::short_or_full;
use quoring_tests::rules::Rule::{self, *};
use quoring_tests::rules::Step::{self, AskWitness, Command, Erase, Finish, Recover, Replicate, Restart};
use quoring_tests::rules::{Budget, Ids, Setup, Walks, explore};

/// Nodes 0 and 1 have logs, and node 2 is the witness.
const PAIR: Setup = Setup { witness: Some(2), ..setup(3, 3) };

/// There is one election, and one node is replaced.
const REPLACED: Budget = Budget { elections: 1, commands: 0, changes: 0, erasures: 1, restarts: 0 };

/// Returns a cluster of this many nodes, of which the first ones vote.
const fn setup(nodes: usize, voters: usize) -> Setup {
    Setup { nodes, voters: Ids::first(voters), witness: None, without: None }
}

/// Asserts that the rules are safe within the budget, and that they are not without any of these.
fn assert_needed(rules: &[Rule], setup: Setup, budget: Budget, targets: &[Ids]) {
    println!("{} states are safe", explore(setup, budget, targets).expect("no schedule breaks safety"));
    for &rule in rules {
        let found = explore(Setup { without: Some(rule), ..setup }, budget, targets);
        println!("without {rule:?}: {:?}", found.err().unwrap_or_else(|| panic!("no schedule needs {rule:?}")));
    }
}

/// Asserts that a schedule breaks safety without the rule, but not with it.
fn assert_breaks(rule: Rule, setup: Setup, phases: &[&[Step]]) {
    assert_eq!(setup.play(&phases.concat()), Ok(()));
    println!("without {rule:?}: {}", Setup { without: Some(rule), ..setup }.play(&phases.concat()).unwrap_err());
}

fn campaign(node: usize, term: u8, asks: &[usize]) -> Step {
    Step::Campaign { node, term, asks: Ids::of(asks.iter().copied()) }
}

fn change(leader: usize, voters: &[usize]) -> Step {
    Step::Change { leader, voters: Ids::of(voters.iter().copied()) }
}

fn copy(leader: usize, to: usize) -> Step {
    Replicate { leader, to, entries: u8::MAX }
}

/// Returns the steps with which a leader makes nodes 1, 2 and 3 the voters.
fn exchange_node_0(leader: usize) -> Vec<Step> {
    let replication = [1, 2, 3].map(|to| copy(leader, to));
    [&[change(leader, &[1, 2, 3])], &replication[..], &[Finish { leader }], &replication].concat()
}

#[test]
fn each_recovery_rule_is_needed() {
    let rules = [NoVote, NoAcknowledgement, AllResponses, CatchUp];
    assert_needed(&rules, setup(3, 3), Budget { commands: 1, ..REPLACED }, &[]);
    assert_needed(&[DurableMark], setup(3, 3), Budget { restarts: 1, ..REPLACED }, &[]);
    assert_needed(&[SpentVote], setup(2, 2), Budget { elections: 2, ..REPLACED }, &[]);
    // This rule matters only if a response is delayed.
    let without_nonce = Setup { without: Some(Nonce), ..setup(3, 3) };
    assert!((0..60_000).any(|seed| Walks::default().walk(seed, without_nonce, false).is_err()));
}

#[test]
fn each_rule_about_joint_configurations_is_needed() {
    let (once, alone) = (Budget { changes: 1, erasures: 0, ..REPLACED }, [Ids::first(1)]);
    assert_needed(&[JointConfiguration, CommitByBoth, ReadByBoth], setup(3, 3), once, &alone);
    assert_needed(&[OneChange], setup(3, 3), Budget { changes: 2, ..once }, &alone);
}

#[test]
fn each_rule_about_recovery_during_changes_is_needed() {
    let budget = Budget { changes: 1, ..REPLACED };
    assert_needed(&[NewCluster, NoQuorumLost], setup(2, 1), budget, &[Ids::first(2)]);
    assert_needed(&[LearnerCatchUp], setup(2, 1), Budget { elections: 2, ..budget }, &[Ids::of([1])]);
    assert_needed(&[NewestInLog, NewestInResponses], setup(3, 2), budget, &[Ids::first(3)]);
}

#[test]
fn each_rule_about_the_witness_is_needed() {
    let rules = [WitnessVoted, WitnessVote, BlankWitness, ConfirmedAdoption, WitnessResponse, WitnessLost];
    assert_needed(&rules, PAIR, Budget { elections: 2, restarts: 1, ..REPLACED }, &[]);
}

#[test]
fn all_schedules_are_safe_while_a_node_is_exchanged_or_a_witness_comes_and_goes() {
    assert_needed(&[], setup(3, 2), Budget { elections: 2, changes: 1, ..REPLACED }, &[Ids::of([1, 2])]);
    let targets = [Ids::first(3), Ids::first(1)];
    assert_needed(&[], Setup { voters: Ids::first(1), ..PAIR }, Budget { changes: 2, ..REPLACED }, &targets);
}

/// Nodes 1 and 2 do not know of the new voter 3.
#[test]
fn a_new_voter_alone_elects_no_leader() {
    let steps = [change(0, &[3]), campaign(1, 2, &[2]), copy(1, 2), campaign(2, 3, &[0]), campaign(0, 4, &[3])];
    assert_breaks(ElectByBoth, setup(4, 3), &[&steps]);
}

/// Node 1 replaces the joint configuration that only node 0 has.
#[test]
fn a_truncated_configuration_is_not_in_force() {
    let truncation = [change(0, &[0]), campaign(1, 2, &[2]), copy(1, 0)];
    let two_leaders = [campaign(0, 3, &[1]), copy(0, 1), campaign(1, 4, &[2]), Finish { leader: 0 }];
    assert_breaks(Rollback, setup(3, 3), &[&truncation, &two_leaders]);
}

/// Node 0 is replaced while node 3, a new voter, counts its earlier acknowledgement.
#[test]
fn new_voters_wait_for_the_joint_configuration() {
    let election = [change(0, &[3]), copy(0, 3), campaign(3, 2, &[0, 1]), copy(3, 0)];
    let recovery = [Erase { node: 0, kept: 0 }, Recover { node: 0, asks: 1 }, Recover { node: 0, asks: 2 }];
    assert_breaks(NewVotersWait, setup(4, 3), &[&election, &recovery, &[campaign(1, 3, &[0]), copy(3, 2)]]);
}

/// Node 0 is no voter of the final configuration. If it leads on, node 3 does not ask it when it
/// recovers, and node 0 counts the earlier acknowledgement of node 3.
#[test]
fn a_leader_that_is_leaving_hands_over() {
    let loss = [Command { leader: 0 }, copy(0, 3), Erase { node: 3, kept: 3 }];
    let recovery = [Recover { node: 3, asks: 1 }, Recover { node: 3, asks: 2 }, copy(0, 1), campaign(2, 2, &[3])];
    assert_breaks(HandOver, setup(4, 3), &[&exchange_node_0(0), &loss, &recovery]);
}

/// Node 0 leads an earlier term and does not know that node 3 became a voter.
#[test]
fn an_earlier_leader_cannot_say_who_is_no_voter() {
    let election = [campaign(1, 2, &[2]), copy(1, 2), copy(1, 3)];
    let loss = [Command { leader: 1 }, copy(1, 3), Erase { node: 3, kept: 0 }];
    let recovery = [Recover { node: 3, asks: 0 }, copy(0, 3), campaign(2, 3, &[3])];
    assert_breaks(ConfirmedLeader, setup(4, 3), &[&election, &exchange_node_0(1), &loss, &recovery]);
}

/// Node 2 has just been elected, and does not know yet what is committed.
#[test]
fn a_node_is_no_voter_only_in_a_committed_configuration() {
    let removal = [change(0, &[0, 2]), copy(0, 2), copy(0, 3), Finish { leader: 0 }, copy(0, 2)];
    let election = [Restart { node: 2 }, campaign(2, 2, &[0])];
    let recovery = [Erase { node: 3, kept: 0 }, Recover { node: 3, asks: 2 }, campaign(1, 3, &[3])];
    let setup = Setup { voters: Ids::of([0, 1, 3]), ..setup(4, 0) };
    assert_breaks(CommittedConfiguration, setup, &[&removal, &election, &recovery]);
}

/// Node 3 has been removed. Its log is long enough, but comes from the earlier leader 0.
#[test]
fn a_removed_node_recovers_with_committed_entries_only() {
    let (commands, election) = ([Command { leader: 0 }; 5], [campaign(1, 2, &[3]), copy(1, 2), copy(1, 3)]);
    let removal = [change(1, &[1, 2]), copy(1, 2), copy(1, 3), Finish { leader: 1 }, copy(1, 2)];
    let recovery = [Erase { node: 3, kept: 0 }, copy(0, 3), copy(0, 3), Recover { node: 3, asks: 1 }];
    let phases = [&commands[..], &election, &removal, &recovery, &[Restart { node: 0 }, campaign(0, 3, &[3])]];
    assert_breaks(LearnerCommitted, Setup { voters: Ids::of([0, 1, 3]), ..setup(4, 0) }, &phases);
}

/// The witness has voted for node 2, a new voter. Only node 2 and the replaced node 0 had the joint
/// configuration.
#[test]
fn the_node_that_the_witness_voted_for_must_respond() {
    let one = Replicate { leader: 0, to: 2, entries: 1 };
    let election = [AskWitness { leader: 0 }, change(0, &[0, 2, 3]), one, one, campaign(2, 2, &[0, 1])];
    let loss = [Erase { node: 0, kept: 0 }, Recover { node: 0, asks: 1 }, AskWitness { leader: 2 }];
    let setup = Setup { voters: Ids::of([0, 1, 3]), witness: Some(3), ..setup(4, 0) };
    assert_breaks(VotedForResponse, setup, &[&election, &loss, &[Recover { node: 0, asks: 3 }, campaign(1, 3, &[0])]]);
}

/// Runs random schedules, for a setup and with or without changes. Returns what they have reached.
fn walk(seeds: usize, case: impl Fn(usize) -> (Setup, bool)) -> Walks {
    let mut walks = Walks::default();
    for (seed, (setup, has_changes)) in (0..seeds).map(case).enumerate() {
        assert_eq!(walks.walk(seed as u64, setup, has_changes), Ok(()), "seed {seed}: {setup:?}");
    }
    println!("{walks:?}");
    assert!(walks.committed > 1_000 && walks.recovered > 1_000);
    walks
}

#[test]
fn random_schedules_with_delays_are_safe() {
    (2..=5).for_each(|nodes| _ = walk(short_or_full(3_000, 300_000), |_| (setup(nodes, nodes), false)));
    let changing = walk(6_000, |seed| (setup(2 + seed % 4, 1 + seed / 4 % (2 + seed % 4)), true));
    let with_witness = walk(6_000, |seed| ([PAIR, Setup { witness: Some(4), ..setup(5, 5) }][seed % 2], seed % 3 == 0));
    assert!(changing.committed > 10_000 && changing.changes > 300 && with_witness.committed > 10_000);
}
