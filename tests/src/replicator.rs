//! The replicator of a test node. It builds a message in the steps between which a real task may be
//! interrupted: plan, copy each entry, check, send.

use quoring_core::wire::{APPEND_HEADER, CHUNK_HEADER};
use quoring_core::{ChunkBatch, Instant, StoreBatch, Transmit};
use quoring_ring::{HEADER, Header, UNIT};

use crate::node::Node;
use crate::{Id, node};

pub struct MessageBuilder {
    pub(crate) plan: Transmit,
    message: Vec<u8>,
    /// The offset of the next record in the message.
    at: usize,
}

impl MessageBuilder {
    /// Asks the core what to send.
    pub fn plan(sender: &mut Node, now: Instant, peer: Id, size: usize) -> Option<Self> {
        let mut message = vec![0; size];
        let plan = sender.running.as_mut()?.call(|raft| raft.poll_transmit(now, node(peer), &mut message))?;
        Some(Self { message, plan, at: APPEND_HEADER })
    }

    /// Copies the next entry into the message. Returns whether there was one, and `None` if it has
    /// left the ring buffer.
    pub fn copy(&mut self, sender: &Node) -> Option<bool> {
        let start = match self.plan {
            Transmit::FromRing(batch) if self.at < batch.len => {
                batch.start.advanced(((self.at - batch.offset) / UNIT) as u32)
            }
            _ => return Some(false),
        };
        let (reader, rest) = (sender.running().reader(), &mut self.message[self.at..]);
        reader.copy_span(start, &mut rest[..HEADER]).ok()?;
        let size = Header::decode(rest).ok()?.size();
        reader.copy_span(start, &mut rest[..size]).ok()?;
        self.at += size;
        Some(true)
    }

    /// Copies the rest and checks the plan. Returns the message, or why it must not be sent.
    pub fn finish(mut self, sender: &mut Node, now: Instant) -> Result<Vec<u8>, &'static str> {
        let len = match self.plan {
            Transmit::Frame(len) => Some(len),
            Transmit::FromStore(batch) => self.read_entries(sender, now, &batch),
            Transmit::FromSnapshot(batch) => self.read_chunk(sender, now, &batch),
            Transmit::FromRing(batch) => {
                while self.copy(sender) == Some(true) {}
                let running = sender.running.as_mut().expect("the node runs");
                if self.at != batch.len {
                    running.call(|raft| raft.retry_from_store(now, &batch));
                    return Err("an entry has left the ring");
                }
                (running.reader().leading() == batch.term.0).then_some(batch.len)
            }
        };
        self.message.truncate(len.ok_or("the plan is out of date")?);
        Ok(self.message)
    }

    /// Copies as many entries from the store as fit. Returns the length of the message.
    fn read_entries(&mut self, sender: &mut Node, now: Instant, batch: &StoreBatch) -> Option<usize> {
        let (running, disk) = (sender.running.as_mut()?, &sender.disk);
        let (mut last, mut bytes) = (batch.first.previous(), 0);
        let Some(prev_fingerprint) = batch.prev_fingerprint.or_else(|| disk.fingerprint(last)) else {
            assert!(last <= running.raft().log_start(), "the store lacks entry {last}, which was not purged");
            return None;
        };
        if batch.first <= batch.last && disk.read(batch.first).is_none() {
            let is_gone = running.reader().leading() != batch.term.0 || batch.first <= running.raft().log_start();
            assert!(is_gone, "the store lacks entry {}, which was not purged", batch.first);
            return None;
        }
        while let Some(record) =
            disk.read(last.next()).filter(|next| last < batch.last && bytes + next.len() <= batch.limit)
        {
            self.message[batch.offset + bytes..][..record.len()].copy_from_slice(record);
            (last, bytes) = (last.next(), bytes + record.len());
        }
        running.call(|raft| raft.finish_append(now, batch, prev_fingerprint, last, bytes, &mut self.message))
    }

    /// Copies a chunk of the snapshot, unless a newer one has replaced it.
    fn read_chunk(&mut self, sender: &mut Node, now: Instant, batch: &ChunkBatch) -> Option<usize> {
        let Some(bytes) = sender.disk.read_snapshot(&batch.snapshot) else {
            assert_ne!(sender.raft().snapshot(), Some(&batch.snapshot), "the disk lacks the newest snapshot");
            return None;
        };
        self.message[CHUNK_HEADER..][..batch.len].copy_from_slice(&bytes[batch.offset as usize..][..batch.len]);
        sender.running.as_mut()?.call(|raft| raft.finish_chunk(now, batch, &mut self.message))
    }
}
