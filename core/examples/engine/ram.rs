//! A storage and a network in RAM. Replace them with your disk or flash, and your link.

use std::collections::BTreeMap;

use quoring_core::{Capacity, EntryId, LogIndex, NodeId, Snapshot};

use super::ports::{Halt, MESSAGE, Network, Storage, Vote};

/// The size of the log in bytes.
const LOG: u64 = 2048;

#[derive(Clone, Default)]
pub struct RamStorage {
    vote: Vote,
    start: EntryId,
    entries: BTreeMap<LogIndex, Vec<u8>>,
    snapshot: Option<(Snapshot, Vec<u8>)>,
}

impl Storage for RamStorage {
    fn vote(&self) -> Vote {
        self.vote
    }

    fn save_vote(&mut self, vote: Vote) -> Result<(), Halt> {
        self.vote = vote;
        Ok(())
    }

    fn start(&self) -> EntryId {
        self.start
    }

    fn capacity(&self) -> Capacity {
        let used: u64 = self.entries.values().map(|record| record.len() as u64).sum();
        Capacity::new(LOG, LOG - used, self.start.index)
    }

    fn read(&self, index: LogIndex, buffer: &mut [u8; MESSAGE]) -> Result<Option<usize>, Halt> {
        let Some(record) = self.entries.get(&index) else { return Ok(None) };
        buffer[..record.len()].copy_from_slice(record);
        Ok(Some(record.len()))
    }

    fn append(&mut self, index: LogIndex, record: &[u8]) -> Result<(), Halt> {
        self.entries.split_off(&index);
        if record.len() as u64 > self.capacity().free {
            return Err(Halt::Storage);
        }
        self.entries.insert(index, record.to_vec());
        Ok(())
    }

    fn purge(&mut self, start: EntryId) -> Result<(), Halt> {
        self.entries.retain(|index, _| *index > start.index);
        self.start = start;
        Ok(())
    }

    fn reset(&mut self, start: EntryId) -> Result<(), Halt> {
        self.entries.clear();
        self.start = start;
        Ok(())
    }

    fn snapshot(&self) -> Option<Snapshot> {
        self.snapshot.as_ref().map(|(snapshot, _)| *snapshot)
    }

    fn read_snapshot(&self, offset: usize, buffer: &mut [u8]) -> Result<(), Halt> {
        let (_, bytes) = self.snapshot.as_ref().ok_or(Halt::Damaged)?;
        buffer.copy_from_slice(&bytes[offset..][..buffer.len()]);
        Ok(())
    }

    fn save_snapshot(&mut self, snapshot: &Snapshot, bytes: &[u8]) -> Result<(), Halt> {
        self.snapshot = Some((*snapshot, bytes.to_vec()));
        Ok(())
    }

    fn sync(&mut self) -> Result<(), Halt> {
        Ok(())
    }
}

/// The messages that a node has sent, with their destinations.
pub type Outbox = Vec<(NodeId, Vec<u8>)>;

impl Network for Outbox {
    fn send(&mut self, to: NodeId, message: &[u8]) {
        self.push((to, message.to_vec()));
    }
}
