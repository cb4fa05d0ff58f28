//! Rules of recovery, of membership changes and of the witness that matter only in long schedules,
//! which the explorer does not reach. `REQUIREMENTS.md` names the test of each rule.

use quoring_core::wire::Message;
use quoring_core::{Planted, Term};
use quoring_tests::{Cluster, Id, InFlight, Settings, THREE, assert_finds, members, set};

use crate::members::{members_of, step_until_joint};

/// Returns a cluster that node 0 leads, after a script.
fn played(voters: u32, spares: u32, script: &str) -> Cluster {
    let mut cluster = Cluster::with_leader(Settings::of(voters, spares));
    cluster.play(script);
    cluster
}

fn is_recovering(cluster: &Cluster, id: Id) -> bool {
    cluster[id].status().is_recovering
}

fn has_entries_for(id: Id, message: &InFlight) -> bool {
    message.to == id && matches!(message.decode().message, Message::Append(append) if append.bytes > 0)
}

/// Returns a cluster in which only node 0 has the joint configuration that makes it the only voter.
/// It is cut off, and does not know that node 1 leads a later term.
fn with_joint_configuration_of_deposed_leader(planted: Option<Planted>) -> Cluster {
    let mut cluster = Cluster::with_leader(Settings { planted, ..THREE });
    cluster.play("run 500; ask-for 0");
    step_until_joint(&mut cluster);
    cluster.play("drop *; cut 0; wait 5000; elect 1 with 2; settle; propose 1 x; settle");
    assert!(cluster[0].is_leader() && cluster[1].is_leader());
    cluster
}

/// Only the two replaced boards had the last command.
#[test]
fn nodes_do_not_recover_while_a_quorum_is_recovering() {
    let cluster = played(3, 0, "cut 2; propose 0 x; run 200; replace 0 1; heal; run 30000");
    assert!(cluster.leader().is_none() && is_recovering(&cluster, 0) && is_recovering(&cluster, 1));
}

/// The first voters are blank, and only a former spare has the log.
#[test]
fn a_cluster_is_new_only_if_its_spares_have_no_entry_either() {
    let cluster = played(2, 1, "change-to 2; work; cut 2; replace 0 1; run 30000");
    assert!(is_recovering(&cluster, 0) && is_recovering(&cluster, 1));
}

#[test]
fn the_new_voters_of_a_joint_configuration_confirm_no_read_alone() {
    let mut cluster = with_joint_configuration_of_deposed_leader(None);
    cluster.play("read 0; settle");
    assert_eq!((cluster.clients.completed, cluster.clients.reads.len()), (0, 1));
}

#[test]
fn a_truncated_configuration_is_not_in_force() {
    assert_finds(Planted::KeepTruncatedMembers, "it is still in force", |planted| {
        let mut cluster = with_joint_configuration_of_deposed_leader(planted);
        cluster.play("heal; run 3000");
        assert_eq!(members_of(&cluster, 0), members(&[0, 1, 2], &[]), "it is still in force");
    });
}

/// Otherwise the new voter could lead, and an outgoing one that recovers would not ask it.
#[test]
fn a_new_voter_gets_the_joint_configuration_after_most_outgoing_ones() {
    assert_finds(Planted::AnnounceEarly, "the new voter has it first", |planted| {
        let mut cluster = Cluster::with_leader(Settings { planted, ..Settings::of(3, 1) });
        cluster.play("change-to 0 1 2 learners 3; run 500; ask-for 3");
        step_until_joint(&mut cluster);
        cluster.play("drop 0>1; drop 0>2; cut 0>1 0>2; run 500");
        assert!(!members_of(&cluster, 3).is_joint(), "the new voter has it first");
        cluster.play("heal; run 3000");
        assert_eq!(members_of(&cluster, 3), members(&[3], &[]));
    });
}

/// If it led without a vote, a voter that recovers would not ask it, and it would count the earlier
/// acknowledgments of that voter.
#[test]
fn a_leader_that_is_leaving_lets_a_new_voter_append_the_final_configuration() {
    let cluster = played(3, 0, "run 500; ask-for 1 2; run 3000");
    let (_, log_of_leaving) = &cluster.oracle.leaders[&Term(1)];
    assert!(log_of_leaving.members().is_some_and(|members| members.is_joint()));
    assert_eq!(cluster.oracle.members(), members(&[1, 2], &[]));
}

/// Only the new voter 2 and the old board of node 1 had the last command.
#[test]
fn a_blank_board_elects_no_node_that_lacks_the_last_command_of_a_new_voter() {
    let mut cluster = played(2, 1, "change-to 0 1 2; work; transfer 0 to 2; run 500");
    cluster.play("cut 0; propose 2 x; run 200; heal; cut 2; replace 1; run 20000");
    assert_eq!(cluster.leader(), None);
    cluster.play("heal; run 20000; work");
}

#[test]
fn a_learner_recovers_only_with_the_entries_that_its_leader_has_committed() {
    let mut cluster = played(3, 1, "change-to 0 1 2 learners 3; run 3000; replace 3");
    cluster.run_losing(10_000, |message| has_entries_for(3, message));
    assert!(is_recovering(&cluster, 3));
    cluster.run(5000);
    assert!(!is_recovering(&cluster, 3));
}

/// Node 1 is cut off while node 2 takes its place. The witness, node 3, votes for node 2. Then the
/// board of node 0 is replaced, and learns the voters from node 1.
#[test]
fn a_blank_board_elects_no_outdated_node_in_place_of_the_one_that_the_witness_voted_for() {
    let mut cluster =
        Cluster::started(Settings { voters: set(&[0, 1, 3]), spares: set(&[2]), witness: Some(3), ..THREE });
    cluster.play("elect 1; run 10000; change-to 0 1 3 learners 2; run 3000");
    cluster.play("cut 1; run 2000; change-to 0 2 3; run 3000; crash 0; run 3000; work");
    assert_eq!(cluster.leader(), Some(2));
    cluster.play("cut 2; heal 0<>1 1<>3; replace 0; run 30000");
    assert!(!cluster[1].is_leader() && is_recovering(&cluster, 0));
}
