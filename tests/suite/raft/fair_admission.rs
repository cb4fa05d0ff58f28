//! Fair admission. When the log of the leader is full, the leader reserves space for commands that
//! other nodes forward, one waiting batch at a time and not for long.

use quoring_core::RequestId;
use quoring_ring::record_size;
use quoring_tests::{Cluster, Id, Settings};

use crate::capacity_limits::fill;

/// The number of entries that local clients may have in the log before they are applied: three
/// quarters of the slots. Empty commands use few bytes, so the slots are the limit.
const LIMIT: u32 = 12;

/// Returns a cluster in which node 0 leads, all other nodes have an open forwarder, and
/// applications apply entries only when the test says so.
fn forwarding(nodes: Id) -> Cluster {
    let mut cluster = Cluster::with_leader(Settings { ring: (64, 16), ..Settings::of(nodes.into(), 0) });
    (1..nodes).for_each(|peer| cluster.play(&format!("open-forwarder {peer}")));
    cluster.play("settle; hold application");
    cluster
}

/// Returns three such nodes. The log is full, and a batch of four commands of node 1 waits.
fn with_waiting_batch(before: &str) -> Cluster {
    let mut cluster = forwarding(3);
    cluster.play(before);
    fill(&mut cluster, b"");
    cluster.settle();
    forward(&mut cluster, 1, 4);
    cluster
}

fn forward(cluster: &mut Cluster, id: Id, commands: usize) {
    cluster.forward(id, &vec![&b""[..]; commands]).expect("the forwarder has space");
    cluster.settle();
}

/// Lets all applications apply everything. The local clients of the leader then fill the log first.
/// Returns the number of entries that they appended.
fn apply_and_fill(cluster: &mut Cluster, command: &[u8]) -> u32 {
    cluster.play("apply");
    let own = fill(cluster, command);
    cluster.settle();
    own + fill(cluster, command)
}

/// Returns how many forwarded commands of a node are in the leader's log.
fn accepted(cluster: &Cluster, id: Id) -> u32 {
    cluster[id].raft().forwarder().accepted
}

/// Plays a script. Returns how often it notifies the waiting clients of the leader.
fn notifications(cluster: &mut Cluster, script: &str) -> u32 {
    let before = cluster[0].running().client_changes;
    cluster.play(script);
    cluster[0].running().client_changes - before
}

/// Catches: a forwarded batch is notified that there is space, finds the log full again, and waits
/// forever.
#[test]
fn a_forwarded_batch_gets_the_next_free_space() {
    let mut cluster = forwarding(3);
    assert_eq!(fill(&mut cluster, b""), LIMIT);
    for batch in 1..20 {
        forward(&mut cluster, 1, 3);
        assert_eq!(fill(&mut cluster, b""), 0, "the log was full");
        // Local clients get the space that the batch does not need, also before the batch arrives.
        assert_eq!(apply_and_fill(&mut cluster, b""), LIMIT - 3);
        let unapplied = cluster[0].status().last.since(cluster[0].status().applied);
        assert_eq!((accepted(&cluster, 1), unapplied), (3 * batch, LIMIT.into()));
        // Local clients get the same amount of space before the next batch.
        assert_eq!(apply_and_fill(&mut cluster, b""), LIMIT);
    }
}

/// The buffers of all forwarders are always full, with batches of different sizes, and local
/// clients take all the space that they get. Every node makes progress.
#[test]
fn waiting_peers_and_local_clients_share_the_log_fairly() {
    let batches = [(1, 1), (2, 5), (3, 2), (4, 4)];
    // For small commands the slots are the limit, for large ones the bytes.
    for command in [&[][..], &[0; 20]] {
        let mut cluster = forwarding(5);
        let mut own = fill(&mut cluster, command);
        for _ in 0..50 {
            for (id, size) in batches {
                while cluster.forward(id, &vec![&b""[..]; size]).is_ok() {}
            }
            cluster.settle();
            own += apply_and_fill(&mut cluster, command);
        }
        let taken = batches.map(|(id, size)| accepted(&cluster, id) as usize / size);
        assert!(taken.iter().all(|batches| *batches >= 10), "a peer makes no progress: {taken:?}");
        let forwarded = cluster.clients.forwarded as usize * record_size(RequestId::SIZE);
        assert!(own as usize * record_size(command.len()) >= forwarded, "{own} own entries, {taken:?} batches");
    }
}

#[test]
fn space_for_a_silent_peer_is_reserved_for_three_ticks() {
    let mut cluster = with_waiting_batch("");
    cluster.play("cut 1");
    cluster.clear_history();
    assert_eq!(apply_and_fill(&mut cluster, b""), LIMIT - 4, "space is reserved for node 1");
    assert!(cluster.count("0>1") > 0, "the leader tells node 1");
    for _ in 0..2 {
        cluster.time_out(0);
        assert_eq!(fill(&mut cluster, b""), 0, "the space is still reserved");
    }
    assert!(notifications(&mut cluster, "timeout 0") > 0);
    assert_eq!(fill(&mut cluster, b""), 4);
    cluster.settle();
    assert_eq!(apply_and_fill(&mut cluster, b""), LIMIT, "nothing is reserved any more");
    for batch in 1..4 {
        forward(&mut cluster, 2, 1);
        assert_eq!((apply_and_fill(&mut cluster, b""), accepted(&cluster, 2)), (LIMIT - 1, batch));
    }
    // Node 1 is back, waits for its turn, and gets space.
    cluster.play("heal; run 200");
    (0..2).for_each(|_| _ = apply_and_fill(&mut cluster, b""));
    assert_eq!(accepted(&cluster, 1), 4);
}

#[test]
fn space_is_not_reserved_for_long_if_it_never_suffices() {
    let mut cluster = forwarding(3);
    cluster.play("propose 0 0 bytes 12 times; settle; apply; propose 0 0 bytes 10 times; settle");
    forward(&mut cluster, 1, 5);
    assert_eq!(fill(&mut cluster, b""), 0, "there is space for two commands, and a batch of five waits");
    assert!(notifications(&mut cluster, "timeout 0; timeout 0; timeout 0") > 0);
    assert_eq!(fill(&mut cluster, b""), 2, "the reservation has ended");
    cluster.settle();
    // The batch gets its turn after local clients have appended as much as it needs.
    assert_eq!(apply_and_fill(&mut cluster, b"") + apply_and_fill(&mut cluster, b""), 2 * LIMIT - 5);
    assert_eq!(accepted(&cluster, 1), 5);
}

#[test]
fn space_is_reserved_while_more_becomes_free() {
    let mut cluster = with_waiting_batch("hold disk 0");
    for _ in 0..4 {
        assert_eq!(accepted(&cluster, 1), 0);
        cluster.play("timeout 0; flush 0 1; settle");
        assert_eq!(apply_and_fill(&mut cluster, b""), 0, "the space of one applied entry is reserved");
    }
    assert_eq!(accepted(&cluster, 1), 4);
}

#[test]
fn a_reservation_ends_with_the_forwarder_or_the_leader() {
    let [mut reopened, mut deposed] = ["", ""].map(with_waiting_batch);
    assert_eq!(notifications(&mut reopened, "open-forwarder 1; deliver forward first"), 1);
    deposed.play("cut 0; elect 2 with 1; settle 1 2; heal; run 500; elect 0");
    for mut cluster in [reopened, deposed] {
        cluster.play("settle; apply");
        assert_eq!(fill(&mut cluster, b""), LIMIT);
    }
}
