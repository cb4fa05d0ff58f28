//! Changes of members together with losses of power and replaced boards. The simulator found each
//! of these cases.

use quoring_core::{HardState, Members, NodeSet};
use quoring_tests::cluster::{CLUSTER, Cluster, Settings};
use quoring_tests::network::InFlight;
use quoring_tests::short::{leader, ms, node, set, status, vote_record};

use super::members::voters;

/// Returns a cluster with these voters and spares. The first voter leads.
fn cluster(voters: &[u8], spares: &[u8]) -> Cluster {
    let mut cluster = Cluster::with_leader(Settings { spares: set(spares), ..Settings::new(set(voters)) });
    cluster.run(ms(3000));
    cluster
}

/// Asks the leader for these members. No time passes.
fn ask(cluster: &mut Cluster, target: Members) {
    let leader = leader(cluster).expect("a leader");
    for _ in 0..2 {
        // The first request of a leader waits until the others have reported their features.
        let _ = cluster.with_raft(leader, |raft, now| raft.set_members(now, &target));
        cluster.settle(cluster.settings.nodes());
    }
}

/// Changes the members and waits until the change is complete.
fn change(cluster: &mut Cluster, target: Members) {
    for _ in 0..20 {
        if leader(cluster).is_some() {
            ask(cluster, target);
        }
        cluster.run(ms(3000));
        if leader(cluster).is_some_and(|leader| cluster.nodes[&leader].status().expect("it runs").members == target) {
            return;
        }
    }
    panic!("the members do not change to {target}");
}

/// Cuts or restores the link between two nodes in both directions.
fn cut(cluster: &mut Cluster, one: u8, other: u8, is_cut: bool) {
    cluster.network.set_cut(node(one), node(other), is_cut);
    cluster.network.set_cut(node(other), node(one), is_cut);
}

/// The leader sends the final configuration and loses power before it is durable. If only the
/// removed node had it, neither could be elected.
///
/// covers: M4
#[test]
fn a_removed_node_does_not_get_the_final_configuration_before_it_is_committed() {
    let mut cluster = cluster(&[0, 1], &[]);
    cluster.held_disks = set(&[0]);
    ask(&mut cluster, voters(&[0]));
    cluster.flush(node(0), usize::MAX);
    cluster.settle(set(&[0, 1]));
    let is_joint = |id| status(&cluster, id).members.is_joint();
    assert!(!is_joint(0) && is_joint(1), "only the leader has the final configuration");
    cluster.held_disks = NodeSet::EMPTY;
    cluster.restart(node(0));
    cluster.run(ms(20_000));
    assert!(leader(&cluster).is_some());
    change(&mut cluster, voters(&[0]));
}

/// A new voter has more entries than the only old one, which loses power. Both know of the joint
/// configuration, and neither knows whether it is committed.
///
/// covers: M3
#[test]
fn a_new_voter_can_lead_with_a_joint_configuration() {
    let mut cluster = cluster(&[0], &[1]);
    change(&mut cluster, voters(&[0]).with_learner(node(1)));
    cluster.held_disks = set(&[0]);
    ask(&mut cluster, voters(&[1]));
    assert!(!status(&cluster, 1).members.is_joint(), "the old voter has it first");
    cluster.network.set_cut(node(1), node(0), true);
    cluster.flush(node(0), usize::MAX);
    cluster.propose(node(0), b"x").expect("the node leads");
    cluster.settle(set(&[0, 1]));
    cluster.crash(node(0), 0, 0);
    cluster.held_disks = NodeSet::EMPTY;
    cluster.network.set_cut(node(1), node(0), false);
    cluster.start(node(0));
    cluster.run(ms(20_000));
    assert_eq!(leader(&cluster), Some(node(1)));
}

/// covers: M1, C12
#[test]
fn a_read_round_that_waits_for_an_outgoing_voter_ends_with_the_change() {
    let mut cluster = cluster(&[0, 1], &[]);
    cluster.held_disks = set(&[0]);
    ask(&mut cluster, voters(&[0]));
    cluster.read(node(0)).expect("the node leads");
    // The confirmation is lost.
    let request = cluster.of_kind("confirm-leadership");
    request.into_iter().for_each(|frame| drop(cluster.network.take(frame)));
    assert_eq!(cluster.clients.waiting(node(0)), 1);
    cluster.held_disks = NodeSet::EMPTY;
    cluster.flush(node(0), usize::MAX);
    cluster.network.set_cut(node(0), node(1), false);
    while let Some(frame) = cluster.network.frames.first() {
        let (number, is_read) = (frame.number, frame.kind(CLUSTER).contains("leadership"));
        let _ = if is_read { cluster.network.take(number).map(|_| ()) } else { cluster.deliver(number) };
    }
    assert_eq!(status(&cluster, 0).members, voters(&[0]));
    cluster.run(ms(1000));
    assert_eq!(cluster.clients.waiting(node(0)), 0);
}

/// covers: N2
#[test]
fn a_recovering_voter_does_not_wait_for_entries_that_only_a_learner_has() {
    let mut cluster = cluster(&[0, 1], &[2]);
    change(&mut cluster, voters(&[0, 1]).with_learner(node(2)));
    cluster.network.set_cut(node(0), node(1), true);
    cluster.propose(node(0), b"x").expect("the node leads");
    cluster.settle(set(&[0, 1, 2]));
    cluster.network.set_cut(node(0), node(1), false);
    cluster.replace(node(0));
    cluster.run(ms(30_000));
    assert_eq!(leader(&cluster), Some(node(1)));
    assert!(!status(&cluster, 0).is_recovering);
}

/// Entries that are not durable can be lost after the response to a recovering node.
///
/// covers: N2
#[test]
fn a_recovering_voter_does_not_wait_for_entries_that_were_never_durable() {
    let mut cluster = cluster(&[0, 1], &[]);
    cluster.held_disks = set(&[0]);
    cluster.crash(node(1), 0, 0);
    cluster.propose(node(0), b"x").expect("the node leads");
    cluster.replace(node(1));
    while !status(&cluster, 1).unanswered.is_empty() {
        cluster.time_out(node(1));
        ["recover", "recover-response"].into_iter().for_each(|kind| cluster.deliver_kind(kind));
        // The entry does not arrive.
        cluster.settle(NodeSet::EMPTY);
    }
    cluster.crash(node(0), 0, 0);
    cluster.held_disks = NodeSet::EMPTY;
    cluster.start(node(0));
    cluster.run(ms(30_000));
    assert!(leader(&cluster).is_some());
}

/// The medium of a removed node was set back to the time when the node was the only voter. A leader
/// has noticed it, and is now out of reach.
///
/// covers: N4
#[test]
fn a_former_only_voter_that_recovers_begins_no_second_cluster() {
    let mut cluster = cluster(&[0], &[1, 2]);
    let mut old = cluster.nodes[&node(0)].disk.clone();
    change(&mut cluster, voters(&[1, 2]));
    old.push(vote_record(9, 0, &HardState::BLANK));
    cluster.set_isolated(node(0), true);
    cluster.crash(node(0), 0, 0);
    cluster.node(node(0)).disk = old;
    cluster.start(node(0));
    cluster.run(ms(30_000));
    let status = cluster.nodes[&node(0)].status().expect("it runs");
    assert_eq!((status.members, status.is_recovering), (voters(&[0]), true));
}

/// The boards of all first voters are replaced after others took their place. One of them receives
/// the beginning of the log, which names them as voters.
///
/// covers: N4
#[test]
fn replaced_boards_with_the_beginning_of_the_log_begin_no_second_cluster() {
    let mut cluster = cluster(&[0, 1, 2], &[3]);
    (0..40).for_each(|_| _ = cluster.propose(node(0), &[7; 100]).expect("the node leads"));
    change(&mut cluster, voters(&[3]));
    (0..3).for_each(|id| cluster.replace(node(id)));
    cluster.run(ms(5000));
    ask(&mut cluster, voters(&[3]).with_learner(node(0)));
    let last = |cluster: &Cluster, id| cluster.nodes[&node(id)].status().expect("it runs").last;
    cluster.replace(node(0));
    while last(&cluster, 0) == last(&cluster, 1) {
        match cluster.network.frames.first().map(|frame| frame.number) {
            Some(frame) => _ = cluster.deliver(frame),
            None => [0, 3].into_iter().for_each(|id| _ = cluster.time_out(node(id))),
        }
    }
    assert!(last(&cluster, 0) < last(&cluster, 3));
    cluster.set_isolated(node(3), true);
    cluster.restart(node(0));
    cluster.run(ms(60_000));
    assert!((0..3).all(|id| cluster.nodes[&node(id)].status().expect("it runs").is_recovering));
}

/// A read request from before the loss arrives late. Its numbers must not be compared with the
/// random ones of the recovering learner.
///
/// covers: N2
#[test]
fn a_learner_recovers_although_its_leader_knows_an_earlier_read() {
    for seed in 0..16 {
        let settings = Settings { spares: set(&[1]), seed, ..Settings::new(set(&[0])) };
        let mut cluster = Cluster::with_leader(settings);
        change(&mut cluster, voters(&[0]).with_learner(node(1)));
        cluster.read(node(1)).expect("it has a leader");
        let request = cluster.of_kind("read-index").pop().expect("a request");
        let request = cluster.network.take(request).expect("it is in flight");
        cluster.replace(node(1));
        cluster.clear_history();
        while cluster.count_sent("recover") == 0 {
            cluster.time_out(node(1));
        }
        let question = cluster.of_kind("recover").pop().expect("a question");
        cluster.deliver(question).expect("it is in flight");
        // The response is lost.
        cluster.settle(NodeSet::EMPTY);
        cluster.deliver_bytes(node(0), &request.bytes);
        cluster.run(ms(20_000));
        assert!(!status(&cluster, 1).is_recovering, "seed {seed}");
    }
}

/// A learner becomes the only voter. Its board is replaced before it has the joint configuration,
/// and then the old voter loses power. The witness is a spare.
///
/// covers: M1, N2
#[test]
fn a_witness_that_does_not_vote_has_no_influence_on_recovery() {
    for witness in [None, Some(node(2))] {
        let settings = Settings { spares: set(&[1, 2]), witness, ..Settings::new(set(&[0])) };
        let mut cluster = Cluster::with_leader(settings);
        cluster.run(ms(3000));
        change(&mut cluster, voters(&[0]).with_learner(node(1)));
        cluster.held_disks = set(&[0]);
        ask(&mut cluster, voters(&[1]));
        cluster.replace(node(1));
        cluster.flush(node(0), usize::MAX);
        cluster.crash(node(0), 0, 0);
        cluster.held_disks = NodeSet::EMPTY;
        cluster.start(node(0));
        assert!(status(&cluster, 0).members.is_joint());
        cluster.run(ms(20_000));
        assert!(leader(&cluster).is_some(), "witness: {witness:?}");
    }
}

/// A single voter gets a second one and a witness, which has never voted. The board of the second
/// one is replaced before it has the joint configuration.
///
/// covers: M1, N2
#[test]
fn a_witness_votes_before_it_becomes_a_voter() {
    let witness = Some(node(2));
    let settings = Settings { spares: set(&[1, 2]), witness, ..Settings::new(set(&[0])) };
    let mut cluster = Cluster::with_leader(settings);
    cluster.witness = None;
    cluster.run(ms(3000));
    change(&mut cluster, voters(&[0]).with_learner(node(1)));
    cluster.restart_witness(1, true);
    cluster.held_disks = set(&[0]);
    ask(&mut cluster, voters(&[0, 1, 2]));
    cluster.replace(node(1));
    cluster.flush(node(0), usize::MAX);
    cluster.held_disks = NodeSet::EMPTY;
    change(&mut cluster, voters(&[0, 1, 2]));
}

/// Two of five voters have lost what they stored, one of them the witness. They would be a majority
/// of the new voters.
///
/// covers: M1, N2
#[test]
fn a_blank_witness_votes_before_the_others_are_removed() {
    let mut cluster = Cluster::with_leader(Settings { witness: Some(node(4)), ..Settings::new(set(&[0, 1, 2, 3, 4])) });
    cluster.run(ms(3000));
    let stays = leader(&cluster).expect("a leader");
    let [lost, removed] = [1, 2].map(|step| node((stays.get() + step) % 4));
    // The replaced node does not recover before the other one responds.
    cluster.network.set_cut(removed, lost, true);
    cluster.replace(lost);
    cluster.restart_witness(1, true);
    cluster.run(ms(1000));
    let target = Members::voters([stays, lost, node(4)].into_iter().collect());
    ask(&mut cluster, target);
    cluster.run(ms(1000));
    cluster.network.set_cut(removed, lost, false);
    change(&mut cluster, target);
}

/// The boards of all nodes are replaced one after the other, and one of them always has the log. A
/// node without a link to that one hears only of empty logs. If it took the cluster for a new one,
/// it would found a second one together with the next blank node.
///
/// covers: N2
#[test]
fn boards_that_are_replaced_one_after_the_other_do_not_found_a_new_cluster() {
    let mut cluster = cluster(&[0, 1, 2], &[]);
    change(&mut cluster, voters(&[1]).with_learner(node(0)).with_learner(node(2)));
    cluster.propose(node(1), b"x").expect("the node leads");
    cluster.run(ms(3000));
    // Nodes 0 and 2 are blank, and hear only each other.
    cut(&mut cluster, 1, 0, true);
    cut(&mut cluster, 1, 2, true);
    cluster.replace(node(0));
    cluster.replace(node(2));
    cluster.run(ms(3000));
    // Node 2 gets the log and becomes the only voter. Then node 1 is blank, too.
    cut(&mut cluster, 0, 2, true);
    cut(&mut cluster, 1, 2, false);
    cluster.run(ms(3000));
    change(&mut cluster, voters(&[2]));
    cut(&mut cluster, 1, 2, true);
    cluster.replace(node(1));
    cut(&mut cluster, 0, 1, false);
    cluster.run(ms(20_000));
    let is_recovering = |id| status(&cluster, id).is_recovering;
    assert_eq!([0, 1, 2].map(is_recovering), [true, true, false]);
    assert_eq!(leader(&cluster), Some(node(2)));
}

/// Node 2 makes node 1 the only voter, and is cut off before it learns that this is final. Node 1
/// adds node 0 as a voter, and then the board of node 1 is replaced. If the response of node 2 were
/// enough, nodes 1 and 2 would elect a leader without the entries of node 0.
///
/// covers: N2
#[test]
fn a_replaced_voter_that_could_change_the_members_alone_asks_all_nodes() {
    let mut cluster = cluster(&[2], &[0, 1]);
    change(&mut cluster, voters(&[2]).with_learner(node(0)).with_learner(node(1)));
    let members = |cluster: &Cluster, id| cluster.nodes[&node(id)].status().expect("it runs").members;
    // Node 1 has appended the final configuration, but it is not durable yet.
    cluster.held_disks = set(&[1]);
    ask(&mut cluster, voters(&[1]).with_learner(node(0)));
    while leader(&cluster) != Some(node(1)) || members(&cluster, 1).is_joint() {
        cluster.flush(node(1), usize::MAX);
        cluster.run(ms(1));
    }
    cluster.set_isolated(node(2), true);
    cluster.held_disks = NodeSet::EMPTY;
    cluster.flush(node(1), usize::MAX);
    change(&mut cluster, voters(&[0, 1]));
    assert!(members(&cluster, 2).is_joint());
    cluster.propose(node(1), b"x").expect("the node leads");
    cluster.run(ms(3000));
    let last = cluster.nodes[&node(0)].status().expect("it runs").last;
    // Now nodes 1 and 2 hear each other, but not node 0.
    cluster.set_isolated(node(2), false);
    cluster.set_isolated(node(0), true);
    cluster.replace(node(1));
    cluster.run(ms(20_000));
    assert!(cluster.nodes.values().all(|node| !node.is_leader()));
    cluster.set_isolated(node(0), false);
    cluster.run(ms(20_000));
    assert!(leader(&cluster).is_some());
    assert!(cluster.nodes[&node(1)].status().expect("it runs").committed >= last);
}

/// Node 0 replaces node 1 by node 3 and loses its links before the others know it. Node 1 can still
/// win with the joint configuration, and has the vote of node 2, whose board is replaced. If the
/// responses of nodes 0 and 3 were enough, node 2 would vote a second time in the same term.
///
/// covers: N2
#[test]
fn a_replaced_voter_asks_the_outgoing_voters_until_the_change_is_complete() {
    let mut cluster = cluster(&[0, 1, 2], &[3]);
    change(&mut cluster, voters(&[0, 1, 2]).with_learner(node(3)));
    assert_eq!(leader(&cluster), Some(node(0)));
    cluster.held_disks = set(&[1, 2, 3]);
    ask(&mut cluster, voters(&[0, 2, 3]));
    // Only node 0 gets the final configuration.
    [1, 2, 3].into_iter().for_each(|other| cluster.network.set_cut(node(0), node(other), true));
    cluster.flush(node(1), usize::MAX);
    cluster.flush(node(2), usize::MAX);
    cluster.settle(set(&[0, 1, 2, 3]));
    assert_eq!([0, 1, 2].map(|id| status(&cluster, id).members.is_joint()), [false, true, true]);
    cluster.set_isolated(node(0), true);
    // Node 2 votes for node 1 in term 2. The request to node 3 is late.
    cluster.held_disks = set(&[1]);
    cluster.now = cluster.now + ms(5000);
    cluster.time_out(node(1));
    cluster.settle(set(&[1, 2, 3]));
    cluster.held_disks = NodeSet::EMPTY;
    cluster.flush(node(1), usize::MAX);
    let request = |frame: &&InFlight| frame.to == node(3) && frame.kind(CLUSTER) == "request-vote";
    let late = cluster.network.frames.iter().find(request).expect("a request").bytes.clone();
    cluster.settle(set(&[1, 2]));
    assert_eq!([1, 2, 3].map(|id| status(&cluster, id).term.0), [2, 2, 1]);
    // The board of node 2 is replaced. It hears nodes 0 and 3, which do not know of term 2.
    cut(&mut cluster, 1, 2, true);
    cluster.replace(node(2));
    cut(&mut cluster, 0, 2, false);
    for _ in 0..100 {
        cluster.time_out(node(2));
        cluster.settle(set(&[0, 2, 3]));
    }
    assert!(status(&cluster, 2).is_recovering);
    // Now the late request arrives, and node 1 leads term 2.
    cut(&mut cluster, 2, 3, true);
    cluster.deliver_bytes(node(3), &late);
    cluster.settle(set(&[1, 3]));
    assert!(cluster.nodes[&node(1)].is_leader());
    for id in 0..4 {
        cluster.set_isolated(node(id), false);
    }
    cluster.run(ms(20_000));
    assert!(leader(&cluster).is_some() && !status(&cluster, 2).is_recovering);
}

/// After a restart, a voter does not know whether the last change is complete. A replaced voter
/// must not wait for a node that was removed because it is dead.
///
/// covers: N2
#[test]
fn a_replaced_voter_does_not_wait_for_a_removed_one_after_a_restart() {
    let mut cluster = cluster(&[0, 1, 2], &[]);
    cluster.crash(node(2), 0, 0);
    change(&mut cluster, voters(&[0, 1]));
    cluster.restart(node(0));
    cluster.replace(node(1));
    cluster.run(ms(20_000));
    assert!(leader(&cluster).is_some() && !status(&cluster, 1).is_recovering);
}
