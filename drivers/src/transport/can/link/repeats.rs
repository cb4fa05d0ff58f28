//! Messages that a node repeats in each heartbeat interval until it gets a response.
//!
//! On a bus that is slow for the timeouts, the repeats of the node with the lowest identifier would
//! keep the responses off the bus, and elections would not end. So the link drops a repeat while
//! the first message waits, and while its response may still wait.
//!
//! A peer that owes a response and has been silent for an election timeout gets one message of its
//! leader in each timeout. It is usually the old leader, and more would delay the first lease.

use quoring_core::{Duration, Instant};

use super::CanLink;
use super::config::Priority;
use super::outbox::DEPTH;
use crate::transport::can::codec::layout::{MessageKind, repeated_part};
use crate::transport::can::codec::tags::is_sealed_hello;

/// For how many frames of each peer a response may have to wait.
const FRAMES_BEFORE_RESPONSE: u32 = 64;

/// The last messages in segments that a peer has got since it has responded.
pub(super) struct Unanswered {
    checksums: [u32; 2],
    /// When they may be repeated.
    end: Instant,
}

impl Unanswered {
    pub(super) const NONE: Self = Self { checksums: [0; 2], end: Instant(0) };
}

impl CanLink<'_> {
    /// Returns whether this message for a peer is a repeat that comes too early.
    pub(super) fn is_early_repeat(&self, now: Instant, index: usize, bytes: &[u8]) -> bool {
        let mut waiting = (0..DEPTH).filter_map(|position| self.waiting_bytes(index, position));
        if cfg!(feature = "sealed") && is_sealed_hello(bytes) {
            return waiting.any(|other| other == bytes);
        }
        let message = self.unseal(bytes).message;
        let kind = MessageKind::of(message);
        let is_repeated = !matches!(kind, MessageKind::AppendResponse | MessageKind::Other);
        let Some(peer) = self.peers.get(index).filter(|_| is_repeated) else {
            return false;
        };
        let is_silent = peer.absent_at.is_some() && now >= peer.heard_at + self.election_timeout;
        if is_silent && kind.is_of_leader() && now < peer.queued_at + self.election_timeout {
            return true;
        }
        // A peer gets one chunk at a time, and a repeat may be shorter than the first one.
        let gets_chunk = self.receivers == peer.bit && self.segmenter.priority == Priority::Snapshot;
        if kind == MessageKind::Snapshot && gets_chunk {
            return true;
        }
        let gist = repeated_part(message);
        // The leader repeats a round only if it lacks the confirmation, which the lease needs.
        let may_wait = kind != MessageKind::ConfirmResponse && now < peer.unanswered.end;
        let was_sent = may_wait && peer.unanswered.checksums.contains(&(self.sums.crc)(0, gist));
        was_sent || waiting.any(|other| repeated_part(self.unseal(other).message) == gist)
    }

    /// Notes that the message with this checksum leaves for a peer, in segments.
    pub(super) fn await_response(&mut self, now: Instant, index: usize, checksum: u32) {
        let frames = FRAMES_BEFORE_RESPONSE * self.peers.len() as u32;
        let on_bus = Duration(frames.saturating_mul(self.config.micros_of_frame(8)).into());
        let end = now + on_bus.min(Duration(self.election_timeout.0 / 2));
        if let Some(peer) = self.peers.get_mut(index) {
            let [_, last] = peer.unanswered.checksums;
            let other = if now < peer.unanswered.end { last } else { checksum };
            peer.unanswered = Unanswered { checksums: [other, checksum], end };
        }
    }
}
