//! Two nodes with logs and a witness: the loss of any one of the three.

use std::cell::RefCell;

use quoring_core::{Event, Members, MembersError, NodeId, NodeSet, Raft, Refused, Wait, Witness};
use quoring_tests::cluster::{CLUSTER, Cluster, Settings};
use quoring_tests::disk::Disk;
use quoring_tests::short::{leader, ms, node};

/// The id of the witness. Nodes 0 and 1 have logs.
const WITNESS: u8 = 2;

const PAIR: Settings = Settings { witness: NodeId::new(WITNESS), ..Settings::new(NodeSet::first(3)) };

/// Returns a running cluster of two nodes and a witness that a leader has adopted.
fn pair() -> Cluster {
    let mut cluster = Cluster::started(PAIR);
    cluster.run(ms(10_000));
    assert!(has_voted(&cluster), "{}", cluster.lines.join("\n"));
    cluster
}

/// Returns whether the witness is not blank.
fn has_voted(cluster: &Cluster) -> bool {
    cluster.witness.as_ref().and_then(Witness::vote).is_some()
}

/// Returns the node with a log that does not lead.
fn follower(cluster: &Cluster) -> NodeId {
    let leader = leader(cluster).expect("a leader");
    node(1 - leader.get())
}

/// Commits a command on all running nodes.
fn work(cluster: &mut Cluster) {
    let leader = leader(cluster).unwrap_or_else(|| panic!("no leader:\n{}", cluster.lines.join("\n")));
    let entry = cluster.propose(leader, b"x").expect("the node leads");
    cluster.run(ms(500));
    for node in cluster.nodes.values() {
        let applied = node.status().map(|status| status.applied);
        assert!(applied.is_none_or(|applied| applied >= entry.index), "node {} has applied {applied:?}", node.id);
    }
}

/// covers: M1
#[test]
fn a_pair_survives_the_loss_of_any_one_node() {
    let mut cluster = pair();
    for round in 0..30 {
        cluster.clear_history();
        work(&mut cluster);
        let down = match round % 3 {
            0 => leader(&cluster),
            1 => Some(follower(&cluster)),
            _ => None,
        };
        match down {
            Some(down) => cluster.crash(down, 0, 0),
            None => cluster.set_isolated(node(WITNESS), true),
        }
        cluster.run(ms(4_000));
        work(&mut cluster);
        match down {
            Some(down) => cluster.start(down),
            None => cluster.set_isolated(node(WITNESS), false),
        }
        cluster.run(ms(4_000));
        work(&mut cluster);
        let relies = cluster.events.iter().filter(|(_, event)| matches!(event, Event::ReliesOnWitness { .. })).count();
        assert_eq!(relies, usize::from(down.is_some()), "{}", cluster.lines.join("\n"));
    }
}

/// A read and a write that begin with the failure wait for little more than half an election
/// timeout.
///
/// covers: M1, C3
#[test]
fn a_leader_goes_on_soon_after_the_other_node_fails() {
    let mut cluster = pair();
    let (leader, other) = (leader(&cluster).expect("a leader"), follower(&cluster));
    cluster.crash(other, 0, 0);
    let entry = cluster.propose(leader, b"x").expect("the node leads");
    let read = cluster.read(leader).expect("the node leads");
    cluster.run(ms(800));
    assert!(cluster.nodes[&leader].status().is_some_and(|status| status.applied >= entry.index));
    assert!(
        cluster.lines.iter().any(|line| line.contains(&format!("completes read r{read} "))),
        "{}",
        cluster.lines.join("\n")
    );
}

/// The leader commits an entry with the vote of the witness and fails. The other node returns
/// without that entry.
///
/// covers: M1, L4
#[test]
fn a_node_without_the_newest_entries_cannot_lead() {
    let mut cluster = pair();
    let (newest, stale) = (leader(&cluster).expect("a leader"), follower(&cluster));
    cluster.crash(stale, 0, 0);
    cluster.run(ms(2_000));
    work(&mut cluster);
    cluster.crash(newest, 0, 0);
    cluster.start(stale);
    cluster.run(ms(20_000));
    assert_eq!(leader(&cluster), None);
    cluster.start(newest);
    cluster.run(ms(10_000));
    work(&mut cluster);
}

/// The leader fails before it receives the vote. The other node has all entries, but the witness
/// cannot know that. Only the return of the leader with its log helps.
///
/// covers: M1
#[test]
fn a_witness_that_voted_in_vain_keeps_the_other_node_from_leading() {
    let mut cluster = pair();
    let (first, other) = (leader(&cluster).expect("a leader"), follower(&cluster));
    cluster.clear_history();
    let is_vote = |text: String| text.contains("vote-granted") || text.contains(&format!("voted for {first}"));
    cluster.run_with_losses(ms(800), |frame| frame.to == other || is_vote(frame.summary(CLUSTER)));
    assert!(!cluster.events.iter().any(|(_, event)| matches!(event, Event::ReliesOnWitness { .. })));
    assert_eq!(cluster.nodes[&first].disk.log().last(), cluster.nodes[&other].disk.log().last());
    cluster.crash(first, 0, 0);
    cluster.run(ms(10_000));
    assert_eq!(leader(&cluster), None);
    let (witness, disk) = (cluster.witness.clone(), std::mem::take(&mut cluster.node(first).disk));
    cluster.restart_witness(2, true);
    cluster.run(ms(10_000));
    assert_eq!(leader(&cluster), None);
    cluster.witness = witness;
    cluster.start(first);
    cluster.run(ms(10_000));
    assert_eq!(leader(&cluster), None);
    cluster.crash(first, 0, 0);
    cluster.node(first).disk = disk;
    cluster.start(first);
    cluster.run(ms(10_000));
    work(&mut cluster);
}

/// covers: M1, N2
#[test]
fn a_replaced_witness_votes_after_both_nodes_have_confirmed_a_leader() {
    let mut cluster = pair();
    let other = follower(&cluster);
    cluster.crash(other, 0, 0);
    cluster.restart_witness(2, true);
    cluster.run(ms(10_000));
    assert!(!has_voted(&cluster) && leader(&cluster).is_none());
    cluster.start(other);
    cluster.run(ms(10_000));
    assert!(has_voted(&cluster));
    let leader = leader(&cluster).expect("a leader");
    cluster.crash(leader, 0, 0);
    cluster.run(ms(5_000));
    work(&mut cluster);
}

/// The node that was away may be replaced. The one that has the newest entries may not: its entries
/// exist nowhere else, and the cluster stops instead of losing them silently.
///
/// covers: M1, N2
#[test]
fn a_node_that_was_away_can_be_replaced() {
    for replaces_newest in [false, true] {
        let mut cluster = pair();
        let (newest, stale) = (leader(&cluster).expect("a leader"), follower(&cluster));
        cluster.crash(stale, 0, 0);
        cluster.run(ms(2_000));
        work(&mut cluster);
        let replaced = if replaces_newest { newest } else { stale };
        cluster.crash(newest, 0, 0);
        cluster.node(replaced).disk = Disk::default();
        cluster.start(newest);
        cluster.start(stale);
        cluster.run(ms(20_000));
        assert_eq!(leader(&cluster).is_none(), replaces_newest);
        if !replaces_newest {
            work(&mut cluster);
        }
    }
}

/// covers: M1, M5
#[test]
fn a_single_node_gets_another_one_and_a_witness_and_loses_them_again() {
    let mut cluster = Cluster::started(Settings { spares: NodeSet::from_bits(0b110), ..single() });
    cluster.run(ms(10_000));
    let alone_with_witness = Members::voters(NodeSet::from_bits(0b101));
    assert_eq!(change(&mut cluster, alone_with_witness), Err(MembersError::NoVoters));
    for voters in [0b111, 0b011, 0b111, 0b001] {
        let target = Members::voters(NodeSet::from_bits(voters));
        assert_eq!(change(&mut cluster, target), Ok(()), "{target}");
        assert_eq!(cluster.oracle.members(), target, "{}", cluster.lines.join("\n"));
        if voters == 0b111 {
            let other = follower(&cluster);
            cluster.crash(other, 0, 0);
            cluster.run(ms(5_000));
            work(&mut cluster);
            cluster.start(other);
            cluster.run(ms(5_000));
        }
    }
}

/// Asks the leader for these members, and gives it time for the change.
fn change(cluster: &mut Cluster, target: Members) -> Result<(), MembersError> {
    let leader = leader(cluster).expect("a leader");
    let ask = |raft: &mut Raft<'_>, now| raft.set_members(now, &target);
    let mut result = cluster.with_raft(leader, ask).expect("the node runs");
    if result == Err(MembersError::Refused(Refused::Busy)) {
        // A new leader first asks the others for their features.
        cluster.run(ms(500));
        result = cluster.with_raft(leader, ask).expect("the node runs");
    }
    cluster.run(ms(10_000));
    result
}

const fn single() -> Settings {
    Settings { voters: NodeSet::first(1), ..PAIR }
}

/// The vote of the witness acknowledges what the leader has stored, so it counts together with the
/// leader only.
///
/// Bug: the acknowledgement of the other node and the vote committed an entry that the leader had
/// not stored yet. After a power cut, the witness voted for the leader without the entry.
///
/// covers: M1, L4
#[test]
fn the_witness_does_not_acknowledge_what_the_leader_has_not_stored() {
    let mut cluster = pair();
    let (leader, follower) = (leader(&cluster).expect("a leader"), follower(&cluster));
    cluster.clear_history();
    cluster.set_isolated(follower, true);
    cluster.run(ms(700));
    assert!(cluster.events.iter().any(|(_, event)| matches!(event, Event::ReliesOnWitness { .. })));
    cluster.set_isolated(follower, false);
    cluster.held_disks.insert(leader);
    let entry = cluster.propose(leader, b"x").expect("the node leads");
    cluster.time_out(leader);
    cluster.settle(cluster.settings.nodes());
    let status = |id| cluster.nodes[&id].status().expect("a running node");
    assert_eq!((status(follower).durable, status(leader).durable), (entry.index, entry.index.previous()));
    assert_eq!(status(leader).committed, entry.index.previous());
}

/// The other node recovers and waits for the witness, to which its link is cut.
///
/// Bug: it refused its vote, and this counted as a response. So the candidate did not ask the
/// witness.
///
/// covers: M1, N2
#[test]
fn the_witness_votes_if_the_other_node_recovers() {
    let mut cluster = pair();
    let (leader, replaced) = (leader(&cluster).expect("a leader"), follower(&cluster));
    cluster.crash(leader, 0, 0);
    cluster.crash(replaced, 0, 0);
    cluster.node(replaced).disk = Disk::default();
    cluster.network.set_cut(replaced, node(WITNESS), true);
    cluster.start(replaced);
    cluster.run(ms(2_000));
    cluster.start(leader);
    cluster.run(ms(10_000));
    work(&mut cluster);
    assert!(cluster.nodes[&replaced].status().is_some_and(|status| status.is_recovering));
}

/// The witness may have voted again since it responded to an earlier start of the node.
///
/// covers: N2
#[test]
fn an_earlier_response_of_the_witness_does_not_count() {
    let mut cluster = pair();
    let (replaced, responses) = (follower(&cluster), RefCell::new(Vec::new()));
    cluster.crash(replaced, 0, 0);
    cluster.node(replaced).disk = Disk::default();
    let mut earlier = Vec::new();
    for _ in 0..2 {
        cluster.restart(replaced);
        earlier = responses.take();
        cluster.run_with_losses(ms(3000), |frame| {
            let is_response = (frame.from, frame.to) == (node(WITNESS), replaced);
            responses.borrow_mut().extend(is_response.then(|| frame.bytes.clone()));
            is_response
        });
    }
    for (frames, is_missing) in [(earlier, true), (responses.take(), false)] {
        cluster.clear_history();
        cluster.deliver_bytes(replaced, frames.last().expect("a response"));
        assert_eq!(cluster.events.is_empty(), is_missing, "{:?}", cluster.events);
    }
}

/// The other node is back, but the request to take over does not arrive.
///
/// covers: M1
#[test]
fn a_leader_tolerates_no_failure_while_it_has_the_vote_of_the_witness() {
    let mut cluster = pair();
    let (first, other) = (leader(&cluster).expect("a leader"), follower(&cluster));
    cluster.run_with_losses(ms(700), |frame| frame.to == other);
    cluster.run_with_losses(ms(300), |frame| frame.kind(CLUSTER) == "timeout-now");
    let state = |raft: &mut Raft<'_>, now| (raft.waits_for(now), raft.tolerates_failure(now));
    assert_eq!(cluster.with_raft(first, state), Some((Some(Wait::Witness { witness: node(WITNESS) }), false)));
    cluster.run(ms(3000));
    assert_eq!(cluster.with_raft(other, state), Some((None, true)));
}

/// The store of the other node hangs, while its network works.
///
/// Bug: the leader asked the witness only if the other node was silent. It committed nothing for
/// eight election timeouts.
///
/// covers: M1
#[test]
fn the_witness_replaces_a_node_whose_store_hangs() {
    let mut cluster = pair();
    let (first, other) = (leader(&cluster).expect("a leader"), follower(&cluster));
    cluster.held_disks.insert(other);
    for _ in 0..10 {
        // No transfer to the other node is tried, which would refuse commands for a while.
        let entry = cluster.propose(first, b"x").expect("the node leads");
        cluster.run(ms(800));
        assert!(cluster.nodes[&first].status().is_some_and(|status| status.committed == entry.index));
    }
    cluster.held_disks.remove(other);
    cluster.run(ms(2_000));
    assert_eq!(leader(&cluster), Some(other));
    work(&mut cluster);
}

/// The leader hears nobody, but its frames arrive.
///
/// Bug: it asked the witness, which then voted for no other node.
///
/// covers: M1
#[test]
fn a_leader_whose_receiver_fails_does_not_stop_the_cluster() {
    let mut cluster = pair();
    let (deaf, other) = (leader(&cluster).expect("a leader"), follower(&cluster));
    for peer in [other, node(WITNESS)] {
        cluster.network.set_cut(peer, deaf, true);
    }
    cluster.run(ms(5_000));
    assert_eq!(leader(&cluster), Some(other));
    let entry = cluster.propose(other, b"x").expect("the node leads");
    cluster.run(ms(1_000));
    assert!(cluster.nodes[&other].status().is_some_and(|status| status.committed == entry.index));
}
