//! Tests of the state about one peer.

use super::{Pending, Progress, ReplicationMode};
use crate::base::types::{Duration, Instant, LogIndex};
use crate::raft::tests::{Change, MESSAGE, NOW};

const INTERVAL: Duration = Duration::from_millis(100);
const TIMEOUT: Duration = Duration::from_millis(1000);

/// Bug: a node with a duplicate id asked to recover. Its leader started a new pipeline and
/// forgot to tell the node to stop.
#[test]
fn a_new_pipeline_keeps_the_pending_recovery_messages() {
    let mut peer = Progress::EMPTY;
    [Pending::VOTE_RESPONSE, Pending::DUPLICATE_ID].into_iter().for_each(|message| peer.pending.set(message));
    peer.start_replication(1, LogIndex(5), Instant(0), Duration::ZERO);
    assert_eq!(peer.pending, Pending::DUPLICATE_ID);
}

#[test]
fn appends_in_flight_are_tracked_beyond_32_bits() {
    let wrap = 1 << 32;
    let mut peer = Progress { next: LogIndex(wrap - 2), mode: ReplicationMode::Replicate, ..Progress::EMPTY };
    for last in [wrap - 1, wrap, wrap + 5] {
        peer.record_sent(LogIndex(last), 10);
    }
    peer.assert_invariants(LogIndex(wrap + 5));
    for (received, in_flight) in [(0, 3), (wrap - 2, 3), (wrap - 1, 2), (wrap + 4, 1), (wrap + 5, 0)] {
        peer.record_received(LogIndex(received), 100, Duration::ZERO);
        assert_eq!(peer.in_flight.len(), in_flight, "received {received}");
        assert_eq!(peer.credit, 100 - 10 * in_flight as u32);
    }
}

#[test]
fn only_repeated_losses_shorten_messages_and_only_until_the_peer_falls_silent() {
    let mut peer = Progress { responded_at: NOW, ..Progress::EMPTY };
    // Neither a refused probe nor a tick without a probe is a loss.
    for _ in 0..3 {
        peer.record_refusal(LogIndex::ZERO, 100, NOW);
        peer.retry_lost_probe(NOW, INTERVAL, TIMEOUT);
    }
    for share in [MESSAGE, MESSAGE / 2, MESSAGE / 4] {
        peer.mode = ReplicationMode::Replicate;
        peer.record_refusal(LogIndex::ZERO, 100, NOW);
        assert_eq!(peer.message_share(MESSAGE), share);
    }
    peer.retry_lost_probe(NOW + TIMEOUT + INTERVAL, INTERVAL, TIMEOUT);
    assert_eq!(peer.message_share(MESSAGE), MESSAGE);
}

#[test]
fn progress_lengthens_messages_and_a_repeated_response_is_none() {
    let responses: [(Change<Progress>, bool); 3] = [
        (|peer| peer.record_copy(LogIndex(1)), true),
        (|peer| _ = peer.record_snapshot_offset(1, INTERVAL), true),
        (|peer| peer.allow_commit(LogIndex(1)), false),
    ];
    for (case, (respond, lengthens)) in responses.into_iter().enumerate() {
        let mut peer = Progress { size_reduction: 128, ..Progress::EMPTY };
        respond(&mut peer);
        assert_eq!(peer.message_share(MESSAGE) > MESSAGE / 2, lengthens, "case {case}");
        peer.catch_up_ticks = 5;
        let before = peer.clone();
        respond(&mut peer);
        assert_eq!(peer, before, "case {case}");
    }
}

#[test]
fn only_a_peer_without_space_gets_a_heartbeat_after_its_refusal() {
    for (credit, has_heartbeat) in [(0, true), (100, false)] {
        let mut peer = Progress::EMPTY;
        peer.record_refusal(LogIndex::ZERO, credit, NOW);
        assert_eq!(peer.pending.has(Pending::HEARTBEAT), has_heartbeat);
    }
}

#[test]
fn a_peer_follows_when_it_matches_the_probe_and_acknowledges_entries() {
    for (received, matched, follows) in [(3, 3, false), (4, 0, false), (4, 3, true)] {
        let mut peer = Progress { next: LogIndex(5), matched: LogIndex(matched), ..Progress::EMPTY };
        peer.record_received(LogIndex(received), 100, INTERVAL);
        assert_eq!(peer.follows(), follows, "received {received}, matched {matched}");
    }
}

#[test]
#[cfg(feature = "witness")]
fn a_witness_gets_a_new_pipeline_only_when_it_has_taken_its_seat() {
    use super::SeatRequest::{None, Raised};
    for (seat, has_vote, after) in [(Raised, true, (None, 1)), (Raised, false, (Raised, 0)), (None, true, (None, 0))] {
        let mut peer = Progress { seat, ..Progress::EMPTY };
        peer.record_witness(has_vote);
        assert_eq!((peer.seat, peer.pipeline), after);
    }
}
