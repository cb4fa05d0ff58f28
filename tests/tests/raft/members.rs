//! Membership changes (Raft paper, section 6): joint consensus, learners, and what happens if a
//! change is interrupted.

use quoring_core::wire::{Message, TimeoutNow};
use quoring_core::{LogIndex, Members, MembersError, NodeSet, Refused, Role, Term};
use quoring_tests::cluster::{CLUSTER, Cluster, Settings};
use quoring_tests::disk::Disk;
use quoring_tests::memory::RingSize;
use quoring_tests::script::status_line;
use quoring_tests::short::{leader, ms, node, send, set, status};

/// Returns members that all vote.
pub(super) fn voters(nodes: &[u8]) -> Members {
    Members::voters(set(nodes))
}

/// Returns the settings of a cluster with these voters and spares.
fn places(voters: &[u8], spares: &[u8]) -> Settings {
    Settings { spares: set(spares), ..Settings::new(set(voters)) }
}

/// Asks the leader for these members, again after each change of leadership, until they are in
/// force.
fn change(cluster: &mut Cluster, target: Members) {
    for _ in 0..100 {
        if let Some(leader) = leader(cluster) {
            cluster.with_raft(leader, |raft, now| raft.set_members(now, &target));
            for _ in 0..20 {
                cluster.run(ms(100));
                match cluster.with_raft(leader, |raft, _| raft.poll_members(&target)).flatten() {
                    None => {}
                    Some(Ok(())) => return,
                    Some(Err(_)) => break,
                }
            }
        }
        cluster.run(ms(500));
    }
    let lines: Vec<_> = cluster.nodes.values().map(status_line).collect();
    panic!("the members do not change to {target}:\n{}", lines.join("\n"));
}

/// Commits a command and checks that all members apply it.
fn work(cluster: &mut Cluster) {
    work_without(cluster, u8::MAX);
}

/// Commits a command and checks that all members apply it, except for one that is down.
fn work_without(cluster: &mut Cluster, down: u8) {
    let leader = leader(cluster).expect("a leader");
    let entry = cluster.propose(leader, b"x").expect("the node leads");
    cluster.run(ms(1000));
    let members = cluster.nodes[&leader].status().expect("the node runs").members.all();
    for id in members.iter().filter(|id| id.get() != down) {
        let applied = cluster.nodes[&id].status().map(|status| status.applied);
        assert!(applied >= Some(entry.index), "node {id} has applied {applied:?}, not {entry:?}");
    }
}

/// covers: M1
#[test]
fn a_cluster_grows_from_one_node_to_five_and_shrinks_again() {
    let mut cluster = Cluster::with_leader(places(&[0], &[1, 2, 3, 4]));
    for members in [&[0, 1, 2][..], &[0, 1, 2, 3, 4], &[0, 2, 4], &[4], &[1, 3], &[0, 1, 2, 3, 4]] {
        change(&mut cluster, voters(members));
        work(&mut cluster);
        assert!(leader(&cluster).is_some_and(|leader| set(members).contains(leader)));
    }
}

/// Asks the leader for these members. No time passes.
fn ask(cluster: &mut Cluster, target: Members) -> Result<(), MembersError> {
    let leader = leader(cluster).expect("a leader");
    let first = cluster.with_raft(leader, |raft, now| raft.set_members(now, &target)).expect("the node runs");
    if first != Err(MembersError::Refused(Refused::Busy)) {
        return first;
    }
    // The first request of a leader waits until the others have reported their features.
    cluster.settle(cluster.settings.nodes());
    cluster.with_raft(leader, |raft, now| raft.set_members(now, &target)).expect("the node runs")
}

/// Returns the members that a node has in its log.
fn members_of(cluster: &Cluster, id: u8) -> Members {
    cluster.nodes[&node(id)].status().expect("the node runs").members
}

/// Returns a cluster of nodes 0, 1 and 2 whose leader has just appended the joint configuration
/// with these new voters. Only the nodes of `reached` have received it.
fn joint(new: &[u8], spares: &[u8], reached: &[u8]) -> Cluster {
    let mut cluster = Cluster::with_leader(places(&[0, 1, 2], spares));
    let learners = spares.iter().fold(voters(&[0, 1, 2]), |members, &id| members.with_learner(node(id)));
    change(&mut cluster, learners);
    cluster.run(ms(500));
    ask(&mut cluster, learners).expect("nothing changes");
    let leader = leader(&cluster).expect("a leader");
    for peer in cluster.settings.nodes().difference(set(reached)).without(leader).iter() {
        cluster.network.set_cut(leader, peer, true);
    }
    ask(&mut cluster, voters(new)).expect("a valid request");
    assert!(members_of(&cluster, leader.get()).is_joint());
    cluster
}

/// The leader stops after each frame of a change. The members are then the old or the new ones, and
/// the same request completes the change.
///
/// covers: M2, M3
#[test]
fn a_change_that_is_interrupted_at_any_step_ends_in_one_of_the_two_configurations() {
    let (old, new) = (voters(&[0, 1, 2]), voters(&[1, 2, 3]));
    let (mut kept, mut changed) = (0, 0);
    for steps in 0..80 {
        // With leases, the cluster also checks that none is valid when another leader is elected.
        let lease_drift = (steps % 2 == 1).then_some(0);
        let mut cluster = Cluster::with_leader(Settings { lease_drift, ..places(&[0, 1, 2], &[3]) });
        cluster.run(ms(3000));
        ask(&mut cluster, new).expect("a valid request");
        for _ in 0..steps {
            match cluster.network.frames.first().map(|frame| frame.number) {
                Some(frame) => drop(cluster.deliver(frame)),
                None => cluster.run(ms(20)),
            }
        }
        let stopped = leader(&cluster).expect("a leader");
        cluster.crash(stopped, 0, 0);
        cluster.run(ms(15_000));
        let members = members_of(&cluster, leader(&cluster).expect("the others elect a leader").get());
        assert!([old, old.with_learner(node(3)), new].contains(&members), "after {steps} steps: {members}");
        (kept, changed) = (kept + u32::from(members != new), changed + u32::from(members == new));
        cluster.start(stopped);
        change(&mut cluster, new);
        work(&mut cluster);
    }
    println!("the old members stayed {kept} times, the new ones came {changed} times");
    assert!(kept > 10 && changed > 10);
}

/// The new voters and the old ones have no node in common.
///
/// covers: M1
#[test]
fn neither_half_of_a_joint_configuration_decides_alone() {
    for half in [&[0, 1, 2][..], &[3, 4, 5]] {
        let mut cluster = joint(&[3, 4, 5], &[3, 4, 5], &[1, 2, 3, 4, 5]);
        let committed = cluster.oracle.committed();
        for id in (0..6).filter(|id| !half.contains(id)) {
            cluster.set_isolated(node(id), true);
        }
        cluster.run(ms(10_000));
        // Entries of a leader that was elected by both halves would show here.
        let is_final = members_of(&cluster, half[0]) == voters(&[3, 4, 5]);
        assert!(is_final || cluster.oracle.committed() <= committed.next().next(), "half {half:?} decides alone");
        (0..6).for_each(|id| cluster.set_isolated(node(id), false));
        change(&mut cluster, voters(&[3, 4, 5]));
        work(&mut cluster);
    }
}

/// covers: M2
#[test]
fn a_joint_configuration_that_is_replaced_is_no_longer_in_force() {
    let mut cluster = joint(&[0, 1, 3], &[3], &[]);
    let old = leader(&cluster).expect("a leader");
    cluster.set_isolated(old, true);
    cluster.run(ms(5000));
    let next = leader(&cluster).expect("the others elect a leader");
    assert_ne!(old, next);
    work_without(&mut cluster, old.get());
    assert!(cluster.nodes[&old].status().expect("the node runs").members.is_joint());
    cluster.set_isolated(old, false);
    cluster.run(ms(3000));
    assert_eq!(members_of(&cluster, old.get()), voters(&[0, 1, 2]).with_learner(node(3)));
}

/// covers: M3
#[test]
fn the_next_change_waits_until_the_last_one_is_committed() {
    let mut cluster = Cluster::with_leader(places(&[0, 1, 2], &[3, 4]));
    let [first, second] = [3, 4].map(|id| voters(&[0, 1, 2]).with_learner(node(id)));
    ask(&mut cluster, first).expect("a valid request");
    // The leader asks for features before each change. Only that may arrive.
    let ask_again = |cluster: &mut Cluster| cluster.with_raft(node(0), |raft, now| raft.set_members(now, &second));
    ask_again(&mut cluster);
    cluster.run_with_losses(ms(0), |frame| frame.kind(CLUSTER) == "append");
    assert_eq!((ask_again(&mut cluster), members_of(&cluster, 0)), (Some(Ok(())), first));
    cluster.run(ms(500));
    assert_eq!(members_of(&cluster, 0), second);
}

/// covers: M3, M5
#[test]
fn other_voters_are_refused_during_a_joint_configuration() {
    let mut cluster = joint(&[0, 1, 3], &[3], &[]);
    assert_eq!(ask(&mut cluster, voters(&[0, 1, 2])), Err(MembersError::InProgress));
}

/// covers: M3
#[test]
fn the_next_leader_completes_a_change_also_after_a_restart_of_all_nodes() {
    for restart in [false, true] {
        let mut cluster = joint(&[0, 1, 3], &[3], &[1, 2, 3]);
        let old = leader(&cluster).expect("a leader");
        if restart {
            (0..4).for_each(|id| cluster.crash(node(id), 99, 0));
            (0..4).for_each(|id| cluster.start(node(id)));
        } else {
            cluster.crash(old, 99, 0);
        }
        cluster.run(ms(10_000));
        for id in (0..4).map(node).filter(|&id| cluster.nodes[&id].running.is_some() && id != node(2)) {
            assert_eq!(members_of(&cluster, id.get()), voters(&[0, 1, 3]), "node {id}, restart: {restart}");
        }
        work_without(&mut cluster, if restart { u8::MAX } else { old.get() });
    }
}

/// covers: M4
#[test]
fn a_leader_that_is_removed_hands_over_at_once() {
    let mut cluster = Cluster::with_leader(places(&[0, 1, 2], &[]));
    cluster.run(ms(500));
    let before = cluster.now;
    ask(&mut cluster, voters(&[1, 2])).expect("a valid request");
    cluster.settle(cluster.settings.nodes());
    assert_eq!(cluster.now, before, "no time has passed");
    let next = leader(&cluster).expect("a leader");
    assert!(next != node(0) && !cluster.nodes[&node(0)].is_leader());
    assert_eq!(members_of(&cluster, next.get()), voters(&[1, 2]));
    cluster.propose(next, b"x").expect("the new leader takes commands");
    // The removed node knows it, and leaves the others in peace.
    assert_eq!(members_of(&cluster, 0), voters(&[1, 2]));
    cluster.clear_history();
    cluster.run(ms(10_000));
    assert_eq!(cluster.count_sent("request-pre-vote"), 0);
}

/// covers: M4, R14
#[test]
fn a_removed_node_that_does_not_know_it_cannot_disturb_the_others() {
    let mut cluster = Cluster::with_leader(places(&[0, 1, 2], &[3]));
    cluster.run(ms(500));
    cluster.set_isolated(node(2), true);
    change(&mut cluster, voters(&[0, 1, 3]));
    work(&mut cluster);
    let (term, leads) = (cluster.nodes[&node(0)].status().expect("the node runs").term, leader(&cluster));
    cluster.run(ms(10_000));
    cluster.set_isolated(node(2), false);
    cluster.run(ms(30_000));
    let status = cluster.nodes[&node(0)].status().expect("the node runs");
    assert_eq!((status.term, leader(&cluster)), (term, leads));
    // It loses also if nobody leads.
    let stopped = leads.expect("a leader");
    cluster.crash(stopped, 0, 0);
    cluster.run(ms(10_000));
    assert!(leader(&cluster).is_some_and(|leader| leader != node(2)));
    work_without(&mut cluster, stopped.get());
}

/// covers: M4
#[test]
fn a_removed_node_gets_entries_until_it_knows_of_its_removal() {
    let mut cluster = Cluster::with_leader(places(&[0, 1, 2], &[]));
    ask(&mut cluster, voters(&[0, 1])).expect("a valid request");
    cluster.run_with_losses(ms(500), |frame| frame.to == node(2));
    assert_eq!([0, 2].map(|id| members_of(&cluster, id)), [voters(&[0, 1]), voters(&[0, 1, 2])]);
    cluster.run(ms(1000));
    assert_eq!(members_of(&cluster, 2), voters(&[0, 1]));
    cluster.clear_history();
    work(&mut cluster);
    assert!(cluster.sent.iter().all(|frame| frame.to != node(2)));
}

/// A request to take over arrives late, when its receiver is a learner or was removed.
///
/// covers: M4, R14
#[test]
fn only_a_voter_follows_a_request_to_take_over() {
    for (members, term) in [(voters(&[0, 1, 2]), 2), (voters(&[0, 1]).with_learner(node(2)), 1), (voters(&[0, 1]), 1)] {
        let mut cluster = Cluster::with_leader(places(&[0, 1, 2], &[]));
        change(&mut cluster, members);
        assert_eq!((members_of(&cluster, 2), status(&cluster, 2).leader), (members, Some(node(0))));
        send(&mut cluster, (0, 2), 1, &Message::TimeoutNow(TimeoutNow { last: LogIndex(1) }));
        assert_eq!(status(&cluster, 2).term, Term(term), "{members}");
    }
}

/// covers: M5
#[test]
fn bad_changes_are_refused_before_anything_is_stored() {
    let mut cluster = Cluster::with_leader(places(&[0, 1, 2], &[3]));
    cluster.run(ms(500));
    cluster.crash(node(2), 0, 0);
    cluster.run(ms(3000));
    let before = status(&cluster, 0).last;
    let joint = Members { outgoing: set(&[0]), ..voters(&[1]) };
    for (target, error) in [
        (voters(&[0, 1, 5]), MembersError::UnknownNodes(set(&[5]))),
        (voters(&[]), MembersError::NoVoters),
        (joint, MembersError::NoVoters),
        (voters(&[0, 2]), MembersError::NoQuorum),
    ] {
        assert_eq!(ask(&mut cluster, target), Err(error), "{target}");
    }
    let follower = cluster.with_raft(node(1), |raft, now| raft.set_members(now, &voters(&[0, 1])));
    assert_eq!(follower, Some(Err(MembersError::Refused(Refused::NotLeader { leader: node(0) }))));
    assert_eq!(status(&cluster, 0).last, before);
}

/// covers: M5
#[test]
fn a_voter_that_never_comes_does_not_stop_the_cluster() {
    let mut cluster = Cluster::with_leader(places(&[0, 1, 2], &[3]));
    cluster.run(ms(500));
    cluster.crash(node(3), 0, 0);
    ask(&mut cluster, voters(&[0, 1, 3])).expect("the others are a majority");
    cluster.run(ms(20_000));
    work_without(&mut cluster, 3);
    assert_eq!(members_of(&cluster, 0), voters(&[0, 1, 2]).with_learner(node(3)));
    change(&mut cluster, voters(&[0, 1, 2]));
    work(&mut cluster);
}

/// The board of a removed node is replaced by a blank one, which becomes a member again. It must
/// not act on the old configurations that it receives.
///
/// covers: M1, N2
#[test]
fn the_id_of_a_removed_node_can_be_used_again() {
    for blank in [false, true] {
        let mut cluster = Cluster::with_leader(places(&[0, 1, 2], &[]));
        cluster.run(ms(500));
        work(&mut cluster);
        change(&mut cluster, voters(&[0, 1]));
        work(&mut cluster);
        if blank {
            cluster.replace(node(2));
            cluster.run(ms(20_000));
            let status = cluster.nodes[&node(2)].status().expect("the node runs");
            assert!(status.is_recovering && status.role == Role::Follower && status.term <= Term(2), "{status:?}");
        }
        change(&mut cluster, voters(&[0, 1, 2]));
        work(&mut cluster);
        assert!(!cluster.nodes[&node(2)].status().expect("the node runs").is_recovering);
    }
}

/// The first voter of a cluster is replaced after others took its place. Its configuration names it
/// as the only voter, but it must not begin a second cluster.
///
/// covers: N4
#[test]
fn a_first_voter_that_was_removed_and_replaced_begins_no_second_cluster() {
    let mut cluster = Cluster::with_leader(places(&[0], &[1, 2, 3]));
    change(&mut cluster, voters(&[1, 2, 3]));
    cluster.crash(node(0), 0, 0);
    cluster.node(node(0)).disk = Disk::default();
    (1..4).for_each(|id| cluster.set_isolated(node(id), true));
    cluster.start(node(0));
    cluster.run(ms(20_000));
    assert!(!cluster.nodes[&node(0)].is_leader());
    (1..4).for_each(|id| cluster.set_isolated(node(id), false));
    cluster.run(ms(20_000));
    work(&mut cluster);
    assert_eq!(members_of(&cluster, 0), voters(&[0]));
}

/// covers: M1, S6
#[test]
fn a_snapshot_carries_the_members_as_of_its_last_entry() {
    let mut cluster = joint(&[0, 1, 3], &[3, 4], &[1, 2, 3, 4]);
    let leader = leader(&cluster).expect("a leader");
    // The joint configuration is applied, and the final one is not committed yet.
    cluster.run(ms(2000));
    let snapshot = cluster.save(leader, 0, 0).expect("entries were applied");
    let status = cluster.nodes[&leader].status().expect("the node runs");
    assert_eq!((snapshot.members, snapshot.last.index), (status.members, status.applied));
    cluster.restart(leader);
    assert_eq!(members_of(&cluster, leader.get()), snapshot.members);
}

/// covers: M1
#[test]
fn a_promoted_learner_is_a_voter_after_a_restart() {
    let mut cluster = Cluster::with_leader(places(&[0], &[1]));
    change(&mut cluster, voters(&[0, 1]));
    for id in [1, 0] {
        cluster.crash(node(id), 0, 0);
        cluster.run(ms(5000));
        assert_eq!(leader(&cluster), None, "one of two voters decides nothing alone");
        cluster.start(node(id));
        cluster.run(ms(5000));
        work(&mut cluster);
    }
}

/// covers: M1, E10
#[test]
fn leadership_can_be_transferred_during_a_change() {
    let mut cluster = joint(&[0, 1, 3], &[3], &[1, 2, 3]);
    let old = leader(&cluster).expect("a leader");
    let to = cluster.transfer(old, None).expect("a successor");
    assert!(set(&[0, 1, 3]).contains(to), "only a new voter can lead for long");
    cluster.run(ms(5000));
    assert_eq!(members_of(&cluster, to.get()), voters(&[0, 1, 3]));
    work(&mut cluster);
}

/// covers: M1, S6
#[test]
fn a_snapshot_does_not_hide_a_newer_configuration_of_the_log() {
    let mut cluster = Cluster::with_leader(places(&[0, 1, 2], &[3]));
    cluster.run(ms(500));
    (0..3).for_each(|id| _ = cluster.save(node(id), 0, 0).expect("an entry was applied"));
    change(&mut cluster, voters(&[0, 1, 2, 3]));
    for id in 0..3 {
        cluster.purge(node(id), 99);
        cluster.restart(node(id));
        assert_eq!(members_of(&cluster, id), voters(&[0, 1, 2, 3]));
    }
    // A node that needs the snapshot gets the newer configuration after it.
    cluster.run(ms(10_000));
    cluster.replace(node(3));
    cluster.run(ms(20_000));
    assert_eq!(members_of(&cluster, 3), voters(&[0, 1, 2, 3]));
    work(&mut cluster);
}

/// Clients have filled the ring buffers. The entries of a change still fit.
///
/// covers: M1, P4
#[test]
fn a_full_log_takes_the_entries_of_a_change() {
    let ring = RingSize { units: 64, slots: 16 };
    let mut cluster = Cluster::with_leader(Settings { ring, ..places(&[0, 1, 2], &[3]) });
    cluster.run(ms(500));
    cluster.held_applications = cluster.settings.nodes();
    while cluster.propose(node(0), &[7; 24]).is_ok() {}
    cluster.run(ms(500));
    assert_eq!(cluster.propose(node(0), &[7; 24]), Err(Refused::Busy));
    change(&mut cluster, voters(&[0, 1, 3]));
    cluster.held_applications = NodeSet::EMPTY;
    cluster.settings.nodes().iter().for_each(|id| cluster.apply(id));
    work(&mut cluster);
}
