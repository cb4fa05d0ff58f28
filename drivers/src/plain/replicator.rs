//! The turn of the replicators.

use quoring_core::NodeId;
use quoring_ports::{Clock, Link, PolledStore, Sending};
use quoring_ring::Expected;

use super::Node;
use super::front_end::Front;
use super::store::Store;
use crate::engine::replicator::{self, BatchReader, LoneCommit, Need};
use crate::engine::{FrontEnd, Halt};

/// The frames for all peers.
pub(super) struct Replicators<'a> {
    pub(super) each: &'a mut [Replicator<'a>],
    /// The size in bytes of the largest frame, without what the link appends.
    pub(super) frame_limit: usize,
    /// The one that goes first. They take turns, so that none keeps the others from a busy link.
    pub(super) first: usize,
}

/// The frame for one peer.
pub(super) struct Replicator<'a> {
    pub(super) peer: Option<NodeId>,
    frame: &'a mut [u8],
    /// The length of the frame, while the link has not taken it.
    unsent: Option<usize>,
}

impl<S: PolledStore, L: Link, C: Clock> Node<'_, S, L, C> {
    /// Lets each replicator send one frame. Returns whether one of them waits for the link.
    pub(super) fn replicate(&mut self, lone_commit: LoneCommit) -> Result<bool, Halt> {
        let Self { front, store, link, replicators, .. } = self;
        front.check_halted()?;
        let count = replicators.each.len();
        let mut is_link_busy = false;
        let mut next = replicators.first;
        for _ in 0..count {
            let Some(Replicator { peer, frame, unsent }) = replicators.each.get_mut(next).expected() else { break };
            next = if next + 1 < count { next + 1 } else { 0 };
            let Some(peer) = *peer else { continue };
            if unsent.is_none() && front.due.peers.contains(peer) {
                let space = frame.get_mut(..replicators.frame_limit).expected().unwrap_or_default();
                let len = next_frame(front, store, peer, space, lone_commit)?;
                *unsent = len.and_then(|len| link.seal(peer, frame, len));
            }
            let Some(frame) = unsent.and_then(|len| frame.get(..len)) else { continue };
            match link.try_send(peer, frame) {
                Sending::Taken => {}
                Sending::Failed => front.raft.handle_send_failure(peer),
                Sending::Busy => {
                    is_link_busy = true;
                    continue;
                }
            }
            *unsent = None;
            replicators.first = next;
            front.due.round = true;
        }
        Ok(is_link_busy)
    }
}

impl<'a> Replicator<'a> {
    pub(super) const fn new(frame: &'a mut [u8]) -> Self {
        Self { peer: None, frame, unsent: None }
    }
}

/// Writes the next frame for `peer`, and returns its length.
fn next_frame(
    front: &mut Front<'_, impl Clock>,
    store: &mut Store<'_, impl PolledStore>,
    peer: NodeId,
    frame: &mut [u8],
    lone_commit: LoneCommit,
) -> Result<Option<usize>, Halt> {
    front.due.peers.remove(peer);
    let (need, has_more) = replicator::poll(front, peer, frame, lone_commit);
    if has_more {
        front.due.peers.insert(peer);
    }
    let len = match &need {
        Need::Nothing | Need::Pause => None,
        Need::Send(len) => Some(*len),
        Need::Entries(_) | Need::Chunk(_) if !store.is_free() => return Ok(None),
        Need::Entries(batch) => {
            let mut reader = BatchReader::new(batch, frame);
            while let Some((index, space)) = reader.next_read() {
                let read = store.device.blocking_read(index, space);
                reader.handle_read(read);
            }
            reader.finish(front)?
        }
        Need::Chunk(batch) => {
            let space = replicator::chunk_space(batch, frame);
            let read = store.device.blocking_read_snapshot(&batch.snapshot, batch.offset, space);
            replicator::finish_chunk(front, batch, read, frame)?
        }
    };
    // There may be more, and a link that cannot seal a frame has work of its own.
    front.due.round = true;
    Ok(len)
}
