//! Fair admission of proposals. When the log is full, local proposals would take all space that
//! becomes free, and forwarded ones would starve. The leader therefore reserves space for one
//! waiting batch at a time.
//!
//! ```text
//!            1. a forwarded batch does not fit
//!   free -------------------------------------> reserved for its peer
//!     ^                                              |  2. the space is free: the peer sends again
//!     '----------------------------------------------'
//!            3. the batch was appended, or TICKS passed without progress
//! ```
//!
//! The peers take turns. After each turn, the other clients get as much space as the batch took.
//! The reservation is part of the space for clients. Votes and no-op entries have separate space.

use quoring_ring::UNIT;

use super::admission::{Budget, ClientLimit, FairShare};
use super::forward_receiver::WaitingBatch;
use crate::base::node_set::NodeSet;
use crate::base::types::NodeId;
use crate::raft::Raft;

/// The number of heartbeat ticks without progress after which a reservation ends. This is at least
/// two intervals, so a peer that missed the message to send again can ask once more.
const TICKS: u8 = 3;

impl Raft<'_> {
    /// Forgets the limit and the reservation of an earlier term, when this node starts to lead.
    pub(crate) fn reset_admission(&mut self) {
        self.state.fair_share = FairShare::default();
        self.state.client_limit = ClientLimit::default();
    }

    /// Forgets that batches wait for space, because the term of this leader ends.
    pub(crate) const fn forget_waiting_batches(&mut self) {
        self.state.fair_share.has_waiting_batch = false;
    }

    /// Returns the space that is reserved for the current peer.
    pub(super) fn reserved(&self) -> Budget {
        if self.state.fair_share.ticks == 0 {
            Budget::default()
        } else {
            self.waiting_batch(self.state.fair_share.peer).budget()
        }
    }

    /// Reserves space for the next peer with a waiting batch, unless a reservation exists or the
    /// other clients have not had their share yet.
    pub(super) fn reserve_for_next(&mut self) {
        let distance = self.state.fair_share.not_before.since(self.ring.accepted()) as usize;
        // The distance to a position that was already passed is almost 2^32.
        let is_too_early = distance > 0 && distance <= self.ring.capacity() / UNIT;
        if self.state.fair_share.ticks > 0 || is_too_early {
            return;
        }
        let last = self.state.fair_share.peer;

        // A peer that was told to send again may also need a reservation: its batch may arrive too
        // late.
        let waiting = self.nodes_where(|peer| !matches!(peer.receiver.waiting, WaitingBatch::None), false);
        let after_last = waiting.difference(NodeSet::first(last.get().into())).without(last);
        let next = if after_last.is_empty() { waiting } else { after_last };
        if let Some(peer) = next.iter().next() {
            self.state.fair_share.peer = peer;
            self.state.fair_share.not_before = self.ring.accepted();
            self.hold_reservation(TICKS);
        }
    }

    /// Makes the reservation last for this many ticks from now on. 0 ticks change nothing.
    pub(super) fn hold_reservation(&mut self, ticks: u8) {
        if ticks > 0 {
            self.state.fair_share.ticks = ticks;
            // The old limit does not account for the reservation.
            self.state.client_limit = ClientLimit::default();
        }
    }

    /// Suspends the reservation if it belongs to `peer`, so that the peer can use it. Returns the
    /// remaining ticks, for `hold_reservation`.
    pub(super) fn suspend_reservation(&mut self, peer: NodeId) -> u8 {
        if self.state.fair_share.peer == peer { core::mem::replace(&mut self.state.fair_share.ticks, 0) } else { 0 }
    }

    /// Ends the reservation. The next one may start when this many bytes were appended, counted
    /// from the start of this one.
    pub(super) fn end_reservation(&mut self, bytes: usize) {
        self.state.fair_share.ticks = 0;
        self.state.fair_share.not_before = self.state.fair_share.not_before.advanced((bytes / UNIT) as u32);
    }

    /// Ends the reservation if it belongs to `peer`, which has no waiting batch.
    pub(super) fn release_reservation(&mut self, peer: NodeId) {
        if self.suspend_reservation(peer) > 0 {
            self.notify_clients();
        }
    }

    /// Handles a heartbeat tick. A peer that was told to send again and did not loses its
    /// reservation.
    pub(crate) fn tick_reservation(&mut self) {
        let FairShare { peer, ticks, .. } = self.state.fair_share;
        self.state.fair_share.ticks = ticks.saturating_sub(1);
        if ticks == 1 {
            self.end_reservation(self.waiting_batch(peer).budget().size);
            self.forget_resumed(peer);
            self.notify_clients();
        }
    }

    /// Renews the reservation when entries become durable or applied: space will become free.
    pub(super) fn renew_reservation(&mut self) {
        if self.state.fair_share.ticks > 0
            && matches!(self.waiting_batch(self.state.fair_share.peer), WaitingBatch::Waiting(_))
        {
            self.state.fair_share.ticks = TICKS;
        }
    }

    pub(crate) fn assert_reservation(&self) {
        assert!(
            self.state.fair_share.ticks == 0 || self.waiting_batch(self.state.fair_share.peer) != WaitingBatch::None,
            "the peer with the reservation has no waiting batch: {:?}",
            self.state.fair_share
        );
    }
}
