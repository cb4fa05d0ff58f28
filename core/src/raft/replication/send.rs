//! The sender's side of AppendEntries (Raft paper, figure 2 and section 5.3): a leader sends each
//! peer the entries from its `next` on, or else a heartbeat.

use quoring_ring::{Expected, Span, record_size};

use super::progress::{Progress, ReplicationMode};
use crate::base::types::{Fingerprint, Instant, LogIndex, NodeId, Term};
use crate::planted::Planted;
use crate::raft::Raft;
use crate::raft::pending::Pending;
use crate::report::event::Role;
use crate::report::output::{RingBatch, StoreBatch, Transmit};
use crate::wire::{APPEND_HEADER, Append};

impl Raft<'_> {
    /// Returns an append with entries if there are any to send; otherwise a heartbeat or a new
    /// commit index.
    pub(crate) fn poll_append(&mut self, peer_index: usize, buffer: &mut [u8]) -> Option<Transmit> {
        let committed = self.committed();
        let peer = self.peers.get(peer_index).expected()?;
        let last = self.last_for(peer.node);
        let mut commit = peer.commit_for(committed);
        if self.has_fault(Planted::CommitUnmatched) {
            commit = committed;
        }
        let is_scheduled = peer.pending.has(Pending::HEARTBEAT) || commit > peer.commit_sent;
        if peer.next <= last
            && let Some(transmit) = self.poll_entries(peer_index, last, commit, buffer)
        {
            return Some(transmit);
        }
        if is_scheduled { self.poll_empty(peer_index, commit, buffer) } else { None }
    }

    /// Returns the entries that the peer needs, from the ring, the store or a snapshot.
    fn poll_entries(
        &mut self,
        peer_index: usize,
        sendable_last: LogIndex,
        commit: LogIndex,
        buffer: &mut [u8],
    ) -> Option<Transmit> {
        let peer = self.peers.get(peer_index).expected()?;
        let (to, first) = (peer.node, peer.next);
        if peer.mode == ReplicationMode::Snapshot || self.needs_snapshot(peer) {
            let chunk = self.poll_chunk(to, buffer)?;
            self.state.changes.peers.insert(to);
            return Some(chunk);
        }
        let sendable = peer.sendable_bytes(self.config.max_in_flight, self.config.max_in_flight_bytes) as usize;
        let sendable = self.allow_no_op(first, sendable);
        let message_space = buffer.len().saturating_sub(APPEND_HEADER).min(usize::from(u16::MAX));
        let longest = sendable.min(message_space);
        if longest == 0 {
            return None;
        }
        let (prev, limit) = (first.previous(), longest.min(peer.message_share(message_space)));
        let mut span = self.ring.span(first.0, sendable_last.0, limit);
        if span.is_some_and(|span| span.count == 0) {
            // One entry may always be sent, however long it is.
            span = self.ring.span(first.0, first.0, longest);
        }
        let (Some(Span { start, count, bytes }), Some(prev_fingerprint)) =
            (span, self.fingerprint_for(peer_index, prev))
        else {
            let is_idle = self.peers.get(peer_index).expected()?.in_flight.len() == 0;
            // The sizes of the records are unknown until the store was read. Wait for a response,
            // after which any record fits.
            let fits_any = longest >= record_size(self.command_limit) || is_idle;
            return if fits_any { self.poll_store(peer_index, sendable_last, longest) } else { None };
        };
        if count == 0 {
            // The next record waits until the peer has more space.
            return None;
        }
        let last = LogIndex(prev.0 + u64::from(count));
        let commit = commit.max(peer.commit_with(self.committed(), last));
        let append = peer.append(commit, prev, prev_fingerprint, bytes as u16);
        let offset = self.write_append(to, &append, last, buffer)?;
        if last < sendable_last {
            self.state.changes.peers.insert(to);
        }
        let term = self.state.hard.term;
        let len = offset + bytes;
        let pipeline = append.pipeline;
        let count = count as u16;
        Some(Transmit::FromRing(RingBatch { term, start, offset, len, first, peer: to, pipeline, count }))
    }

    /// Returns an append without entries. It does not count as in flight.
    fn poll_empty(&mut self, peer_index: usize, commit: LogIndex, buffer: &mut [u8]) -> Option<Transmit> {
        let peer = self.peers.get(peer_index).expected()?;
        // The previous entry is the last one sent, so the follower notices a lost append. If its
        // fingerprint is unknown, read it from the store. If no append can be lost, use index 0,
        // which always matches. But a follower with a full log can take no entry that would show
        // where the logs match, and it frees space only when it commits the matching ones.
        let (prev, to) = (peer.next.previous(), peer.node);
        let known = self.fingerprint_for(peer_index, prev);
        let is_full = peer.mode == ReplicationMode::Probe && peer.credit == 0 && !peer.has_probe_in_flight;
        if known.is_none() && (peer.in_flight.len() > 0 || is_full) {
            return self.poll_store(peer_index, prev, 0);
        }
        let (prev, prev_fingerprint) =
            known.map_or((LogIndex::ZERO, Fingerprint::default()), |fingerprint| (prev, fingerprint));
        let append = peer.append(commit, prev, prev_fingerprint, 0);
        self.write_append(to, &append, prev, buffer).map(Transmit::Frame)
    }

    /// Returns a batch of entries that are no longer in the ring.
    fn poll_store(&mut self, peer_index: usize, sendable_last: LogIndex, limit: usize) -> Option<Transmit> {
        let peer = self.peers.get(peer_index).expected()?;
        let stored = self.state.durable.min(sendable_last);
        self.state.changes.peers.insert(peer.node);
        Some(Transmit::FromStore(StoreBatch {
            term: self.state.hard.term,
            first: peer.next,
            // If the message must be short, send one entry at a time. If none of the entries is
            // durable yet, the batch is empty and only the fingerprint before them is read.
            last: if peer.size_reduction < 2 { stored } else { peer.next.min(stored) },
            offset: APPEND_HEADER,
            limit,
            prev_fingerprint: self.fingerprint_for(peer_index, peer.next.previous()),
            peer: peer.node,
            pipeline: peer.pipeline,
        }))
    }

    /// Returns the fingerprint of the entry before those to send, or `None` if it must be read from
    /// the store. The checksum is needed only while the logs may differ.
    fn fingerprint_for(&self, peer_index: usize, prev: LogIndex) -> Option<Fingerprint> {
        let may_differ =
            self.peers.get(peer_index).is_some_and(|peer| peer.mode == ReplicationMode::Probe && prev > peer.matched);
        let checksum = if may_differ && prev > self.state.start.index { self.checksum_of(prev)? } else { 0 };
        Some(Fingerprint { term: self.term_of(prev)?, checksum })
    }

    /// Writes the header of an append and records it as sent, with entries up to `last`. Returns
    /// the length of the header.
    fn write_append(&mut self, to: NodeId, append: &Append<'_>, last: LogIndex, buffer: &mut [u8]) -> Option<usize> {
        let now = self.now;
        let len = append.encode(&self.state.envelope, to, self.state.hard.term, buffer)?;
        self.peer(to).expected()?.record_append(now, append, last);
        Some(len)
    }

    /// Returns whether a commit index is the only thing to send to `peer`. The caller may wait a
    /// moment and send it together with new entries.
    pub fn has_only_commit_pending(&self, peer: NodeId) -> bool {
        let peer = self.peer_index(peer).and_then(|peer_index| self.peers.get(peer_index));
        self.state.role == Role::Leader
            && peer.is_some_and(|peer| peer.pending == Pending::NONE && peer.next > self.last())
    }

    /// Takes back a [`RingBatch`] whose entries left the ring before they were copied. They will be
    /// read from the store.
    pub fn retry_from_store(&mut self, now: Instant, batch: &RingBatch) {
        if let Some(peer) = self.peer_in_pipeline(batch.peer, batch.term, batch.pipeline) {
            peer.take_back(batch.first, batch.bytes(), now);
            self.state.changes.peers.insert(batch.peer);
        }
    }

    /// Completes a message with entries from the store: writes the header before the `bytes` bytes
    /// of entries up to `last`. Returns the length of the message, or `None` if it should not be
    /// sent any more.
    ///
    /// `bytes` may be 0 if not even the first entry fits what the peer can accept. The message then
    /// contains only the commit index, which may let the peer free space. The entries are retried
    /// later.
    pub fn finish_append(
        &mut self,
        now: Instant,
        batch: &StoreBatch,
        prev_fingerprint: Fingerprint,
        last: LogIndex,
        bytes: usize,
        buffer: &mut [u8],
    ) -> Option<usize> {
        self.now = now;
        if bytes > batch.limit || last > batch.last || (last < batch.first) != (bytes == 0) {
            return None;
        }
        let committed = self.committed();
        let peer =
            self.peer_in_pipeline(batch.peer, batch.term, batch.pipeline).filter(|peer| peer.next == batch.first)?;
        if bytes == 0 {
            peer.start_probe(batch.first, now);
            peer.record_probe(now);
        }
        let commit = if bytes == 0 { peer.commit_for(committed) } else { peer.commit_with(committed, last) };
        let append = peer.append(commit, batch.first.previous(), prev_fingerprint, u16::try_from(bytes).ok()?);
        Some(self.write_append(batch.peer, &append, last, buffer)? + bytes)
    }

    /// Returns the peer if this node still leads in `term` and the pipeline is still current.
    #[cfg_attr(target_pointer_width = "32", inline(never))]
    pub(crate) fn peer_in_pipeline(&mut self, peer: NodeId, term: Term, pipeline: u32) -> Option<&mut Progress> {
        let is_leader = self.leads() == Some(term);
        self.peer(peer).filter(|peer| is_leader && peer.pipeline == pipeline)
    }
}

impl Progress {
    /// Returns an append to this peer, without its records.
    #[cfg_attr(target_pointer_width = "32", inline(never))]
    pub(super) fn append(
        &self,
        commit: LogIndex,
        prev: LogIndex,
        prev_fingerprint: Fingerprint,
        bytes: u16,
    ) -> Append<'static> {
        Append {
            prev,
            prev_fingerprint,
            is_acknowledged: prev <= self.matched,
            commit,
            pipeline: self.pipeline,
            respond: self.pending.has(Pending::HEARTBEAT),
            bytes,
            records: &[],
        }
    }

    /// Records an append that is about to be sent, with entries up to `last`.
    fn record_append(&mut self, now: Instant, append: &Append<'_>, last: LogIndex) {
        self.record_commit_sent(append.commit);
        self.pending.clear(Pending::HEARTBEAT);
        if append.bytes == 0 {
            return;
        }
        match self.mode {
            ReplicationMode::Replicate => self.record_sent(last, append.bytes.into()),
            ReplicationMode::Probe | ReplicationMode::Snapshot => self.record_probe(now),
        }
    }
}
