//! The replicator of a test node. It builds a frame in the steps between which a real task may be
//! interrupted: plan, copy each entry, check, send.

use quoring_core::wire::APPEND_HEADER;
use quoring_core::wire::CHUNK_HEADER;
use quoring_core::{ChunkBatch, Instant, NodeId, StoreBatch, Transmit};
use quoring_ring::{HEADER, Header, UNIT};

use crate::disk::Disk;
use crate::node::{Node, Running};

/// A frame that is being built.
pub struct FrameBuilder {
    frame: Vec<u8>,
    pub(crate) plan: Transmit,
    /// The offset of the next record in the frame.
    at: usize,
}

/// The result of building a frame.
#[derive(PartialEq, Eq, Debug)]
pub enum Built {
    /// The frame may be sent.
    Frame(Vec<u8>),
    /// The frame must not be sent: the node no longer leads in the term of the plan, or the entries
    /// were purged.
    Stale,
    /// An entry has left the ring buffer before it was copied. The core must make a new plan.
    LeftRing,
}

impl FrameBuilder {
    /// Asks the core what to send. Returns `None` if there is nothing.
    pub fn plan(running: &mut Running<'_>, now: Instant, peer: NodeId, size: usize) -> Option<Self> {
        let mut frame = vec![0; size];
        let plan = running.raft.poll_transmit(now, peer, &mut frame)?;
        Some(Self { frame, plan, at: APPEND_HEADER })
    }

    /// Copies the next entry into the frame. Returns whether there was one, and `None` if it has
    /// left the ring buffer.
    pub fn copy(&mut self, running: &Running<'_>) -> Option<bool> {
        let Transmit::FromRing(batch) = self.plan else { return Some(false) };
        if self.at == batch.len {
            return Some(false);
        }
        let start = batch.start.advanced(((self.at - batch.offset) / UNIT) as u32);
        running.reader.copy_span(start, &mut self.frame[self.at..self.at + HEADER]).ok()?;
        let size = Header::decode(&self.frame[self.at..]).ok()?.size();
        running.reader.copy_span(start, &mut self.frame[self.at..self.at + size]).ok()?;
        self.at += size;
        Some(true)
    }

    /// Copies the remaining entries, checks the plan, and returns the frame.
    pub fn finish(mut self, node: &mut Node<'_>, now: Instant) -> Built {
        let Some(running) = &mut node.running else { return Built::Stale };
        match self.plan {
            Transmit::Frame(len) => self.sized(len),
            Transmit::FromStore(batch) => match self.read(running, &node.disk, now, &batch) {
                Some(len) => self.sized(len),
                None => Built::Stale,
            },
            Transmit::FromSnapshot(batch) => match self.read_chunk(running, &node.disk, now, &batch) {
                Some(len) => self.sized(len),
                None => Built::Stale,
            },
            Transmit::FromRing(batch) => loop {
                match self.copy(running) {
                    Some(true) => {}
                    Some(false) if self.at == batch.len && running.reader.leading() == batch.term.0 => {
                        return self.sized(batch.len);
                    }
                    Some(false) => return Built::Stale,
                    None => {
                        running.raft.retry_from_store(now, &batch);
                        return Built::LeftRing;
                    }
                }
            },
        }
    }

    fn sized(mut self, len: usize) -> Built {
        self.frame.truncate(len);
        Built::Frame(self.frame)
    }

    /// Copies as many entries from the store as fit. Returns the length of the frame.
    fn read(&mut self, running: &mut Running<'_>, disk: &Disk, now: Instant, batch: &StoreBatch) -> Option<usize> {
        let prev = batch.first.previous();
        let Some(prev_fingerprint) = batch.prev_fingerprint.or_else(|| disk.fingerprint(prev)) else {
            assert!(prev <= running.raft.log_start(), "the store lacks entry {prev}, which was not purged");
            return None;
        };
        let (mut last, mut bytes) = (batch.first.previous(), 0);
        while last < batch.last {
            let Some(record) = disk.read(last.next()).filter(|record| bytes + record.len() <= batch.limit) else {
                break;
            };
            self.frame[batch.offset + bytes..][..record.len()].copy_from_slice(record);
            (last, bytes) = (last.next(), bytes + record.len());
        }
        if batch.first <= batch.last && disk.read(batch.first).is_none() {
            let is_gone = running.reader.leading() != batch.term.0 || batch.first <= running.raft.log_start();
            assert!(is_gone, "the store lacks entry {}, which was not purged", batch.first);
            return None;
        }
        running.raft.finish_append(now, batch, prev_fingerprint, last, bytes, &mut self.frame)
    }

    /// Copies a chunk of the snapshot. Returns the length of the frame, or `None` if a newer
    /// snapshot has replaced this one.
    fn read_chunk(
        &mut self,
        running: &mut Running<'_>,
        disk: &Disk,
        now: Instant,
        batch: &ChunkBatch,
    ) -> Option<usize> {
        let Some(bytes) = disk.snapshots().read(&batch.snapshot) else {
            assert_ne!(running.raft.snapshot(), Some(&batch.snapshot), "the disk lacks the newest snapshot");
            return None;
        };
        let chunk = &bytes[usize::try_from(batch.offset).expect("a small snapshot")..][..batch.len];
        self.frame[CHUNK_HEADER..][..batch.len].copy_from_slice(chunk);
        running.raft.finish_chunk(now, batch, &mut self.frame)
    }
}
