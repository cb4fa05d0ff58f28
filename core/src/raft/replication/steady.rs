//! The steady state: a leader sends new entries to a follower that has all earlier ones, and the
//! follower acknowledges them.
//!
//! Almost all frames are of this kind, and need few of the rules. Each function here requires that
//! nothing else is going on, and then has the same effect as the general rules in
//! `raft/receive.rs`, `follower.rs`, `leader.rs` and `transmit.rs`. Otherwise it changes nothing
//! and returns `None`, and these rules apply. The tests below and
//! `tests/tests/raft/random_traces.rs` compare them.
//!
//! Targets with 32 bits have only the general rules, to save flash.

use quoring_ring::Span;

use super::progress::{Progress, ReplicationMode};
use crate::base::types::{Fingerprint, LogIndex, NodeId};
use crate::raft::Raft;
use crate::raft::clients::admission::Fill;
use crate::raft::pending::Pending;
use crate::raft::rejoin::support::SeatRequest;
use crate::report::output::{RingBatch, Transmit};
use crate::wire::{self, APPEND_HEADER, Append, AppendResponse};

impl Raft<'_> {
    /// Returns whether this node uses the functions below. Faults are planted in the general rules.
    pub(crate) const fn has_steady_state(&self) -> bool {
        #[cfg(feature = "planted-faults")]
        if self.config.planted.is_some() {
            return false;
        }
        #[cfg(feature = "general-rules")]
        if self.has_only_general_rules {
            return false;
        }
        cfg!(target_pointer_width = "64")
    }

    /// Turns the steady state off, so that a host runs the code of a microcontroller.
    #[cfg(feature = "general-rules")]
    #[doc(hidden)]
    pub const fn use_general_rules(&mut self) {
        self.has_only_general_rules = true;
    }

    /// On a follower, handles an append of its leader that continues the log in the same term.
    #[inline(always)]
    pub(crate) fn handle_steady_append(&mut self, bytes: &[u8]) -> Option<()> {
        let state = &self.state;
        let last = self.last();
        let term = self.state.hard.term;
        let (from, instance) = state.envelope.sender_of(bytes, wire::APPEND, term)?;
        let append = Append::decode(bytes, self.frame_crc()).ok()?;
        require(state.leader == Some(from) && state.hard.is_voter)?;
        require(state.hard.is_durable() && !self.is_installing())?;
        require(state.following.has_pipeline && state.following.pipeline == append.pipeline)?;
        require(state.following.matched == last && append.prev == last)?;
        require(state.terms.last_term() == term && append.prev_fingerprint.term == term)?;
        require(!append.respond && !append.records.is_empty())?;
        require(state.store.fill() != Fill::AlmostFull && self.fits_commands(append.records.len()))?;
        let peer = self.peers.get_mut(self.peer_index(from)?).filter(|peer| peer.instances.last == instance)?;

        peer.record_frame(self.now);
        self.hear_leader();
        let rest = self.ring.append_commands(append.records, term.0);
        // No response is due before the entries are durable.
        self.match_appended();
        if rest > 0 {
            self.append_rest(append.records, rest, last);
        }
        if append.commit > self.committed() {
            self.commit(append.commit);
        }
        Some(())
    }

    /// On a leader, handles a response that acknowledges all entries that were sent to its peer.
    #[inline(always)]
    pub(crate) fn handle_steady_response(&mut self, bytes: &[u8]) -> Option<()> {
        let state = &self.state;
        let last = self.last();
        let committed = self.committed();
        let (from, instance) = state.envelope.sender_of(bytes, wire::APPEND_RESPONSE, state.hard.term)?;
        let response = AppendResponse::decode(bytes, self.frame_crc()).ok()?;
        require(state.leading.successor().is_none())?;
        let pipeline = wire::sign(response.pipeline, self.generation_of(from));
        let peer = self.peers.get_mut(self.peer_index(from)?).filter(|peer| peer.instances.last == instance)?;
        require(
            peer.mode == ReplicationMode::Replicate && peer.pipeline == pipeline && peer.seat == SeatRequest::None,
        )?;
        require(response.matched > peer.matched && response.matched == response.received)?;
        require(response.received.0 == peer.next.0.wrapping_sub(1))?;

        peer.record_all_received(self.now, response.credit, self.config.heartbeat_interval);
        peer.record_match(response.matched);
        if peer.is_behind(last, committed) {
            self.state.changes.peers.insert(from);
        }
        #[cfg(feature = "witness")]
        self.count_confirmation(from);
        self.count_acknowledgment(from, response.matched);
        Some(())
    }

    /// On a leader, returns an append with the next entries for a peer, if they are in the ring and
    /// the one before them is of the current term.
    #[inline(always)]
    pub(super) fn poll_steady_append(&mut self, peer_index: usize, frame: &mut [u8]) -> Option<Transmit> {
        let (last, committed) = (self.last(), self.committed());
        let (state, peer) = (&mut self.state, self.peers.get_mut(peer_index)?);
        let to = peer.node;
        let first = peer.next;
        let term = state.hard.term;
        require(peer.is_steady() && state.membership.index() <= committed)?;
        require(first > state.leading.first_index() && first.previous() > state.start.index)?;
        let sendable = peer.sendable_bytes(self.config.max_in_flight, self.config.max_in_flight_bytes);
        let limit = frame.len().checked_sub(APPEND_HEADER)?.min(sendable.min(u16::MAX.into()) as usize);
        let Span { start, count, bytes } = self.ring.span(first.0, last.0, limit).filter(|span| span.count > 0)?;

        let offset = APPEND_HEADER;
        let len = APPEND_HEADER + bytes;
        let count = count as u16;
        let batch = RingBatch { term, start, offset, len, first, peer: to, pipeline: peer.pipeline, count };
        let append = peer.send_steadily(&batch, committed);
        if peer.next <= last {
            state.changes.peers.insert(to);
        }
        append.encode(&state.envelope, to, term, frame)?;
        Some(Transmit::FromRing(batch))
    }

    /// Turns an append into the next frame for another peer, if that peer needs the same entries
    /// now. So a driver with one buffer copies and encodes entries once for all followers.
    ///
    /// `frame` is the whole frame of `batch`, with its entries. Returns whether it is for `to` now;
    /// if not, nothing has changed, and [`poll_transmit`](Self::poll_transmit) has the next frame.
    #[inline(always)]
    pub fn share_append(&mut self, batch: &RingBatch, to: NodeId, frame: &mut [u8]) -> bool {
        self.try_share_append(batch, to, frame).is_some()
    }

    #[inline(always)]
    fn try_share_append(&mut self, batch: &RingBatch, to: NodeId, frame: &mut [u8]) -> Option<()> {
        let last = self.last();
        let committed = self.committed();
        let header = frame.first_chunk_mut()?;
        require(self.leads() == Some(batch.term))?;
        // Otherwise not all peers may get the same entries: see `last_for`.
        require(self.state.membership.index() <= committed && self.state.leading.first_index() <= committed)?;
        require(self.state.change.receivers().contains(to) && self.config.witness() != Some(to))?;
        #[cfg(feature = "digests")]
        require(!self.state.digests.unsent.contains(to))?;
        let peer = self.peers.get_mut(self.peer_index(to)?)?;
        let sendable = peer.sendable_bytes(self.config.max_in_flight, self.config.max_in_flight_bytes);
        require(peer.is_steady() && peer.next == batch.first && batch.bytes() <= sendable)?;

        peer.send_steadily(batch, committed).readdress(&self.state.envelope, to, header);
        if peer.next <= last {
            self.state.changes.peers.insert(to);
        }
        Some(())
    }
}

impl Progress {
    /// Returns whether the peer follows, takes frames of any length, and needs only entries.
    fn is_steady(&self) -> bool {
        self.mode == ReplicationMode::Replicate && self.pending == Pending::NONE && self.frame_reduction < 2
    }

    /// Records that the entries of `batch` are sent to this peer, and returns their append.
    #[inline(always)]
    fn send_steadily(&mut self, batch: &RingBatch, committed: LogIndex) -> Append<'static> {
        let prev = batch.first.previous();
        let last = LogIndex(prev.0.wrapping_add(batch.count.into()));
        let fingerprint = Fingerprint { term: batch.term, checksum: 0 };
        let append = self.append(self.commit_with(committed, last), prev, fingerprint, batch.bytes() as u16);
        self.record_commit_sent(append.commit);
        self.record_sent(last, batch.bytes());
        append
    }
}

/// Returns `None` if a condition of the steady state does not hold.
fn require(condition: bool) -> Option<()> {
    condition.then_some(())
}

#[cfg(all(test, target_pointer_width = "64"))]
mod tests;
