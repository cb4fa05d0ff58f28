//! A node loses its log while frames from before the loss are still under way.

use quoring_core::wire::Message;
use quoring_core::{Event, Members, NodeSet, Planted, Refused};
use quoring_tests::cluster::{CLUSTER, Cluster, Settings};
use quoring_tests::disk::Disk;
use quoring_tests::network::InFlight;
use quoring_tests::short::{ms, node};

const VOTERS: NodeSet = NodeSet::first(3);

/// Node 1 asks node 2 for its vote in term 2, and loses its log with entry 2. It recovers, and is a
/// candidate of term 2 again. Entry 2 is committed, and then node 2 receives the first request.
fn vote_for_a_lost_log(planted: Option<Planted>) {
    let mut cluster = Cluster::with_leader(Settings { planted, ..Settings::new(VOTERS) });
    let last = |cluster: &Cluster| cluster.nodes[&node(1)].status().expect("the node runs").last;
    cluster.held_disks.insert(node(0));
    cluster.network.set_cut(node(1), node(0), true);
    let entry = cluster.propose(node(0), b"x").expect("the node leads");
    cluster.settle(VOTERS.without(node(2)));
    let first_request = campaign(&mut cluster);
    assert_eq!(last(&cluster), entry.index);

    cluster.crash(node(1), 0, 0);
    cluster.node(node(1)).disk = Disk::default();
    cluster.network.set_cut(node(1), node(0), false);
    cluster.start(node(1));
    cluster.run_with_losses(ms(3000), |frame| frame.summary(CLUSTER).contains(" 1-2 after"));
    assert!(cluster.events.contains(&(node(1), Event::Recovered)));
    campaign(&mut cluster);
    assert_eq!(last(&cluster), entry.index.previous());

    cluster.held_disks = NodeSet::EMPTY;
    cluster.flush(node(0), usize::MAX);
    cluster.run_with_losses(ms(200), |frame| [frame.from, frame.to].contains(&node(1)));
    assert_eq!(cluster.oracle.committed(), entry.index);
    cluster.with_raft(node(2), |raft, now| raft.suspect_leader(now));
    cluster.network.frames.clear();
    cluster.deliver_bytes(node(2), &first_request);
    assert_eq!(cluster.of_kind("vote-granted").len(), 1);
    cluster.settle(VOTERS);
    assert!(!cluster.nodes[&node(1)].is_leader());
    cluster.run(ms(5000));
    assert!(cluster.nodes.values().all(|node| node.status().is_some_and(|status| status.applied > entry.index)));
}

/// Makes node 1 a candidate with the pre-vote of node 2. Its requests do not arrive. Returns the
/// one to node 2.
fn campaign(cluster: &mut Cluster) -> Vec<u8> {
    for id in [2, 1].map(node) {
        cluster.network.frames.clear();
        cluster.with_raft(id, |raft, now| raft.suspect_leader(now));
    }
    ["request-pre-vote", "pre-vote-granted"].into_iter().for_each(|kind| cluster.deliver_kind(kind));
    let frames = std::mem::take(&mut cluster.network.frames);
    let request = frames.into_iter().find(|frame| frame.kind(CLUSTER) == "request-vote" && frame.to == node(2));
    request.expect("node 1 is a candidate").bytes
}

/// covers: N2, L4
#[test]
fn a_vote_for_a_lost_log_does_not_count() {
    vote_for_a_lost_log(None);
}

/// covers: N2, L4
#[test]
#[should_panic(expected = "leader completeness")]
fn a_leader_that_counts_a_vote_for_a_lost_log_is_found() {
    vote_for_a_lost_log(Some(Planted::CountForgottenVote));
}

/// Two nodes with the id 1 and equal logs are candidates of one term. The other one asks first.
///
/// covers: N5
#[test]
fn two_nodes_with_one_id_do_not_share_a_vote() {
    for has_twin in [false, true] {
        let mut cluster = Cluster::with_leader(Settings::new(VOTERS));
        let request = campaign(&mut cluster);
        let mut first = request.clone();
        if has_twin {
            first[5] ^= 0x80; // the instance number
            let checksum = quoring_ring::DEFAULT_CRC32C(0, &first[4..]);
            first[..4].copy_from_slice(&checksum.to_le_bytes());
        }
        cluster.deliver_bytes(node(2), &first);
        cluster.deliver_bytes(node(2), &request);
        assert_eq!(cluster.of_kind("vote-granted").len(), 2);
        cluster.settle(VOTERS.without(node(0)));
        assert_eq!(cluster.nodes[&node(1)].is_leader(), !has_twin);
    }
}

/// The board of node 2 is replaced twice. In between, it commits an entry that node 1 lacks. Then
/// the leader is cut off, and the second new board receives the responses to the first one.
fn responses_for_an_earlier_board(planted: Option<Planted>) {
    let mut cluster = Cluster::with_leader(Settings { planted, ..Settings::new(VOTERS) });
    let replace = |cluster: &mut Cluster| {
        cluster.replace(node(2));
        cluster.run(ms(3000));
    };
    replace(&mut cluster);
    let is_response = |frame: &&InFlight| {
        frame.decode(CLUSTER).is_some_and(|frame| matches!(frame.message, Message::RecoverResponse(_)))
    };
    let responses: Vec<_> = cluster.sent.iter().filter(is_response).map(|frame| frame.bytes.clone()).collect();
    cluster.set_isolated(node(1), true);
    let entry = cluster.propose(node(0), b"x").expect("the node leads");
    cluster.run(ms(200));
    assert_eq!(cluster.oracle.committed(), entry.index);

    cluster.set_isolated(node(1), false);
    cluster.set_isolated(node(0), true);
    replace(&mut cluster);
    responses.iter().for_each(|frame| cluster.deliver_bytes(node(2), frame));
    cluster.run(ms(10_000));
    cluster.set_isolated(node(0), false);
    cluster.run(ms(20_000));
    assert!(cluster.nodes.values().all(|node| node.status().is_some_and(|status| status.applied > entry.index)));
}

/// covers: N2, L4
#[test]
fn responses_for_an_earlier_board_do_not_count() {
    responses_for_an_earlier_board(None);
}

/// covers: N2, L4
#[test]
#[should_panic(expected = "leader completeness")]
fn a_board_that_counts_responses_for_an_earlier_one_is_found() {
    responses_for_an_earlier_board(Some(Planted::RecoverByOldResponses));
}

/// Both boards of a pair are replaced by blank ones. One of these has heard of the log of the other
/// old board, so they found no new cluster beside it. Then that board comes back.
fn replace_both_boards(planted: Option<Planted>) {
    let mut cluster = Cluster::with_leader(Settings { planted, ..Settings::new(NodeSet::first(2)) });
    let entry = cluster.propose(node(0), b"x").expect("the node leads");
    cluster.run(ms(1000));
    cluster.replace(node(1));
    cluster.run_with_losses(ms(3000), |frame| frame.kind(CLUSTER) == "append");

    cluster.crash(node(0), 0, 0);
    let log = std::mem::take(&mut cluster.node(node(0)).disk);
    cluster.start(node(0));
    cluster.run(ms(5000));

    cluster.crash(node(0), 0, 0);
    cluster.node(node(0)).disk = log;
    cluster.start(node(0));
    cluster.run(ms(5000));
    assert!(cluster.nodes.values().all(|node| node.status().is_some_and(|status| status.applied >= entry.index)));
}

/// covers: N2
#[test]
fn no_new_cluster_is_founded_beside_a_log() {
    replace_both_boards(None);
}

/// covers: N2
#[test]
#[should_panic(expected = "entry 2 is committed, but nodes 1 lack it")]
fn a_new_cluster_beside_a_log_is_found() {
    replace_both_boards(Some(Planted::FoundBesideLog));
}

/// Node 0 of a pair leads terms 2 and 3. It loses its first entry of each in a power cut, and the
/// appends to node 1 are delayed. Then the board of node 1 is replaced twice, and each blank one
/// gets one of these appends. If the first one takes the entry of term 2, it leads term 4 and
/// commits this entry. If the second one takes the entry of term 3, its log seems to be newer than
/// that of node 0, which ends with the committed entry.
fn late_entries_for_blank_nodes(planted: Option<Planted>) {
    const PAIR: NodeSet = NodeSet::first(2);
    let mut cluster = Cluster::new(Settings { planted, ..Settings::new(PAIR) });
    for id in PAIR.iter() {
        cluster.node(id).disk = Disk::default();
        cluster.start(id);
    }
    cluster.run(ms(5000));
    // These frames arrive again. A blank node needs the bootstrap id, which is in the first one,
    // before it accepts appends.
    let repeated = ["0>1 term 0: recover from a voter", "0>1 term 1: append 1-1"].map(|start| {
        let frame = cluster.sent.iter().find(|frame| frame.summary(CLUSTER).starts_with(start));
        frame.expect("node 0 has sent it").bytes.clone()
    });
    cluster.restart(node(0));
    let late = [(); 2].map(|()| lose_first_entry(&mut cluster));
    for entry in &late {
        cluster.replace(node(1));
        repeated.iter().chain([entry]).for_each(|frame| cluster.deliver_bytes(node(1), frame));
        // Node 0 does not get the first entry of term 4.
        cluster.run_with_losses(ms(5000), |frame| frame.summary(CLUSTER).contains("append 4-3"));
    }
    cluster.run(ms(5000));
    let committed = cluster.oracle.committed();
    assert!(committed.0 > 1);
    assert!(cluster.nodes.values().all(|node| node.status().is_some_and(|status| status.applied == committed)));
}

/// Elects node 0 of a pair, and cuts its power before its first entry of the term is durable.
/// Returns the append with this entry, which does not arrive.
fn lose_first_entry(cluster: &mut Cluster) -> Vec<u8> {
    cluster.held_disks.insert(node(0));
    cluster.elect(node(0), cluster.settings.voters).expect("a deadline");
    // The vote becomes durable.
    cluster.flush(node(0), 1);
    ["request-vote", "vote-granted"].into_iter().for_each(|kind| cluster.deliver_kind(kind));
    let frames = std::mem::take(&mut cluster.network.frames);
    cluster.crash(node(0), 0, 0);
    cluster.held_disks = NodeSet::EMPTY;
    cluster.start(node(0));
    frames.into_iter().find(|frame| frame.kind(CLUSTER) == "append").expect("node 0 leads").bytes
}

/// covers: N2, L4
#[test]
fn a_blank_node_of_a_pair_takes_no_late_entries() {
    late_entries_for_blank_nodes(None);
}

/// covers: N2, L4
#[test]
#[should_panic(expected = "entry 2 is committed, but nodes 1 lack it")]
fn a_blank_node_of_a_pair_that_takes_late_entries_is_found() {
    late_entries_for_blank_nodes(Some(Planted::TakeEntriesEarly));
}

/// A cluster grows from node 0 to three nodes. Node 0 loses power before it has written a command
/// that both new nodes have. Then the board of node 1 is replaced, and node 2 answers it before its
/// links fail.
fn lose_power_while_growing(planted: Option<Planted>) {
    let (first, nodes) = (node(0), NodeSet::first(3));
    let spares = nodes.without(first);
    let mut cluster = Cluster::with_leader(Settings { spares, planted, ..Settings::new(NodeSet::first(1)) });
    cluster.run(ms(1000));
    cluster.held_disks.insert(first);
    let is_joint = |cluster: &Cluster| cluster.nodes[&first].status().is_some_and(|status| status.members.is_joint());
    while !is_joint(&cluster) {
        cluster.flush(first, usize::MAX);
        let _ = cluster.with_raft(first, |raft, now| raft.set_members(now, &Members::voters(nodes)));
        cluster.run(ms(10));
    }
    let entry = cluster.propose(first, b"x").expect("the node leads");
    cluster.flush(first, 1);
    // The final configuration would be the next entry. It is lost.
    let is_final = |frame: &InFlight| {
        let message = frame.decode(CLUSTER).map(|frame| frame.message);
        matches!(message, Some(Message::Append(append)) if append.prev >= entry.index && append.bytes > 0)
    };
    cluster.run_with_losses(ms(10), is_final);

    cluster.held_disks.remove(first);
    cluster.crash(first, 0, 0);
    cluster.crash(node(1), 0, 0);
    cluster.node(node(1)).disk = Disk::default();
    cluster.start(first);
    cluster.start(node(1));
    let is_recovering = |frame: &InFlight| !frame.kind(CLUSTER).starts_with("recover");
    cluster.run_with_losses(ms(3000), is_recovering);
    cluster.set_isolated(node(2), true);
    cluster.run(ms(10_000));
    cluster.set_isolated(node(2), false);
    cluster.run(ms(10_000));
}

/// covers: M1, N2
#[test]
fn a_change_of_voters_ends_when_all_entries_are_committed() {
    lose_power_while_growing(None);
}

/// covers: M1, N2
#[test]
#[should_panic(expected = "leader completeness")]
fn a_change_that_ends_too_early_is_found() {
    lose_power_while_growing(Some(Planted::EndChangeEarly));
}

/// Bug: a node told of its recovery before the record of it was durable. If the next board was
/// replaced then, two nodes were recovering after a power cut.
///
/// covers: N2
#[test]
fn a_node_has_recovered_when_the_record_of_it_is_durable() {
    let mut cluster = Cluster::with_leader(Settings::new(VOTERS));
    cluster.crash(node(1), 0, 0);
    cluster.node(node(1)).disk = Disk::default();
    cluster.held_disks.insert(node(1));
    cluster.start(node(1));
    assert_eq!(cluster.read(node(1)), Err(Refused::Recovering));
    let has_recovered = (0..100).any(|_| {
        cluster.run(ms(100));
        let waits = cluster.with_raft(node(1), |raft, now| raft.waits_for(now)).flatten().is_some();
        let replaced = &cluster.nodes[&node(1)];
        let is_durable = replaced.disk.hard_state().is_voter;
        let is_recovering = replaced.status().expect("the node runs").is_recovering;
        assert_eq!([!is_recovering, !waits, cluster.events.contains(&(node(1), Event::Recovered))], [is_durable; 3]);
        cluster.flush(node(1), 1);
        is_durable
    });
    assert!(has_recovered);
}
