//! Tests of the state about one peer.

use super::{Pending, Progress, ReplicationMode};
use crate::base::types::{Duration, Instant, LogIndex};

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
