//! Duplicate node id detection. On CAN they destroy each other's frames, so the peers may never
//! notice both. But a controller does not receive its own frames: each of the two hears the other.
//!
//! ```text
//!  start --> Listening ---(1) hears no other---> Sending
//!             |     ^                              |
//!             |     '------(2) hears another-------'
//!             '--(3) goes on hearing it--> the node halts
//! ```
//!
//! In (2), a node that has just joined the cluster backs off sooner than one that belongs to it.
//!
//! Any device can silence a node in this way, but only another node makes it halt. A silent node
//! lacks the history to verify a checksum, so it relies on its peers: they exchange single frames
//! with the other one, and would report in a hello if they could not rebuild them.
//!
//! Anybody on the bus can send such frames, so a node with authenticated links leaves out (2), and
//! sends after (3). Its peers then tell it whether it must halt.

use quoring_core::wire::{Envelope, Message};
use quoring_core::{Instant, NodeId, Term};

use super::CanLink;
use super::fault::CanFault;
use super::status::count;
use crate::transport::after;
use crate::transport::can::codec::format::{Content, Single};
use crate::transport::can::codec::layout;
use crate::transport::can::codec::tags::is_sealed_hello;

/// For how many heartbeat intervals a node listens. An idle node sends in every second one.
const LISTENING: u8 = 3;

/// In how many heartbeat intervals a node must hear another one for (2) and (3).
const PROOF: u8 = 16;

/// In how many heartbeat intervals a node that has just joined must hear another one for (2).
const PROOF_FOR_NEWCOMER: u8 = 4;

/// How many single frames of the other one the peers must accept for (3). They complain about every
/// fourth that is wrong, and a complaint may be lost.
const EXCHANGES: u8 = 16;

/// For how many election timeouts a node counts as having just joined.
const NEWCOMER: u8 = 2;

/// What a node knows about others with its id.
#[derive(Default)]
pub(crate) struct IdWatch {
    phase: Phase,
    /// In how many more heartbeat intervals it must hear the other node.
    missing: u8,
    /// The peers that have sent a single frame to this id since the other node sent one.
    partners: u8,
    /// How many single frames in a row the other node has sent to such peers, without a complaint.
    exchanges: u8,
    /// When it last counted an interval. It starts again after an election timeout without any.
    counted_at: Option<Instant>,
    /// When it found its first peer, after it had none.
    pub(crate) joined_at: Instant,
    /// The instance number in the node's last message.
    instance: Option<u8>,
    pub(super) is_sealed: bool,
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
    /// Notes the instance number in a message of the node, and whether the node is sealed. With
    /// authenticated links, the first message is a hello.
    pub(crate) fn observe(&mut self, message: &[u8]) {
        self.instance = Some(layout::INSTANCE.get(message) as u8);
        self.is_sealed |= is_sealed_hello(message);
    }

    /// Notes a single frame for this id, from the peer with this bit.
    pub(super) const fn hear_single_frame(&mut self, peer: u8) {
        self.partners |= peer;
    }

    /// Forgets the exchanges, after a sign that the frames with this id are not those of a node.
    pub(super) const fn doubt(&mut self) {
        self.exchanges = 0;
    }

    /// Makes a node that listens start again, because its controller is off the bus.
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
        if self.has_fault(CanFault::NoListening) && matches!(self.id_watch.phase, Phase::Deaf) {
            self.id_watch.phase = Phase::ListeningUntil(now);
        }
        match self.id_watch.phase {
            Phase::Deaf => Some(self.listen(now)),
            Phase::ListeningUntil(end) if now < end => Some(end),
            Phase::ListeningUntil(_) => {
                self.id_watch.phase = Phase::Sending;
                self.id_watch.counted_at = None;
                self.id_watch.exchanges = 0;
                self.greet_all(now);
                None
            }
            Phase::Sending => None,
        }
    }

    /// Handles a frame with this node's identifier. Returns the length of the message in `buffer`
    /// that tells the node to halt, if it must. Authenticated links refuse that message.
    pub(crate) fn handle_own_identifier(
        &mut self,
        now: Instant,
        content: Option<Content<'_>>,
        buffer: &mut [u8],
    ) -> Option<usize> {
        count(&mut self.status.duplicate_id_frames);
        let is_proven = self.count_interval(now);
        let IdWatch { instance, is_sealed, .. } = self.id_watch;
        if !self.id_watch.is_listening() {
            if self.has_sealed_duplicate(now) {
                self.wait_for_duplicate(now);
            }
            if is_proven && !is_sealed {
                self.drop_messages();
                self.id_watch.counted_at = None;
                self.listen(now);
            }
            return None;
        }
        let is_node = self.count_exchange(content);
        // A node with a second link may continue after (3), so this link stays silent.
        self.listen(now);
        let instance = instance.filter(|_| is_proven && (is_node || is_sealed))?;
        if is_sealed {
            self.id_watch.phase = Phase::ListeningUntil(now);
        }
        let node = NodeId::new(self.peers.first()?.id)?;
        let envelope = Envelope { cluster: self.cluster, bootstrap_id: 0, node, instance, crc: self.sums.crc };
        envelope.encode(self.own, Term::ZERO, &Message::DuplicateId(instance), buffer)
    }

    /// Returns whether this node uses authentication, and so keeps sending although it hears
    /// another one.
    pub(super) fn has_sealed_duplicate(&self, now: Instant) -> bool {
        let is_sealed = cfg!(feature = "sealed") && self.id_watch.is_sealed;
        is_sealed && self.id_watch.counted_at.is_some_and(|last| now < last + self.election_timeout)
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

    /// Counts a frame of the other one if it is part of an exchange with a peer. Returns whether
    /// there were enough.
    fn count_exchange(&mut self, content: Option<Content<'_>>) -> bool {
        let peers = self.peers.iter().fold(0, |set, peer| set | peer.bit);
        let watch = &mut self.id_watch;
        if let Some(Content::Single(head, _)) = content {
            let receivers = Single::decode(head).receivers;
            if receivers & !peers != 0 {
                watch.doubt();
            } else if receivers & core::mem::take(&mut watch.partners) != 0 {
                watch.exchanges = watch.exchanges.saturating_add(1);
            }
        }
        watch.exchanges >= EXCHANGES
    }

    fn listen(&mut self, now: Instant) -> Instant {
        let end = after(now, LISTENING, self.heartbeat);
        self.id_watch.phase = Phase::ListeningUntil(end);
        end
    }
}
