//! One append for several followers, for engines with a single buffer.

use super::progress::{Progress, ReplicationMode};
use crate::base::types::{Fingerprint, LogIndex, NodeId};
use crate::raft::Raft;
use crate::raft::pending::Pending;
use crate::report::output::RingBatch;
use crate::wire::Append;

impl Raft<'_> {
    /// Turns an append into the next message for another peer, if that peer needs the same entries
    /// now. So an engine with one buffer copies and encodes entries once for all followers.
    ///
    /// `buffer` contains the whole message of `batch`, with its entries. Returns whether it is for
    /// `to` now; if not, nothing has changed, and [`poll_transmit`](Self::poll_transmit) returns
    /// the next message.
    pub fn share_append(&mut self, batch: &RingBatch, to: NodeId, buffer: &mut [u8]) -> bool {
        self.try_share_append(batch, to, buffer).is_some()
    }

    fn try_share_append(&mut self, batch: &RingBatch, to: NodeId, buffer: &mut [u8]) -> Option<()> {
        let last = self.last();
        let committed = self.committed();
        let header = buffer.first_chunk_mut()?;
        require(self.leads() == Some(batch.term))?;
        // Otherwise not all peers may get the same entries: see `last_for`.
        require(self.state.membership.index() <= committed && self.state.leading.first_index() <= committed)?;
        require(self.state.change.receivers().contains(to) && self.config.witness() != Some(to))?;
        require(!self.has_digest_for(to))?;
        let peer = self.peers.get_mut(self.peer_index(to)?)?;
        let sendable = peer.sendable_bytes(self.config.max_in_flight, self.config.max_in_flight_bytes);
        require(peer.needs_only_entries() && peer.next == batch.first && batch.bytes() <= sendable)?;

        peer.record_shared(batch, committed).readdress(&self.state.envelope, to, header);
        if peer.next <= last {
            self.state.changes.peers.insert(to);
        }
        Some(())
    }
}

impl Progress {
    /// Returns whether the peer follows, takes messages of any length, and needs only entries.
    fn needs_only_entries(&self) -> bool {
        self.mode == ReplicationMode::Replicate && self.pending == Pending::NONE && self.size_reduction < 2
    }

    /// Records that the entries of `batch` are sent to this peer, and returns their append.
    fn record_shared(&mut self, batch: &RingBatch, committed: LogIndex) -> Append<'static> {
        let prev = batch.first.previous();
        let last = LogIndex(prev.0.wrapping_add(batch.count.into()));
        let fingerprint = Fingerprint { term: batch.term, checksum: 0 };
        let append = self.append(self.commit_with(committed, last), prev, fingerprint, batch.bytes() as u16);
        self.record_commit_sent(append.commit);
        self.record_sent(last, batch.bytes());
        append
    }
}

/// Returns `None` if the condition does not hold.
fn require(condition: bool) -> Option<()> {
    condition.then_some(())
}

#[cfg(test)]
mod tests;
