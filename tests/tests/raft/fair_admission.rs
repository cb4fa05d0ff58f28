//! Fair admission. When the log of the leader is full, the leader reserves space for commands that
//! other nodes forward, one waiting batch at a time and not for long.

use quoring_core::{Duration, NodeSet, Refused, RequestId};
use quoring_ring::record_size;
use quoring_tests::cluster::{Cluster, Settings};
use quoring_tests::memory::RingSize;
use quoring_tests::short::{node, settle};

/// The number of entries that local clients may have in the log before they are applied: three
/// quarters of the slots. Empty commands use few bytes, so the slots are the limit.
const LIMIT: u32 = 12;

/// The commands of a batch; some batches have fewer.
const COMMANDS: [&[u8]; 5] = [b""; 5];

/// Returns a cluster in which node 0 leads, all other nodes have an open forwarder, and
/// applications apply entries only when the test says so.
fn forwarding_cluster(nodes: u32) -> Cluster {
    let voters = NodeSet::first(nodes);
    let mut cluster =
        Cluster::with_leader(Settings { ring: RingSize { units: 64, slots: 16 }, ..Settings::new(voters) });
    for peer in voters.without(node(0)).iter() {
        cluster.open_forwarder(peer).expect("there is a leader");
    }
    settle(&mut cluster);
    cluster.held_applications = voters;
    cluster
}

/// Proposes commands at the leader until the log is full. Returns how many.
fn fill(cluster: &mut Cluster, command: &[u8]) -> u32 {
    (0..).find(|_| cluster.propose(node(0), command) == Err(Refused::Busy)).expect("the log is full in the end")
}

/// Lets all applications apply everything. The local clients of the leader then fill the log first.
/// Returns the number of entries that they appended.
fn apply_and_fill(cluster: &mut Cluster, command: &[u8]) -> u32 {
    cluster.settings.voters.iter().for_each(|id| cluster.apply(id));
    let own = fill(cluster, command);
    settle(cluster);
    own + fill(cluster, command)
}

/// Returns how many forwarded commands of a node are in the leader's log.
fn accepted(cluster: &mut Cluster, id: u8) -> u32 {
    cluster.with_raft(node(id), |raft, _| raft.forwarder().accepted).expect("the node runs")
}

fn client_changes(cluster: &Cluster) -> u32 {
    cluster.nodes[&node(0)].running.as_ref().expect("the node runs").client_changes
}

fn unapplied(cluster: &Cluster) -> u32 {
    let status = cluster.nodes[&node(0)].status().expect("the node runs");
    (status.last.0 - status.applied.0) as u32
}

/// Catches: a forwarded batch is notified that there is space, finds the log full again, and waits
/// forever.
/// covers: P10, C4
#[test]
fn a_forwarded_batch_gets_the_next_free_space() {
    let mut cluster = forwarding_cluster(3);
    assert_eq!(fill(&mut cluster, b""), LIMIT);
    for batch in 1..20 {
        cluster.forward(node(1), &COMMANDS[..3]).expect("the forwarder has space");
        settle(&mut cluster);
        assert_eq!(fill(&mut cluster, b""), 0, "the log was full");
        // Local clients get the space that the batch does not need, also before the batch arrives.
        assert_eq!(apply_and_fill(&mut cluster, b""), LIMIT - 3);
        assert_eq!((accepted(&mut cluster, 1), unapplied(&cluster)), (3 * batch, LIMIT));
        // Local clients get the same amount of space before the next batch.
        assert_eq!(apply_and_fill(&mut cluster, b""), LIMIT);
    }
}

/// The buffers of all forwarders are always full, with batches of different sizes, and local
/// clients take all the space that they get. Every node makes progress.
/// covers: P10
#[test]
fn waiting_peers_and_local_clients_share_the_log_fairly() {
    let batches = [&COMMANDS[..1], &COMMANDS[..5], &COMMANDS[..2], &COMMANDS[..4]];
    // For small commands the slots are the limit, for large ones the bytes.
    for command in [&[][..], &[0; 20]] {
        let mut cluster = forwarding_cluster(5);
        let mut own = fill(&mut cluster, command);
        for _ in 0..50 {
            for (id, batch) in (1..).map(node).zip(batches) {
                while cluster.forward(id, batch).is_ok() {}
            }
            settle(&mut cluster);
            own += apply_and_fill(&mut cluster, command);
        }
        let accepted: Vec<u32> = (1..5).map(|id| accepted(&mut cluster, id)).collect();
        let taken: Vec<u32> =
            accepted.iter().zip(batches).map(|(commands, batch)| commands / batch.len() as u32).collect();
        assert!(taken.iter().all(|batches| *batches >= 10), "a peer makes no progress: {taken:?}");
        let bytes = |count: u32, command: usize| count as usize * record_size(command);
        let forwarded = bytes(accepted.iter().sum(), RequestId::SIZE);
        assert!(bytes(own, command.len()) >= forwarded, "{own} entries of local clients, {taken:?} forwarded batches");
    }
}

/// covers: P10
#[test]
fn space_for_a_silent_peer_is_reserved_for_three_ticks() {
    let mut cluster = forwarding_cluster(3);
    fill(&mut cluster, b"");
    cluster.forward(node(1), &COMMANDS[..4]).expect("the forwarder has space");
    settle(&mut cluster);
    cluster.set_isolated(node(1), true);
    cluster.network.frames.clear();
    assert_eq!(apply_and_fill(&mut cluster, b""), LIMIT - 4, "space is reserved for node 1");
    assert!(cluster.sent.iter().any(|frame| frame.to == node(1)), "the leader tells node 1");
    for _ in 0..2 {
        cluster.time_out(node(0)).expect("a deadline");
        assert_eq!(fill(&mut cluster, b""), 0, "the space is still reserved");
    }
    let notified = client_changes(&cluster);
    cluster.time_out(node(0)).expect("a deadline");
    assert!(client_changes(&cluster) > notified, "waiting clients are not notified");
    assert_eq!(fill(&mut cluster, b""), 4);
    settle(&mut cluster);
    assert_eq!(apply_and_fill(&mut cluster, b""), LIMIT, "nothing is reserved any more");
    for batch in 1..4 {
        cluster.forward(node(2), &COMMANDS[..1]).expect("the forwarder has space");
        settle(&mut cluster);
        assert_eq!(apply_and_fill(&mut cluster, b""), LIMIT - 1, "space is reserved for node 2");
        assert_eq!(accepted(&mut cluster, 2), batch);
    }
    // Node 1 is back, waits for its turn, and gets space.
    cluster.set_isolated(node(1), false);
    cluster.run(Duration::from_millis(200));
    for _ in 0..2 {
        apply_and_fill(&mut cluster, b"");
    }
    assert_eq!(accepted(&mut cluster, 1), 4);
}

/// covers: P10
#[test]
fn space_is_not_reserved_for_long_if_it_never_suffices() {
    let mut cluster = forwarding_cluster(3);
    fill(&mut cluster, b"");
    settle(&mut cluster);
    cluster.settings.voters.iter().for_each(|id| cluster.apply(id));
    (0..LIMIT - 2).for_each(|_| _ = cluster.propose(node(0), b"").expect("the log has space"));
    settle(&mut cluster);
    cluster.forward(node(1), &COMMANDS[..5]).expect("the forwarder has space");
    settle(&mut cluster);
    assert_eq!(fill(&mut cluster, b""), 0, "there is space for two commands, and a batch of five waits");
    let notified = client_changes(&cluster);
    (0..3).for_each(|_| cluster.time_out(node(0)).expect("a deadline"));
    assert!(client_changes(&cluster) > notified, "waiting clients are not notified");
    assert_eq!(fill(&mut cluster, b""), 2, "the reservation has ended");
    settle(&mut cluster);
    // The batch still waits. It gets its turn after local clients have appended as much as it
    // needs.
    assert_eq!(apply_and_fill(&mut cluster, b"") + apply_and_fill(&mut cluster, b""), 2 * LIMIT - 5);
    assert_eq!(accepted(&mut cluster, 1), 5);
}

/// covers: P10
#[test]
fn space_is_reserved_while_more_becomes_free() {
    let mut cluster = forwarding_cluster(3);
    cluster.held_disks.insert(node(0));
    fill(&mut cluster, b"");
    settle(&mut cluster);
    cluster.forward(node(1), &COMMANDS[..4]).expect("the forwarder has space");
    settle(&mut cluster);
    for _ in 0..4 {
        assert_eq!(accepted(&mut cluster, 1), 0);
        cluster.time_out(node(0)).expect("a deadline");
        cluster.flush(node(0), 1);
        settle(&mut cluster);
        assert_eq!(apply_and_fill(&mut cluster, b""), 0, "the space of one applied entry is reserved");
    }
    assert_eq!(accepted(&mut cluster, 1), 4);
}

/// covers: P10, C4
#[test]
fn a_reservation_ends_with_the_forwarder_or_the_leader() {
    for loses_leadership in [false, true] {
        let mut cluster = forwarding_cluster(3);
        fill(&mut cluster, b"");
        cluster.forward(node(1), &COMMANDS[..4]).expect("the forwarder has space");
        settle(&mut cluster);
        if loses_leadership {
            cluster.set_isolated(node(0), true);
            let rest = NodeSet::first(3).without(node(0));
            cluster.elect(node(2), rest).expect("a deadline");
            cluster.settle(rest);
            cluster.set_isolated(node(0), false);
            cluster.run(Duration::from_millis(500));
            cluster.elect(node(0), NodeSet::first(3)).expect("a deadline");
            settle(&mut cluster);
            assert!(cluster.nodes[&node(0)].is_leader());
        } else {
            let notified = client_changes(&cluster);
            cluster.open_forwarder(node(1)).expect("there is a leader");
            let number = cluster.of_kind("forward")[0];
            cluster.deliver(number).expect("a frame in flight");
            assert_eq!(client_changes(&cluster), notified + 1, "waiting clients are not notified");
            settle(&mut cluster);
        }
        cluster.settings.voters.iter().for_each(|id| cluster.apply(id));
        assert_eq!(fill(&mut cluster, b""), LIMIT);
    }
}
