//! The turn of the replicators.

use quoring_core::{Instant, NodeId, NodeSet};
use quoring_ports::{Clock, Link, PolledStore, Sending};
use quoring_ring::Expected;

use super::PlainNode;
use super::front_end::Front;
use super::store::Store;
use crate::engine::replicator::{self, BatchReader, LoneCommit, ReplicatorNeed};
use crate::engine::{FrontEnd, Halted};

/// How many messages a replicator sends before the other tasks run.
const MAX_MESSAGES: usize = 4;

/// The messages for all peers.
pub(super) struct Replicators<'a> {
    each: &'a mut [PeerBuffer<'a>],
    /// The size in bytes of the largest message, without what the link appends.
    message_limit: usize,
    /// The one that goes first. They take turns, so that none keeps the others from a busy link.
    first: usize,
    /// The peers whose messages the link has not taken yet.
    waiting: NodeSet,
    /// When the link was last done with a message.
    sent_at: Instant,
}

/// The message for one peer.
pub(super) struct PeerBuffer<'a> {
    peer: Option<NodeId>,
    buffer: &'a mut [u8],
    len: usize,
}

impl<S: PolledStore, L: Link + ?Sized, C: Clock> PlainNode<'_, S, L, C> {
    /// Lets the replicators send one message after the other. They do so before the link gets its
    /// next turn, because a bus can put several messages into one of its frames.
    pub(super) fn replicate(&mut self, lone_commit: LoneCommit) -> Result<(), Halted> {
        self.front.check_halted()?;
        let count = self.replicators.each.len();
        let mut number = self.replicators.first;
        // How many in a row have sent nothing.
        let mut idle = 0;
        for _ in 0..count * MAX_MESSAGES {
            if idle == count || self.front.due.peers.union(self.replicators.waiting).is_empty() {
                break;
            }
            let has_sent = self.send(number, lone_commit)?;
            number = if number + 1 < count { number + 1 } else { 0 };
            idle = if has_sent { 0 } else { idle + 1 };
            if has_sent {
                self.replicators.first = number;
                self.front.due.round = true;
            }
        }
        Ok(())
    }

    /// Offers a replicator's next message to the link. Returns whether the link is done with it.
    fn send(&mut self, number: usize, lone_commit: LoneCommit) -> Result<bool, Halted> {
        let Self { front, store, link, replicators, .. } = self;
        let Some(&mut PeerBuffer { peer: Some(peer), ref mut buffer, ref mut len }) = replicators.each.get_mut(number)
        else {
            return Ok(false);
        };
        if !replicators.waiting.contains(peer) {
            let space = buffer.get_mut(..replicators.message_limit).expected().unwrap_or_default();
            let next = next_message(front, store, peer, space, lone_commit)?;
            let Some(sealed) = next.and_then(|len| link.seal(peer, buffer, len)) else { return Ok(false) };
            *len = sealed;
            replicators.waiting.insert(peer);
        }
        match link.try_send(peer, buffer.get(..*len).expected().unwrap_or_default()) {
            Sending::Busy => return Ok(false),
            Sending::Taken => {}
            Sending::Failed => front.raft.handle_send_failure(peer),
        }
        replicators.waiting.remove(peer);
        replicators.sent_at = front.latest_time;
        Ok(true)
    }
}

impl<'a> Replicators<'a> {
    pub(super) fn new(each: &'a mut [PeerBuffer<'a>], peers: NodeSet, message_limit: usize) -> Self {
        let mut peers = peers.iter();
        each.iter_mut().for_each(|replicator| replicator.peer = peers.next());
        Self { each, message_limit, first: 0, waiting: NodeSet::EMPTY, sent_at: Instant(0) }
    }

    pub(super) const fn is_link_busy(&self) -> bool {
        !self.waiting.is_empty()
    }

    /// Returns since when the link has taken no message, if one waits for it.
    pub(super) fn busy_since(&self) -> Option<Instant> {
        self.is_link_busy().then_some(self.sent_at)
    }
}

impl<'a> PeerBuffer<'a> {
    pub(super) const fn new(buffer: &'a mut [u8]) -> Self {
        Self { peer: None, buffer, len: 0 }
    }
}

/// Writes the next message for `peer`, and returns its length.
fn next_message(
    front: &mut Front<'_, impl Clock>,
    store: &mut Store<'_, impl PolledStore>,
    peer: NodeId,
    buffer: &mut [u8],
    lone_commit: LoneCommit,
) -> Result<Option<usize>, Halted> {
    if !front.due.peers.contains(peer) {
        return Ok(None);
    }
    front.due.peers.remove(peer);
    let mut transmit = None;
    let (need, has_more) = replicator::poll(front, peer, buffer, lone_commit, &mut transmit);
    if has_more {
        front.due.peers.insert(peer);
    }
    let len = match need {
        ReplicatorNeed::Nothing | ReplicatorNeed::Pause => None,
        ReplicatorNeed::Send(len) => Some(len),
        ReplicatorNeed::Entries(_) | ReplicatorNeed::Chunk(_) if !store.is_free() => return Ok(None),
        ReplicatorNeed::Entries(batch) => {
            let mut reader = BatchReader::new(batch, buffer);
            while let Some((index, space)) = reader.next_read() {
                let read = store.device.blocking_read(index, space);
                reader.handle_read(read);
            }
            reader.finish(front)?
        }
        ReplicatorNeed::Chunk(batch) => {
            let space = replicator::chunk_space(batch, buffer);
            let read = store.device.blocking_read_snapshot(&batch.snapshot, batch.offset, space);
            replicator::finish_chunk(front, batch, read, buffer)?
        }
    };
    // Even if the link cannot seal the message: it then has work of its own.
    front.due.round |= has_more || len.is_some();
    Ok(len)
}
