//! How much of the ring buffers and stores the entries of clients and leaders may fill. The rest is
//! reserved for records that must always fit, such as votes.

use quoring_core::{Capacity, Instant, LogIndex, NodeSet, Refused, Wait};
use quoring_tests::cluster::Cluster;
use quoring_tests::node::Running;
use quoring_tests::script::ScriptPlayer;
use quoring_tests::short::{ms, node, status};

/// A record of 32 bytes.
const COMMAND: [u8; 16] = [7; 16];

fn running(cluster: &mut Cluster, id: u8) -> &mut Running<'static> {
    cluster.node(node(id)).running.as_mut().expect("the node runs")
}

fn last(cluster: &Cluster, id: u8) -> LogIndex {
    status(cluster, id).last
}

/// Makes the store of a node report this many free bytes from now on.
fn set_free(cluster: &mut Cluster, id: u8, free: u64) {
    cluster.node(node(id)).disk.reported_capacity = Some((1 << 20, free));
    let space = cluster.nodes[&node(id)].disk.capacity();
    running(cluster, id).raft.handle_capacity(&space);
}

/// Returns the number of commands that the node accepts before it is busy.
fn fill(cluster: &mut Cluster, command: &[u8]) -> usize {
    let busy = (0..1000).position(|_| cluster.propose(node(1), command) == Err(Refused::Busy));
    busy.expect("the node is busy in the end")
}

/// Half of a ring buffer of 512 bytes is for commands that are not durable. Another record after
/// them does not make space for more.
/// covers: P10, P12
#[test]
fn other_records_do_not_make_space_for_commands() {
    let mut player = ScriptPlayer::played(&["cluster 1..1 ring 64x16", "start", "elect 1", "settle", "hold disk 1"]);
    let cluster = player.cluster();
    assert_eq!(fill(cluster, &COMMAND), 8);
    // The record of the new incarnation uses reserved space.
    let before = running(cluster, 1).raft.accepted();
    running(cluster, 1).raft.new_client_id();
    assert_eq!(running(cluster, 1).raft.accepted().since(before), 2);
    assert_eq!(fill(cluster, &COMMAND), 0);
}

/// A quarter of the slots stays free even if the entries are small.
/// covers: P10
#[test]
fn commands_leave_a_quarter_of_the_slots_free() {
    let mut player =
        ScriptPlayer::played(&["cluster 1..1 ring 256x64", "start", "elect 1", "settle", "hold application 1"]);
    let cluster = player.cluster();
    assert_eq!(fill(cluster, &[]), 48);
    drop(player.play("release application 1"));
    drop(player.play("hold application 1"));
    assert_eq!(fill(player.cluster(), &[]), 48, "again");
}

/// A write can use more of the store than its records need, and other data can fill the store, too.
/// covers: P10, P12
#[test]
fn commands_are_refused_when_the_store_has_little_space() {
    let mut player = ScriptPlayer::played(&["cluster 1..1 ring 1024x256", "start", "elect 1", "settle", "hold disk 1"]);
    let cluster = player.cluster();
    let space = Capacity { total: 1 << 20, free: 1 << 20, start: LogIndex::ZERO };
    running(cluster, 1).raft.handle_capacity(&space);
    assert!(cluster.propose(node(1), &COMMAND).is_ok());
    running(cluster, 1).raft.handle_capacity(&Capacity { free: 1 << 10, ..space });
    assert_eq!(fill(cluster, &COMMAND), 0);
    assert_eq!(running(cluster, 1).raft.waits_for(Instant(0)), Some(Wait::Snapshot));
    running(cluster, 1).raft.handle_capacity(&space);
    assert!(cluster.propose(node(1), &COMMAND).is_ok());
}

/// A follower with a full store accepts no commands, and accepts all of them when there is space.
/// covers: P11, P12
#[test]
fn a_follower_accepts_only_what_its_store_can_hold() {
    let mut player = ScriptPlayer::played(&["cluster 1..3 ring 1024x256", "start", "elect 1", "settle"]);
    let cluster = player.cluster();
    let all = NodeSet::from_bits(0b1110);
    // The space is for 4 votes, 8 no-ops and one more header.
    set_free(cluster, 2, 13 * 16);
    for _ in 0..20 {
        cluster.propose(node(1), &COMMAND).expect("the node leads");
        cluster.settle(all);
    }
    assert_eq!((last(cluster, 1), last(cluster, 2), last(cluster, 3)), (LogIndex(21), LogIndex(1), LogIndex(21)));
    let refused = running(cluster, 2).raft.refusals().ring_full;
    assert_eq!(refused, 1, "after that, the leader sends only as much as the follower has space for");
    set_free(cluster, 2, 1 << 20);
    cluster.run(ms(2000));
    assert_eq!(last(cluster, 2), LogIndex(21));
}

/// Records that are accepted but not written yet use the space of the store, too.
/// covers: P11, P12
#[test]
fn accepted_records_count_as_used_space() {
    let mut player = ScriptPlayer::played(&["cluster 1..3 ring 1024x256", "start", "elect 1", "settle", "hold disk 2"]);
    let cluster = player.cluster();
    // Space for 12 votes and no-ops, and for four commands.
    set_free(cluster, 2, 12 * 16 + 4 * 32);
    for _ in 0..20 {
        cluster.propose(node(1), &COMMAND).expect("the node leads");
        cluster.settle(NodeSet::from_bits(0b1110));
    }
    assert_eq!((last(cluster, 1), last(cluster, 2)), (LogIndex(21), LogIndex(5)));
}

/// Replaced entries stay in the store, so the entry that replaces them needs new space.
/// covers: P11, P12
#[test]
fn a_tail_is_not_replaced_while_the_store_is_full() {
    let mut player =
        ScriptPlayer::played(&["cluster 1..3", "log 3: 1 1 1", "log 1: , term 1", "start", "elect 1 with 2"]);
    let cluster = player.cluster();
    // The space is for 4 votes, then also for the new leader's no-op, but never for a command.
    for (free, end) in [(4 * 16, 3), (5 * 16, 1)] {
        set_free(cluster, 3, free);
        cluster.run(ms(2000));
        assert_eq!((status(cluster, 3).leader, last(cluster, 3)), (Some(node(1)), LogIndex(end)));
    }
}

/// The follower has space for a no-op, and the next entry, which is only in the leader's store, is
/// larger.
/// covers: P11, L14
#[test]
fn the_leader_pauses_while_an_entry_of_its_store_does_not_fit_the_follower() {
    let mut player = ScriptPlayer::played(&["cluster 1..3 ring 64x16", "start", "elect 1", "settle"]);
    let cluster = player.cluster();
    set_free(cluster, 2, 12 * 16);
    for _ in 0..20 {
        cluster.propose(node(1), &COMMAND).expect("the node leads");
        cluster.settle(NodeSet::from_bits(0b1110));
    }
    cluster.clear_history();
    cluster.run(ms(1000));
    let sent = cluster.sent.iter().filter(|frame| frame.to == node(2)).count();
    assert!(last(cluster, 2) == LogIndex(1) && sent <= 20, "{sent} frames in 10 heartbeat intervals");
}

/// A larger batch would wait for ever, even with a snapshot after each entry.
/// covers: C4
#[test]
fn a_batch_must_fit_half_of_the_store() {
    let mut player = ScriptPlayer::played(&["cluster 1..1", "start", "elect 1", "settle"]);
    let raft = &mut running(player.cluster(), 1).raft;
    for (total, fits) in [(1 << 20, true), (1 << 10, false)] {
        raft.handle_capacity(&Capacity { total, free: total, start: LogIndex::ZERO });
        assert_eq!(raft.fits_batch([16; 5].into_iter()), fits);
        let proposed = raft.propose_all(Instant(0), &[&COMMAND[..]; 7]);
        assert_eq!(matches!(proposed, Err(Refused::TooLarge { .. })), !fits, "{proposed:?}");
    }
}

/// covers: C4
#[test]
fn a_batch_must_fit_half_of_the_slots_and_of_the_ring() {
    for (ring, length, most) in [("64x16", 16, 5), ("64x8", 0, 4)] {
        let mut player = ScriptPlayer::played(&[&format!("cluster 1..1 ring {ring}"), "start"]);
        let raft = &running(player.cluster(), 1).raft;
        assert_eq!(
            [most, most + 1].map(|count| raft.fits_batch(std::iter::repeat_n(length, count))),
            [true, false],
            "{ring}"
        );
    }
}
