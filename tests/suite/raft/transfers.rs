//! Leadership transfer (Raft thesis 3.10): to which node, when, and what happens if the successor
//! does not take over.

use quoring_core::wire::{Message, TimeoutNow};
use quoring_core::{LogIndex, Refused, Role, Term, TransferError};
use quoring_tests::{Cluster, Id, Settings, THREE, node};

use crate::members::played;
use crate::wire::with_byte;

fn transfer(cluster: &mut Cluster, from: Id, to: Option<Id>) -> Result<Id, TransferError> {
    cluster.call(from, |raft, now| raft.transfer(now, to.map(node))).map(|successor| successor.get())
}

#[test]
fn an_up_to_date_successor_takes_over_at_once() {
    for to in [1, 2] {
        let cluster = played(3, 0, &format!("transfer 0 to {to}; settle; propose {to} x"));
        assert_eq!((cluster[0].status().leader, cluster[0].raft().transfer_target()), (Some(node(to)), None));
        assert_eq!((cluster.count("request-transfer-vote"), cluster.count("request-pre-vote")), (2, 0));
    }
}

#[test]
fn without_a_name_the_most_up_to_date_peer_is_the_successor() {
    let mut cluster = played(3, 0, "cut 0>1; propose 0 x; settle; heal");
    assert_eq!(transfer(&mut cluster, 0, None), Ok(2));
    cluster.settle();
    assert_eq!(cluster.leader(), Some(2));
}

/// Bug: the next node took over, so an update in the order of the ids moved the output each time.
#[test]
fn among_equal_peers_the_lowest_id_is_the_successor() {
    let mut cluster = played(5, 0, "settle");
    for (leader, successor) in [(0, 1), (1, 0)] {
        assert_eq!(transfer(&mut cluster, leader, None), Ok(successor));
        cluster.settle();
    }
}

#[test]
fn the_successor_starts_an_election_only_with_the_whole_log_on_its_disk() {
    let mut cluster = played(3, 0, "hold disk 1; propose 0 x 3 times; settle; transfer 0 to 1; timeout 0; settle");
    assert_eq!(cluster.propose(0, b"y"), Err(Refused::Busy), "no commands are accepted during a transfer");
    cluster.play("flush 1 2; settle");
    assert_eq!((cluster.count("timeout-now"), cluster.leader()), (0, Some(0)), "the successor lacks one entry");
    cluster.play("release disk 1; settle");
    assert_eq!((cluster.count("timeout-now"), cluster.leader()), (1, Some(1)));
}

#[test]
fn a_successor_that_needs_a_snapshot_takes_over_after_it() {
    let mut cluster = played(3, 0, "cut 1; propose 0 x 20 times; settle; save 0 2000 bytes; purge 0");
    cluster.play("propose 0 y; settle; heal; hold chunks 1; transfer 0 to 1; timeout 0; settle");
    // The chunks arrive one by one. Until the last one, the successor gets no `TimeoutNow`.
    for _ in 0..100 {
        if cluster.leader() == Some(0) {
            assert_eq!(cluster.count("timeout-now"), 0);
            let script = if cluster[1].has_chunk() { "store-chunk 1; report-chunk 1" } else { "timeout 0" };
            cluster.play(&format!("{script}; settle"));
        }
    }
    assert!(cluster.count("install-snapshot") > 3);
    assert_eq!(cluster[1].to_string(), "1 leads term 2: .. 1-22 2-23, committed 23, snapshot 21");
}

/// The successor responds, but never has the whole log.
#[test]
fn repeated_transfers_to_a_slow_successor_do_not_stop_the_cluster() {
    let mut cluster = played(3, 0, "hold disk 1; propose 0 x; run 200");
    let taken = (0..1000).filter(|_| {
        _ = transfer(&mut cluster, 0, Some(1));
        cluster.run(10);
        cluster.propose(0, b"x").is_ok()
    });
    let taken = taken.count();
    assert!((300..700).contains(&taken), "{taken} of 1000 commands in 10 s");
}

#[test]
fn a_leader_continues_if_the_successor_does_not_take_over() {
    let mut cluster = played(3, 0, "cut 1; transfer 0 to 1; run 990");
    assert_eq!((cluster.propose(0, b"x"), cluster[0].raft().transfer_target()), (Err(Refused::Busy), Some(node(1))));
    let changes = cluster[0].running().client_changes;
    cluster.run(210);
    assert!(cluster[0].running().client_changes > changes, "waiting clients are not notified");
    assert_eq!(cluster.propose(0, b"x").map(|entry| entry.term), Ok(Term(1)));
    assert_eq!(cluster[0].raft().transfer_target(), None);
}

#[test]
fn only_a_leader_transfers_and_only_to_a_responsive_peer() {
    let mut cluster = played(3, 0, "cut 1; run 3000");
    assert_eq!(transfer(&mut cluster, 2, None), Err(TransferError::Refused(Refused::NotLeader { leader: node(0) })));
    for itself_or_silent_or_unknown in [0, 1, 9] {
        assert_eq!(transfer(&mut cluster, 0, Some(itself_or_silent_or_unknown)), Err(TransferError::NoSuccessor));
    }
    assert_eq!(transfer(&mut cluster, 0, None), Ok(2));
    cluster.play("halt 2");
    assert_eq!(transfer(&mut cluster, 2, None), Err(TransferError::Refused(Refused::Halted)));
    assert_eq!(transfer(&mut played(1, 0, ""), 0, None), Err(TransferError::NoSuccessor));
}

/// After a transfer begins, a lease no longer prevents the successor's election.
#[test]
fn a_transfer_ends_the_lease_of_the_leader() {
    let [mut cluster, mut failed] =
        [(); 2].map(|()| Cluster::with_leader(Settings { lease_drift: Some(1000), ..THREE }));
    cluster.play("run 500; read 0");
    assert!(cluster.clients.completed == 1 && cluster[0].lease_end() > cluster.now, "the leader has a lease");
    cluster.play("transfer 0 at-once to 1");
    assert_eq!(cluster[0].lease_end().0, 0);
    // Messages that would tell the leader of its successor are lost.
    cluster.play("cut *>0; settle; read 0");
    assert!(cluster[1].is_leader() && cluster[0].is_leader());
    assert!(cluster.oracle.committed() > cluster[0].status().committed);
    assert_eq!(cluster.clients.completed, 1, "the lease has ended");
    // A failed transfer ends the lease with its term. In the next term, the leader gets another
    // one, and a late `TimeoutNow` has no effect.
    failed.play("run 500; transfer 0 at-once to 1");
    let late = failed.message("timeout-now");
    failed.play("run 2500 losing timeout-now");
    failed.receive(1, &late);
    failed.play("run 500; read 0");
    assert_eq!((failed[0].raft().leads(), failed.clients.completed), (Some(Term(2)), 1));
}

/// Scenario 61. A `TimeoutNow` that arrives late, twice, or at a node with missing entries has no
/// effect.
#[test]
fn late_and_repeated_timeout_now_messages_have_no_effect() {
    let mut cluster = played(3, 0, "transfer 0 to 1; duplicate timeout-now; duplicate timeout-now first");
    let late = cluster.message("timeout-now");
    // The message arrives late at the leader that it made, and then at the same node as a follower.
    for (script, leader, term) in [("settle", 1, 2), ("transfer 1 to 2; settle", 2, 3)] {
        cluster.play(script);
        cluster.receive(1, &late);
        cluster.settle();
        assert_eq!((cluster.leader(), cluster[1].status().term), (Some(leader), Term(term)));
        assert_eq!(cluster.count("request-transfer-vote 1>*"), 2);
    }
    // The message for node 2 arrives in its own term at node 1, which lacks the last entry.
    let mut cluster = played(3, 0, "cut 0>1; propose 0 x; settle; heal; transfer 0 to 2");
    cluster.receive(1, &with_byte(&cluster.message("timeout-now"), 7, 1));
    assert_eq!(cluster[1].status().role, Role::Follower);
}

/// A candidate that was started by `TimeoutNow` and gets no votes uses pre-votes next time, like
/// any other.
#[test]
fn a_timeout_now_message_is_valid_for_one_election() {
    let mut cluster = played(3, 0, "run 300; transfer 0 to 1; cut 1; deliver timeout-now; drop *");
    assert_eq!(cluster[1].status().role, Role::Candidate);
    cluster.clear_history();
    cluster.run(5000);
    let mut kinds = Vec::from_iter(cluster.sent.iter().filter(|message| message.from == 1).map(|message| message.kind));
    kinds.dedup();
    assert_eq!(kinds, ["request-transfer-vote", "request-pre-vote"]);
    // All nodes have lost their leader, so the next election has no special votes.
    cluster.clear_history();
    cluster.play(&format!("heal; wait 5000; {}", "elect 1;".repeat(10)));
    assert!(cluster.count("request-vote") > 0 && cluster.count("request-transfer-vote") == 0);
}

#[test]
fn only_its_leader_can_tell_a_node_to_take_over() {
    let mut cluster = Cluster::with_leader(THREE);
    cluster.forge((2, 1), 1, &Message::TimeoutNow(TimeoutNow { last: LogIndex(1) }));
    assert_eq!((cluster[1].status().role, cluster[1].status().term), (Role::Follower, Term(1)));
}
