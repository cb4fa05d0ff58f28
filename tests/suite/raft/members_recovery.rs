//! Changes of members together with power losses and replaced boards. The simulator found each of
//! these cases.

use quoring_tests::{Cluster, Settings, members, term_record};

use crate::members::{members_of, played};

/// The leader sends the final configuration and loses power before it is durable. If only the
/// removed node had it, neither could be elected.
#[test]
fn a_removed_node_does_not_get_the_final_configuration_before_it_is_committed() {
    let mut cluster = played(2, 0, "run 3000; hold disk 0; insist-on 0; flush 0; settle");
    assert_eq!([0, 1].map(|id| members_of(&cluster, id).is_joint()), [false, true]);
    cluster.play("crash 0; release disk 0; start 0; run 20000; work; change-to 0");
}

/// A new voter has more entries than the only old one, which loses power. Both know of the joint
/// configuration, and neither knows whether it is committed.
#[test]
fn a_new_voter_can_lead_with_a_joint_configuration() {
    let mut cluster = played(1, 1, "change-to 0 learners 1; run 3000; hold disk 0; insist-on 1");
    assert!(!members_of(&cluster, 1).is_joint(), "the old voter has it first");
    cluster.play("cut 1>0; flush 0; propose 0 x; settle; crash 0; release disk 0; heal; start 0; run 20000");
    assert_eq!(cluster.leader(), Some(1));
}

#[test]
fn a_read_round_that_waits_for_an_outgoing_voter_ends_with_the_change() {
    let mut cluster = played(2, 0, "run 3000; hold disk 0; insist-on 0; read 0; drop confirm-leadership");
    assert_eq!(cluster.clients.reads.len(), 1);
    cluster.play("release disk 0; run 0 losing confirm-leadership");
    assert_eq!(members_of(&cluster, 0), members(&[0], &[]));
    cluster.run(1000);
    assert!(cluster.clients.reads.is_empty());
}

#[test]
fn a_recovering_voter_does_not_wait_for_entries_that_only_a_learner_has() {
    let mut cluster = played(2, 1, "change-to 0 1 learners 2; run 3000");
    cluster.play("cut 0>1; propose 0 x; settle; heal; replace 0; run 30000");
    assert_eq!((cluster.leader(), cluster[0].status().is_recovering), (Some(1), false));
}

/// Entries that are not durable can be lost after the response to a recovering node.
#[test]
fn a_recovering_voter_does_not_wait_for_entries_that_were_never_durable() {
    let mut cluster = played(2, 0, "run 3000; hold disk 0; crash 1; propose 0 x; replace 1");
    while !cluster[1].status().unanswered.is_empty() {
        cluster.play("timeout 1; deliver recover; deliver recover-response; drop *");
    }
    cluster.play("crash 0; release disk 0; start 0; run 30000; work");
}

/// The medium of a removed node was set back to the time when the node was the only voter. A leader
/// has noticed it, and is now out of reach.
#[test]
fn a_former_only_voter_that_recovers_begins_no_second_cluster() {
    let mut cluster = played(1, 2, "run 3000");
    let mut old = cluster[0].disk.clone();
    old.push(term_record(9, false));
    cluster.play("change-to 1 2; run 3000; cut 0");
    cluster.replace(0, old);
    cluster.run(30_000);
    assert_eq!((members_of(&cluster, 0), cluster[0].status().is_recovering), (members(&[0], &[]), true));
}

/// The boards of all first voters are replaced after others took their place. One of them receives
/// the beginning of the log, which names them as voters.
#[test]
fn replaced_boards_with_the_beginning_of_the_log_begin_no_second_cluster() {
    let mut cluster = played(3, 1, "run 3000; propose 0 100 bytes 40 times; change-to 3; run 3000");
    cluster.play("replace 0 1 2; run 5000; insist-on 3 learners 0; replace 0");
    while cluster[0].status().last.0 == 0 {
        cluster.play(if cluster.network.messages.is_empty() { "timeout 0 3" } else { "deliver first" });
    }
    assert!(cluster[0].status().last < cluster[3].status().last);
    cluster.play("cut 3; restart 0; run 60000");
    assert!((0..3).all(|id| cluster[id].status().is_recovering));
}

/// A read request from before the loss arrives late. Its numbers must not be compared with the
/// random ones of the recovering learner.
#[test]
fn a_learner_recovers_although_its_leader_knows_an_earlier_read() {
    for seed in 0..16 {
        let mut cluster = Cluster::with_leader(Settings { seed, ..Settings::of(1, 1) });
        cluster.play("change-to 0 learners 1; run 3000; read 1");
        let request = cluster.message("read-index");
        cluster.play("drop read-index; replace 1");
        while cluster.messages("recover").is_empty() {
            cluster.time_out(1);
        }
        // The response is lost.
        cluster.play("deliver recover last; drop *");
        cluster.receive(0, &request);
        cluster.run(20_000);
        assert!(!cluster[1].status().is_recovering, "seed {seed}");
        assert!(cluster[1].disk.hard_state().vote.is_some(), "it may have voted in this term before the loss");
    }
}

/// A single voter gets a second one and a witness, which has never voted. The board of the second
/// one is replaced before it has the joint configuration.
#[test]
fn a_witness_votes_before_it_becomes_a_voter() {
    let mut cluster = Cluster::with_leader(Settings { witness: Some(2), ..Settings::of(1, 2) });
    cluster.witness = None;
    cluster.play("run 3000; change-to 0 learners 1; run 3000");
    cluster.replace_witness(1);
    cluster.play("hold disk 0; insist-on 0 1 2; replace 1; release disk 0; change-to 0 1 2");
}

/// Two of five voters have lost what they stored, one of them the witness. They would be a majority
/// of the new voters.
#[test]
fn a_blank_witness_votes_before_the_others_are_removed() {
    let mut cluster = Cluster::with_leader(Settings { witness: Some(4), ..Settings::of(5, 0) });
    cluster.run(3000);
    let [stays, lost, removed] = [0, 1, 2].map(|step| (cluster.leader().expect("a leader") + step) % 4);
    // The replaced node does not recover before the other one responds.
    cluster.play(&format!("cut {removed}>{lost}; replace {lost}"));
    cluster.replace_witness(1);
    cluster.play(&format!("run 1000; insist-on {stays} {lost} 4; run 1000; heal; change-to {stays} {lost} 4"));
}

/// The boards of all nodes are replaced one after the other, and one of them always has the log. A
/// node without a link to that one hears only of empty logs. If it took the cluster for a new one,
/// it would found a second one together with the next blank node.
#[test]
fn boards_that_are_replaced_one_after_the_other_do_not_found_a_new_cluster() {
    let mut cluster = played(3, 0, "run 3000; change-to 1 learners 0 2; run 3000; propose 1 x; run 3000");
    // Nodes 0 and 2 are blank, and hear only each other.
    cluster.play("cut 1; replace 0 2; run 3000");
    // Node 2 gets the log and becomes the only voter. Then node 1 is blank, too.
    cluster.play("cut 0; heal 1<>2; run 3000; change-to 2; run 3000; cut 2; replace 1; heal 0<>1; run 20000");
    assert_eq!([0, 1, 2].map(|id| cluster[id].status().is_recovering), [true, true, false]);
    assert_eq!(cluster.leader(), Some(2));
}

/// Node 0 makes node 1 the only voter, and is cut off before it learns that this is final. Node 1
/// adds node 2 as a voter, and then the board of node 1 is replaced. If the response of node 0 were
/// enough, nodes 0 and 1 would elect a leader without the entries of node 2.
#[test]
fn a_replaced_voter_that_could_change_the_members_alone_asks_all_nodes() {
    let mut cluster = played(1, 2, "change-to 0 learners 1 2; run 3000; hold disk 1; insist-on 1 learners 2");
    // Node 1 appends the final configuration, but it is not durable yet.
    while cluster.leader() != Some(1) || members_of(&cluster, 1).is_joint() {
        cluster.play("flush 1; run 1");
    }
    cluster.play("cut 0; release disk 1; change-to 1 2; run 3000; propose 1 x; run 3000");
    assert!(members_of(&cluster, 0).is_joint());
    let last = cluster[2].status().last;
    cluster.play("heal; cut 2; replace 1; run 20000");
    assert_eq!(cluster.leader(), None);
    cluster.play("heal; run 20000");
    assert!(cluster.leader().is_some() && cluster[1].status().committed >= last);
}

/// Node 0 replaces node 1 by node 3 and loses its links before the others know it. Node 1 can still
/// win with the joint configuration, and has the vote of node 2, whose board is replaced. If the
/// responses of nodes 0 and 3 were enough, node 2 would vote a second time in the same term.
#[test]
fn a_replaced_voter_asks_the_outgoing_voters_until_the_change_is_complete() {
    let mut cluster = played(3, 1, "change-to 0 1 2 learners 3; run 3000; hold disk 1 2 3; insist-on 0 2 3");
    // Only node 0 gets the final configuration.
    cluster.play("cut 0>*; flush 1; flush 2; settle");
    assert_eq!([0, 1, 2].map(|id| members_of(&cluster, id).is_joint()), [false, true, true]);
    // Node 2 votes for node 1 in term 2. The request to node 3 is late.
    cluster.play("cut 0; release disk 2 3; wait 5000; timeout 1; settle 1 2 3; release disk 1");
    let late = cluster.message("request-vote 1>3");
    cluster.play("settle 1 2");
    assert_eq!([1, 2, 3].map(|id| cluster[id].status().term.0), [2, 2, 1]);
    // The board of node 2 is replaced. It hears nodes 0 and 3, which do not know of term 2.
    cluster.play("cut 1<>2; replace 2; heal 0<>2");
    cluster.play(&"timeout 2; settle 0 2 3;".repeat(100));
    assert!(cluster[2].status().is_recovering);
    // Now the late request arrives, and node 1 leads term 2.
    cluster.receive(3, &late);
    cluster.play("settle 1 3");
    assert!(cluster[1].is_leader());
    cluster.play("heal; run 20000");
    assert!(cluster.leader().is_some() && !cluster[2].status().is_recovering);
}

/// After a restart, a voter does not know whether the last change is complete. A replaced voter
/// must not wait for a node that was removed because it is dead.
#[test]
fn a_replaced_voter_does_not_wait_for_a_removed_one_after_a_restart() {
    let cluster = played(3, 0, "run 3000; crash 2; change-to 0 1; run 3000; restart 0; replace 1; run 20000");
    assert!(cluster.leader().is_some() && !cluster[1].status().is_recovering);
}
