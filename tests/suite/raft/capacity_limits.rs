//! How much of the ring buffers and stores the entries of clients and leaders may fill. The rest is
//! reserved for records that must always fit, such as votes.

use quoring_core::{Capacity, ConfigError, Refused, Wait};
use quoring_tests::{Cluster, Id, Settings, THREE, node};

/// A record of 32 bytes.
const COMMAND: [u8; 16] = [7; 16];

fn alone(ring: (usize, usize)) -> Cluster {
    Cluster::with_leader(Settings { ring, ..Settings::of(1, 0) })
}

/// Makes the store of a node report this many bytes from now on.
pub(crate) fn set_space(cluster: &mut Cluster, id: Id, total: u64, free: u64) {
    cluster[id].disk.space = Some((total, free));
    let capacity = cluster[id].disk.capacity();
    cluster[id].call(|raft| raft.handle_capacity(&capacity));
}

/// Returns the number of commands that node 0 accepts before it is busy.
pub(crate) fn fill(cluster: &mut Cluster, command: &[u8]) -> u32 {
    (0..1000).find(|_| cluster.propose(0, command) == Err(Refused::Busy)).expect("the node is busy in the end")
}

/// Lets the store of node 1 have this many free bytes, and replicates 20 commands one by one.
/// Returns the last entries of all nodes.
fn replicate_to_full_store(cluster: &mut Cluster, free: u64) -> [u64; 3] {
    set_space(cluster, 1, 1 << 20, free);
    cluster.play(&"propose 0 16 bytes; settle;".repeat(20));
    [0, 1, 2].map(|id| cluster[id].status().last.0)
}

/// Half of a ring buffer of 512 bytes is for commands that are not durable. Another record after
/// them does not make space for more.
#[test]
fn other_records_do_not_make_space_for_commands() {
    let mut cluster = alone((64, 16));
    cluster.play("hold disk 0");
    assert_eq!(fill(&mut cluster, &COMMAND), 8);
    // The record of the new incarnation uses reserved space.
    let before = cluster[0].raft().accepted();
    cluster.call(0, |raft, _| raft.new_client_id());
    assert_eq!((cluster[0].raft().accepted().since(before), fill(&mut cluster, &COMMAND)), (2, 0));
}

/// A quarter of the slots stays free even if the entries are small.
#[test]
fn commands_leave_a_quarter_of_the_slots_free() {
    let mut cluster = alone((256, 64));
    for _ in 0..2 {
        cluster.play("release application 0; hold application 0");
        assert_eq!(fill(&mut cluster, &[]), 48);
    }
}

/// A write can use more of the store than its records need, and other data can fill the store, too.
#[test]
fn commands_are_refused_when_the_store_has_little_space() {
    let mut cluster = alone((1024, 256));
    cluster.play("hold disk 0");
    for (free, error) in [(1 << 20, None), (1 << 10, Some(Refused::Busy)), (1 << 20, None)] {
        set_space(&mut cluster, 0, 1 << 20, free);
        assert_eq!(cluster.propose(0, &COMMAND).err(), error);
        assert!(error.is_none() || cluster[0].raft().waits_for(cluster.now) == Some(Wait::Snapshot));
    }
}

/// A follower with a full store accepts no commands, and accepts all of them when there is space.
#[test]
fn a_follower_accepts_only_what_its_store_can_hold() {
    let mut cluster = Cluster::with_leader(THREE);
    // The space is for 4 votes, 8 no-ops and one more header.
    assert_eq!(replicate_to_full_store(&mut cluster, 13 * 16), [21, 1, 21]);
    assert_eq!(cluster[1].raft().refusals().ring_full, 1, "then the leader sends only what the follower has space for");
    set_space(&mut cluster, 1, 1 << 20, 1 << 20);
    cluster.run(2000);
    assert_eq!(cluster[1].status().last.0, 21);
}

/// It takes no entry that would show where the logs match, and it frees space only by committing
/// the matching ones.
#[test]
fn a_follower_with_a_full_store_commits_its_entries_under_a_new_leader() {
    let mut cluster = Cluster::with_leader(THREE);
    cluster.play("propose 0 x 10 times; settle; restart; cut 2; elect 0 with 1; settle 0 1");
    cluster.play("propose 0 y 10 times; settle; restart 0 1; run 5000");
    set_space(&mut cluster, 2, 1 << 20, 0);
    cluster.play("heal; run 10000");
    let full = cluster[2].status();
    assert_eq!((full.last.0, full.committed.0), (11, 11));
}

/// Records that are accepted but not written yet use the space of the store, too.
#[test]
fn accepted_records_count_as_used_space() {
    let mut cluster = Cluster::with_leader(THREE);
    cluster.play("hold disk 1");
    // Space for 12 votes and no-ops, for the commit index, and for four commands.
    assert_eq!(replicate_to_full_store(&mut cluster, 12 * 16 + 32 + 4 * 32), [21, 5, 21]);
}

/// Replaced entries stay in the store, so the entry that replaces them needs new space.
#[test]
fn a_tail_is_not_replaced_while_the_store_is_full() {
    let mut cluster = Cluster::scripted("cluster 1..3; log 3: 1 1 1; log 1: term 1; start; elect 1 with 2");
    // The space is for 4 votes, then also for the new leader's no-op, but never for a command.
    for (free, last) in [(4 * 16, 3), (5 * 16, 1)] {
        set_space(&mut cluster, 3, 1 << 20, free);
        cluster.run(2000);
        assert_eq!((cluster[3].status().leader, cluster[3].status().last.0), (Some(node(1)), last));
        assert!(cluster[3].raft().refusals().ring_full > 0);
    }
}

/// The follower has space for a no-op, and the next entry, which is only in the leader's store, is
/// larger.
#[test]
fn the_leader_pauses_while_an_entry_of_its_store_does_not_fit_the_follower() {
    let mut cluster = Cluster::with_leader(Settings { ring: (64, 16), ..THREE });
    replicate_to_full_store(&mut cluster, 12 * 16);
    cluster.clear_history();
    cluster.run(1000);
    let sent = cluster.count("0>1");
    assert!(cluster[1].status().last.0 == 1 && sent <= 20, "{sent} messages in 10 heartbeat intervals");
}

/// A larger batch would wait forever, even with a snapshot after each entry.
#[test]
fn a_batch_must_fit_half_of_the_store_of_the_slots_and_of_the_ring() {
    let mut cluster = alone((1024, 256));
    for (total, fits) in [(1 << 20, true), (1 << 10, false)] {
        set_space(&mut cluster, 0, total, total);
        assert_eq!(cluster[0].raft().fits_batch([16; 5].into_iter()), fits);
        let proposed = cluster.call(0, |raft, now| raft.propose_all(now, &[&COMMAND[..]; 7]));
        assert_eq!(matches!(proposed, Err(Refused::TooLarge { .. })), !fits, "{proposed:?}");
    }
    for (ring, length, most) in [((64, 16), 16, 5), ((64, 8), 0, 4)] {
        let fits = |count| alone(ring)[0].raft().fits_batch(std::iter::repeat_n(length, count));
        assert!(fits(most) && !fits(most + 1), "{ring:?}");
    }
}

#[test]
fn commands_that_are_proposed_together_must_fit_half_of_the_ring_and_of_its_slots() {
    for (ring, command, most) in [((64, 16), &[7; 48][..], 4), ((64, 8), &[], 4)] {
        let propose = |count| alone(ring).call(0, |raft, now| raft.propose_all(now, &vec![command; count]));
        assert_eq!([0, most].map(|count| propose(count).map(|entry| entry.index.0)), [Ok(1), Ok(1 + most as u64)]);
        assert!(matches!(propose(most + 1), Err(Refused::TooLarge { .. })), "{ring:?}");
    }
}

/// That is a message of 512 bytes without the header of an append.
#[test]
fn the_store_must_take_the_record_of_the_largest_command() {
    let check = |limit| alone((1024, 256))[0].raft().check_store(&Capacity::UNLIMITED, limit);
    assert_eq!([463, 464].map(check), [Err(ConfigError::RecordTooSmall), Ok(())]);
}

#[test]
fn one_append_is_sent_however_few_bytes_may_be_in_flight() {
    Cluster::with_leader(Settings { max_in_flight_bytes: 1, ..THREE }).assert_works();
}
