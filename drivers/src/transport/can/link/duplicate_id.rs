//! Two nodes with one id. On CAN they destroy each other's frames, so the peers may never notice
//! both. But a controller does not receive its own frames: each of the two hears the other.
//!
//! ```text
//!  start --> Listening ---(1) hears no other---> Sending
//!             |     ^                              |
//!             |     '------(2) hears another-------'
//!             '--(3) goes on hearing it--> the node halts
//! ```
//!
//! In (2), a node that has just joined the cluster gives way sooner than one that belongs to it.
//! Anybody on the bus can send such frames, so a node with sealed links leaves out (2), and sends
//! after (3). Its peers then tell it whether it must halt.

use quoring_core::wire::{Envelope, Message};
use quoring_core::{Instant, NodeId, Term};

use super::CanLink;
use super::fault::CanFault;
use super::status::count;
use crate::transport::after;
use crate::transport::can::codec::layout;
use crate::transport::can::codec::tags::is_sealed_hello;

/// For how many heartbeat intervals a node listens. An idle node sends in every second one.
const LISTENING: u8 = 3;

/// In how many heartbeat intervals a node must hear another one for (2) and (3).
const PROOF: u8 = 16;

/// The same for (2) in a node that has just joined.
const PROOF_FOR_NEWCOMER: u8 = 4;

/// For how many election timeouts a node counts as having just joined.
const NEWCOMER: u8 = 2;

/// What a node knows about others with its id.
#[derive(Default)]
pub(crate) struct IdWatch {
    phase: Phase,
    /// In how many more heartbeat intervals it must hear the other node.
    missing: u8,
    /// When it last counted one. It starts again after an election timeout without any.
    counted_at: Option<Instant>,
    /// When it found its first peer, after it had none.
    pub(crate) joined_at: Instant,
    /// The instance number in the node's last message.
    instance: Option<u8>,
    is_sealed: bool,
}

#[derive(Clone, Copy, Default)]
enum Phase {
    /// It listens as soon as it can receive.
    #[default]
    Deaf,
    ListeningUntil(Instant),
    Sending,
}

impl IdWatch {
    /// Learns from a message of the node. With sealed links, the first one is a hello.
    pub(crate) fn observe(&mut self, frame: &[u8]) {
        self.instance = Some(layout::INSTANCE.get(frame) as u8);
        self.is_sealed |= is_sealed_hello(frame);
    }

    /// Handles that the controller is off the bus.
    pub(crate) const fn interrupt(&mut self) {
        if self.is_listening() {
            self.phase = Phase::Deaf;
        }
    }

    pub(crate) const fn is_listening(&self) -> bool {
        !matches!(self.phase, Phase::Sending)
    }
}

impl CanLink<'_> {
    /// Returns until when the node listens; `None` if it may send.
    pub(crate) fn listens_until(&mut self, now: Instant) -> Option<Instant> {
        match self.id_watch.phase {
            Phase::Deaf if !self.has_fault(CanFault::NoListening) => Some(self.listen(now)),
            Phase::ListeningUntil(end) if now < end => Some(end),
            Phase::Deaf | Phase::ListeningUntil(_) => {
                (self.id_watch.phase, self.id_watch.counted_at) = (Phase::Sending, None);
                self.greet_all(now);
                None
            }
            Phase::Sending => None,
        }
    }

    /// Handles a frame with this node's identifier. Returns the length of the message in `buffer`
    /// that tells the node to halt, if it must. Sealed links refuse that message.
    pub(crate) fn handle_own_identifier(&mut self, now: Instant, buffer: &mut [u8]) -> Option<usize> {
        count(&mut self.status.duplicate_id_frames);
        let is_proven = self.count_interval(now);
        let IdWatch { instance, is_sealed, .. } = self.id_watch;
        if !self.id_watch.is_listening() {
            if is_proven && !is_sealed {
                self.drop_messages();
                self.id_watch.counted_at = None;
                self.listen(now);
            }
            return None;
        }
        let Some(instance) = instance.filter(|_| is_proven) else {
            self.listen(now);
            return None;
        };
        self.id_watch.phase = Phase::ListeningUntil(now);
        let node = NodeId::new(self.peers.first()?.id)?;
        let envelope = Envelope { cluster: self.cluster, bootstrap_id: 0, node, instance, crc: self.sums.crc };
        envelope.encode(self.own, Term::ZERO, &Message::DuplicateId(instance), buffer)
    }

    /// Counts this heartbeat interval, once. Returns whether there were enough.
    fn count_interval(&mut self, now: Instant) -> bool {
        let settled_at = after(self.id_watch.joined_at, NEWCOMER, self.election_timeout);
        let is_newcomer = now < settled_at || !self.has_peers(now);
        let watch = &mut self.id_watch;
        match watch.counted_at {
            Some(last) if now < last + self.heartbeat => return watch.missing == 0,
            Some(last) if now < last + self.election_timeout => {}
            _ => watch.missing = if is_newcomer && !watch.is_listening() { PROOF_FOR_NEWCOMER } else { PROOF },
        }
        (watch.missing, watch.counted_at) = (watch.missing.saturating_sub(1), Some(now));
        watch.missing == 0
    }

    fn listen(&mut self, now: Instant) -> Instant {
        let end = after(now, LISTENING, self.heartbeat);
        self.id_watch.phase = Phase::ListeningUntil(end);
        end
    }
}
