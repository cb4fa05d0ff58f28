//! Membership changes (Raft paper, section 6): joint consensus, learners, and what happens if a
//! change is interrupted.

use quoring_core::wire::{Message, TimeoutNow};
use quoring_core::{Event, LogIndex, Members, MembersError, Refused, Role, Term};
use quoring_tests::{Cluster, Id, Settings, members, node, set};

/// Returns a cluster of this many voters and spares, led by node 0, after a script.
pub(crate) fn played(voters: u32, spares: u32, script: &str) -> Cluster {
    let mut cluster = Cluster::with_leader(Settings::of(voters, spares));
    cluster.play(script);
    cluster
}

/// Returns the voters 0, 1 and 2 with learner 3. The leader has just appended the joint
/// configuration in which node 3 replaces node 2. The cut links have lost it.
fn joint(cut: &str) -> Cluster {
    let mut cluster = played(3, 1, "change-to 0 1 2 learners 3; run 500; ask-for 0 1 3");
    step_until_joint(&mut cluster);
    cluster.play(&format!("cut {cut}"));
    let network = &mut cluster.network;
    network.messages.retain(|message| !network.cut.contains(&(message.from, message.to)));
    cluster
}

/// Delivers the responses of the new voters, until node 0 appends the joint configuration.
pub(crate) fn step_until_joint(cluster: &mut Cluster) {
    while !members_of(cluster, 0).is_joint() {
        cluster.play("deliver first");
    }
}

/// Returns the members that a node has in its log.
pub(crate) fn members_of(cluster: &Cluster, id: Id) -> Members {
    cluster[id].status().members
}

#[test]
fn a_cluster_grows_from_one_node_to_five_and_shrinks_again() {
    let mut cluster = played(1, 4, "");
    for voters in [&[0, 1, 2][..], &[0, 1, 2, 3, 4], &[0, 2, 4], &[4], &[1, 3], &[0, 1, 2, 3, 4]] {
        cluster.change_to(members(voters, &[]));
        cluster.assert_works();
        assert!(cluster.leader().is_some_and(|leader| voters.contains(&leader)));
    }
}

/// The followers have only the joint configuration, in which they need the leader.
#[test]
fn a_leader_tolerates_no_failure_until_the_end_of_a_change_is_committed() {
    let mut cluster = played(1, 2, "change-to 0 1 2; run 3000; change-to 0 learners 1 2; run 3000; ask-for 0 1 2");
    for step in 0.. {
        assert!(step < 1000, "{cluster}");
        if members_of(&cluster, 0) == members(&[0, 1, 2], &[]) {
            break;
        }
        cluster.step();
    }
    assert!(members_of(&cluster, 1).is_joint());
    assert!(!cluster[0].raft().tolerates_failure(cluster.now));
    cluster.run(500);
    assert!(cluster[0].raft().tolerates_failure(cluster.now));
}

/// The leader stops after each message of a change. The members are then the old or the new ones,
/// and the same request completes the change.
#[test]
fn a_change_that_is_interrupted_at_any_step_ends_in_one_of_the_two_configurations() {
    let outcomes = [members(&[0, 1, 2], &[]), members(&[0, 1, 2], &[3]), members(&[1, 2, 3], &[])];
    let mut changed = 0;
    for steps in 0..80 {
        // With leases, the cluster also checks that none is valid when another leader is elected.
        let mut cluster =
            Cluster::with_leader(Settings { lease_drift: (steps % 2 == 1).then_some(0), ..Settings::of(3, 1) });
        cluster.play("run 3000; ask-for 1 2 3");
        (0..steps)
            .for_each(|_| cluster.play(if cluster.network.messages.is_empty() { "run 20" } else { "deliver first" }));
        let stopped = cluster.leader().expect("a leader");
        cluster.play(&format!("crash {stopped}; run 15000"));
        let found = members_of(&cluster, cluster.leader().expect("the others elect a leader"));
        assert!(outcomes.contains(&found), "after {steps} steps: {found}");
        changed += u32::from(found == outcomes[2]);
        cluster.play(&format!("start {stopped}; change-to 1 2 3; work"));
    }
    assert!((11..70).contains(&changed), "the new members came {changed} times of 80");
}

/// Scenarios 53 and 57. First the leader is leaving, and only a majority of the old voters has the
/// entry. Then the leader is the only new voter, and no other node has the entry.
#[test]
fn a_joint_configuration_is_committed_only_by_both_majorities() {
    for (voters, slow) in [("1 2", "2"), ("0", "1 2")] {
        let cluster = played(3, 0, &format!("run 500; hold disk {slow}; ask-for {voters}; settle"));
        let status = cluster[0].status();
        assert_eq!((status.members.is_joint(), status.durable.0, status.committed.0), (true, 2, 1), "{voters}");
    }
}

/// The new voters and the old ones have no node in common.
#[test]
fn neither_half_of_a_joint_configuration_decides_alone() {
    for (first, others) in [(0, "3 4 5"), (3, "0 1 2")] {
        let learners = "0 1 2 learners 3 4 5";
        let mut cluster = played(3, 3, &format!("change-to {learners}; run 500; ask-for {learners}; ask-for 3 4 5"));
        step_until_joint(&mut cluster);
        let committed = cluster.oracle.committed();
        cluster.play(&format!("cut {others}; run 10000"));
        // Entries of a leader that was elected by both halves would show here.
        let is_final = members_of(&cluster, first) == members(&[3, 4, 5], &[]);
        assert!(is_final || cluster.oracle.committed().since(committed) <= 2, "without {others}:{cluster}");
        cluster.play("heal; change-to 3 4 5; work");
    }
}

#[test]
fn a_joint_configuration_that_is_replaced_is_no_longer_in_force() {
    let mut cluster = joint("0>*");
    cluster.play("cut 0; run 5000; work");
    assert!(cluster.leader() != Some(0) && members_of(&cluster, 0).is_joint());
    cluster.play("heal; run 3000");
    assert_eq!(members_of(&cluster, 0), members(&[0, 1, 2], &[3]));
}

#[test]
fn the_next_change_waits_until_the_last_one_is_committed() {
    let mut cluster = played(3, 2, "ask-for 0 1 2 learners 3");
    let [first, second] = [3, 4].map(|id| members(&[0, 1, 2], &[id]));
    // The leader asks for features before each change. Only that may arrive.
    let ask_again = |cluster: &mut Cluster| cluster.call(0, |raft, now| raft.set_members(now, &second));
    _ = ask_again(&mut cluster);
    cluster.play("run 0 losing append");
    assert_eq!((ask_again(&mut cluster), members_of(&cluster, 0)), (Ok(()), first));
    assert_eq!(cluster[0].raft().poll_members(&first), Some(Err(MembersError::Replaced)), "it is not committed");
    cluster.run(500);
    assert_eq!(members_of(&cluster, 0), second);
    assert!([first, second].iter().all(|&members| cluster.events.contains(&Event::MembersChanged { members })));
}

#[test]
fn other_voters_are_refused_during_a_joint_configuration() {
    assert_eq!(joint("0>*").ask_for(members(&[0, 1, 2], &[])), Err(MembersError::InProgress));
}

#[test]
fn the_next_leader_completes_a_change_also_after_a_restart_of_all_nodes() {
    for failure in ["crash 0 keeping 99", "crash keeping 99; start"] {
        let mut cluster = joint("");
        cluster.play(&format!("{failure}; run 10000; work"));
        let mut voters = cluster.running().filter(|node| node.id != 2);
        assert!(voters.all(|node| node.status().members == members(&[0, 1, 3], &[])), "{failure}");
    }
}

#[test]
fn a_leader_that_is_removed_hands_over() {
    let mut cluster = played(3, 0, "run 500; ask-for 1 2; settle");
    let next = cluster.leader().expect("a leader");
    assert!(!cluster[0].is_leader() && cluster.propose(next, b"x").is_ok());
    // The removed node knows it, and leaves the others in peace.
    assert_eq!([0, next].map(|id| members_of(&cluster, id)), [members(&[1, 2], &[]); 2]);
    cluster.run(10_000);
    assert_eq!(cluster.count("request-pre-vote"), 0);
}

#[test]
fn a_removed_node_that_does_not_know_it_cannot_disturb_the_others() {
    let mut cluster = played(3, 1, "run 500; cut 2; change-to 0 1 3; work; run 10000; heal; run 30000");
    assert_eq!((cluster[0].status().term, cluster.leader()), (Term(1), Some(0)));
    // It loses also if nobody leads.
    cluster.play("crash 0; run 10000; work");
    assert_ne!(cluster.leader(), Some(2));
}

#[test]
fn a_removed_node_gets_entries_until_it_knows_of_its_removal() {
    let mut cluster = played(3, 0, "ask-for 0 1; run 500 losing *>2");
    assert_eq!([0, 2].map(|id| members_of(&cluster, id)), [members(&[0, 1], &[]), members(&[0, 1, 2], &[])]);
    cluster.run(1000);
    assert_eq!(members_of(&cluster, 2), members(&[0, 1], &[]));
    cluster.clear_history();
    cluster.play("work; run 500");
    assert_eq!(cluster.count("*>2"), 0);
}

/// A request to take over arrives late, when its receiver is a learner or was removed.
#[test]
fn only_a_voter_follows_a_request_to_take_over() {
    for (target, term) in [(members(&[0, 1, 2], &[]), 2), (members(&[0, 1], &[2]), 1), (members(&[0, 1], &[]), 1)] {
        let mut cluster = played(3, 0, "");
        cluster.change_to(target);
        assert_eq!((members_of(&cluster, 2), cluster[2].status().leader), (target, Some(node(0))));
        cluster.forge((0, 2), 1, &Message::TimeoutNow(TimeoutNow { last: LogIndex(1) }));
        assert_eq!(cluster[2].status().term, Term(term), "{target}");
    }
}

#[test]
fn bad_changes_are_refused_before_anything_is_stored() {
    let mut cluster = played(3, 1, "run 500; crash 2; run 3000");
    assert_eq!(cluster.ask_for(members(&[0, 1, 5], &[])), Err(MembersError::UnknownNodes(set(&[5]))));
    assert_eq!(cluster.ask_for(members(&[], &[])), Err(MembersError::NoVoters));
    assert_eq!(cluster.ask_for(Members { outgoing: set(&[0]), ..members(&[1], &[]) }), Err(MembersError::NoVoters));
    assert_eq!(cluster.ask_for(members(&[0, 2], &[])), Err(MembersError::NoQuorum));
    let at_follower = cluster.call(1, |raft, now| raft.set_members(now, &members(&[0, 1], &[])));
    assert_eq!(at_follower, Err(MembersError::Refused(Refused::NotLeader { leader: node(0) })));
    assert_eq!(cluster[0].status().last.0, 1);
}

#[test]
fn a_voter_that_never_comes_does_not_stop_the_cluster() {
    let mut cluster = played(3, 1, "run 500; crash 3; ask-for 0 1 3; run 20000; work");
    assert_eq!(members_of(&cluster, 0), members(&[0, 1, 2], &[3]));
    cluster.play("change-to 0 1 2; work");
}

/// The learner had all entries, but has failed like one of the other new voters.
#[test]
fn voters_are_not_exchanged_for_a_majority_that_is_silent() {
    let mut cluster = played(3, 1, "change-to 0 1 2 learners 3; run 500; ask-for 0 1 2 learners 3; settle");
    cluster.play("crash 2 3; run 3000; ask-for 0 2 3; work");
    assert_eq!(members_of(&cluster, 0), members(&[0, 1, 2], &[3]));
}

#[test]
fn a_node_that_cannot_follow_changes_becomes_no_voter() {
    let mut cluster = Cluster::with_leader(Settings { without_capabilities: set(&[3]), ..Settings::of(3, 1) });
    cluster.play("ask-for 0 1 2 3; run 10000");
    let outcome = cluster[0].raft().poll_members(&members(&[0, 1, 2, 3], &[]));
    assert_eq!(outcome, Some(Err(MembersError::Refused(Refused::Unsupported))));
}

/// The board of a removed node is replaced by a blank one, which becomes a member again. It must
/// not act on the old configurations that it receives.
#[test]
fn the_id_of_a_removed_node_can_be_used_again() {
    for is_blank in [false, true] {
        let mut cluster = played(3, 0, "run 500; work; change-to 0 1; work; run 500");
        if is_blank {
            cluster.play("replace 2; run 20000");
            let status = cluster[2].status();
            assert!(status.is_recovering && status.role == Role::Follower && status.term <= Term(2), "{status:?}");
        }
        cluster.play("change-to 0 1 2; work");
        assert!(!cluster[2].status().is_recovering);
    }
}

/// The first voter of a cluster is replaced after others took its place. Its configuration names it
/// as the only voter, but it must not begin a second cluster.
#[test]
fn a_first_voter_that_was_removed_and_replaced_begins_no_second_cluster() {
    let mut cluster = played(1, 3, "change-to 1 2 3; cut *; replace 0; run 20000");
    assert!(!cluster[0].is_leader());
    cluster.play("heal; run 20000; work");
    assert_eq!(members_of(&cluster, 0), members(&[0], &[]));
}

#[test]
fn a_snapshot_carries_the_members_as_of_its_last_entry() {
    let mut cluster = joint("1");
    cluster.play("run 2000; save 0; purge 0; heal; run 3000");
    let (status, snapshot) = (cluster[0].status(), *cluster[0].raft().snapshot().expect("it was saved"));
    assert_eq!((snapshot.members, snapshot.last.index), (status.members, status.applied));
    cluster.play("restart 0");
    assert_eq!(cluster[1].raft().snapshot(), Some(&snapshot), "this node has missed the change");
    assert_eq!([0, 1].map(|id| members_of(&cluster, id)), [snapshot.members; 2]);
}

#[test]
fn a_promoted_learner_is_a_voter_after_a_restart() {
    let mut cluster = played(1, 1, "change-to 0 1");
    for id in [1, 0] {
        cluster.play(&format!("crash {id}; run 5000"));
        assert_eq!(cluster.leader(), None, "one of two voters decides nothing alone");
        cluster.play(&format!("start {id}; run 5000; work"));
    }
}

#[test]
fn leadership_can_be_transferred_during_a_change() {
    let mut cluster = joint("");
    let successor = cluster.call(0, |raft, now| raft.transfer(now, None)).expect("a successor").get();
    assert_ne!(successor, 2, "only a new voter can lead for long");
    cluster.play("run 5000; work");
    assert_eq!(members_of(&cluster, successor), members(&[0, 1, 3], &[]));
}

#[test]
fn a_snapshot_does_not_hide_a_newer_configuration_of_the_log() {
    let (mut cluster, all) =
        (played(3, 1, "run 500; save 0; save 1; save 2; change-to 0 1 2 3"), members(&[0, 1, 2, 3], &[]));
    cluster.play("purge 0; purge 1; purge 2; restart 0 1 2");
    assert_eq!([0, 1, 2].map(|id| (members_of(&cluster, id), cluster[id].status().snapshot.0)), [(all, 1); 3]);
    // A node that needs the snapshot gets the newer configuration after it.
    cluster.play("run 10000; replace 3; run 20000; work");
    assert_eq!(members_of(&cluster, 3), all);
}

/// Clients have filled the ring buffers. The entries of a change still fit.
#[test]
fn a_full_log_takes_the_entries_of_a_change() {
    let mut cluster = Cluster::with_leader(Settings { ring: (64, 16), ..Settings::of(3, 1) });
    cluster.play("run 500; hold application");
    while cluster.propose(0, &[7; 24]).is_ok() {}
    cluster.run(500);
    assert_eq!(cluster.propose(0, &[7; 24]), Err(Refused::Busy));
    cluster.play("change-to 0 1 3; release application; work");
}

/// Only node 0 has the joint configuration, so it needs the vote of node 3. The next leader reaches
/// only that learner, and fails for good (seed 93035802).
#[test]
fn a_learner_does_not_get_ahead_of_all_voters_that_run() {
    let mut cluster = Cluster::with_leader(Settings::of(3, 1));
    cluster.play("change-to 0 1 2 learners 3; run 3000; ask-for 3");
    while !cluster[0].status().members.is_joint() {
        cluster.step();
    }
    cluster.play("crash 0; drop *; wait 5000; elect 2 with 1");
    assert!(cluster[2].is_leader());
    cluster.play("run 900 losing 1; crash 2; drop *; start 0; run 20000; work");
}
