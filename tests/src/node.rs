//! A test node: a core with its ring buffer, the records that wait to be written, and the disk.

mod observed;
mod start;

use std::collections::VecDeque;

use quoring_core::{
    Changes, Chunk, ChunkResult, EntryId, Event, Handled, Instant, LogIndex, NodeId, NodeSet, Raft, Refusals, Refused,
    Role, Snapshot, Status, Term,
};
use quoring_ring::{Applier, Flusher, Position, Reader, Record, Records};

use self::observed::Observed;
pub use self::start::NodeMemory;
use crate::disk::{Disk, Log, chain, describe_record};
use crate::snapshots::{self, AppState};

/// The buffer of a follower for commands that it forwards to the leader.
#[derive(Clone, Copy, Debug)]
pub struct ForwardBuffer {
    /// Its size in bytes.
    pub bytes: usize,
    /// Whether the follower may send a second frame before the first one has a response.
    pub pipelines: bool,
}

/// A node, which is running or down.
pub struct Node<'m> {
    /// The id of the node.
    pub id: NodeId,
    /// What survives a power cut.
    pub disk: Disk,
    /// What does not; `None` while the node is down.
    pub running: Option<Running<'m>>,
}

/// The volatile state of a running node.
pub struct Running<'m> {
    /// The Raft core.
    pub raft: &'m mut Raft<'m>,
    /// A reader of its ring buffer.
    pub reader: Reader<'m>,
    /// Peers for which the core has reported frames that were not sent yet.
    pub pending_peers: NodeSet,
    /// How often the core has reported changes for its own clients.
    pub client_changes: u32,
    /// How often the core has reported changes of the forwarder.
    pub forwarder_changes: u32,
    /// What the core showed after the previous input.
    observed: Observed,
    flusher: Flusher<'m>,
    applier: Applier<'m>,
    /// The log with everything that was accepted.
    log: Log,
    /// The accepted records that the core does not know to be durable, the oldest first.
    pending: VecDeque<Vec<u8>>,
    /// The number of records flushed since the start, which is the number of the first pending one.
    flushed: u64,
    writes: Vec<Write>,
    /// A chunk of the leader's snapshot whose result the core waits for.
    chunk: Option<PendingChunk>,
    scratch: Vec<u8>,
    /// The state of the application.
    application: AppState,
    /// The number of entries that the application had to read from the disk.
    read_from_store: u64,
    /// The number of snapshots that the application has restored.
    restored: u64,
}

/// A received snapshot chunk. The core hands it out, the disk stores it, and then the core gets the
/// result.
struct PendingChunk {
    chunk: Chunk,
    bytes: Vec<u8>,
    stored: Option<ChunkResult>,
}

/// A disk write that is not completed.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Write {
    /// Its number in scripts: `w3`.
    pub number: u32,
    /// The ring position up to which it makes records durable.
    pub end: Position,
    /// The number of the first record after it.
    end_record: u64,
}

/// One step of the application.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Applied {
    /// The state after it.
    pub state: AppState,
    /// Whether the application restored a snapshot instead of applying an entry.
    pub restored: bool,
}

impl<'m> Node<'m> {
    /// Returns a node that is down.
    #[must_use]
    pub const fn new(id: NodeId, disk: Disk) -> Self {
        Self { id, disk, running: None }
    }

    /// Returns the last entry that a restart finds: the last one of the log, or of the snapshot if
    /// the log does not reach it.
    fn recovers(&self) -> LogIndex {
        let (log, covered) = (self.disk.log(), self.disk.snapshots().covered());
        let goes_on = log.base() >= covered.index || log.term(covered.index) == Some(covered.term);
        if goes_on { log.last() } else { covered.index }
    }

    /// Cuts the power. Of the records that the core does not know to be durable, the first `kept`
    /// are durable all the same, and `torn` bytes of the next one.
    pub fn crash(&mut self, kept: usize, torn: usize) {
        let Some(running) = self.running.take() else { return };
        let mut pending = running.pending.into_iter();
        pending.by_ref().take(kept).for_each(|record| self.disk.push(record));
        let next = pending.next().unwrap_or_default();
        self.disk.tear(&next[..torn.min(next.len().saturating_sub(1))]);
    }

    /// Passes a frame to the core. Reads the terms that the core has forgotten from the disk. A
    /// snapshot chunk waits for [`store_chunk`](Self::store_chunk).
    ///
    /// # Panics
    /// The core asks for a term that the disk lacks, or asks without end.
    pub fn receive(&mut self, now: Instant, bytes: &[u8]) {
        let Some(running) = &mut self.running else { return };
        for _ in 0..bytes.len() + 2 {
            match running.raft.handle_message(now, bytes) {
                Ok(Handled::NeedsFingerprint(index)) => match self.disk.fingerprint(index) {
                    Some(fingerprint) => running.raft.provide_fingerprint(index, fingerprint),
                    None => assert!(
                        index <= running.raft.log_start(),
                        "the disk lacks entry {index}, whose term the core needs"
                    ),
                },
                Ok(Handled::CommittedConflict(_) | Handled::DuplicateId) => {
                    running.raft.halt();
                    return running.absorb(&self.disk);
                }
                Ok(Handled::Chunk(chunk)) => {
                    let bytes = bytes[chunk.at..][..chunk.len].to_vec();
                    running.chunk = Some(PendingChunk { chunk, bytes, stored: None });
                    return running.absorb(&self.disk);
                }
                _ => return running.absorb(&self.disk),
            }
        }
        panic!("node {} asks for terms without end", self.id);
    }

    /// Writes the received snapshot chunk to the disk. Returns `None` if there is none to write.
    pub fn store_chunk(&mut self) -> Option<ChunkResult> {
        let held = self.running.as_mut()?.chunk.as_mut().filter(|held| held.stored.is_none())?;
        let written = self.disk.write_chunk(&held.chunk.snapshot, held.chunk.offset, &held.bytes);
        let stored = match written {
            Ok(()) => ChunkResult::Stored,
            Err(snapshots::WriteError::Superseded | snapshots::WriteError::Mismatch) => ChunkResult::Discarded,
        };
        held.stored = Some(stored);
        held.stored
    }

    /// Reports the result of the chunk write to the core. Returns the chunk, or `None` if none was
    /// written.
    pub fn report_chunk(&mut self, now: Instant) -> Option<(Chunk, ChunkResult)> {
        let running = self.running.as_mut()?;
        let stored = running.chunk.as_ref()?.stored?;
        let PendingChunk { chunk, .. } = running.chunk.take()?;
        running.raft.handle_chunk(now, &chunk, stored);
        running.absorb(&self.disk);
        Some((chunk, stored))
    }

    /// Saves a snapshot of the application, padded with `filler` to at least `length` bytes.
    /// Returns `None` if nothing was applied since the last one.
    pub fn save(&mut self, length: usize, filler: u8) -> Option<Snapshot> {
        let running = self.running.as_mut()?;
        let state = running.application;
        if state.after.index <= self.disk.snapshots().covered().index {
            return None;
        }
        let members = running.raft.members_at(state.after.index)?;
        let snapshot = self.disk.save(&state, members, &state.encode(length, filler)).ok()?;
        running.raft.handle_snapshot_saved(&snapshot);
        running.absorb(&self.disk);
        Some(snapshot)
    }

    /// Removes up to `count` purgeable records from the disk.
    pub fn purge(&mut self, count: usize) {
        let Some(running) = &mut self.running else { return };
        self.disk.purge(running.raft.purgeable(), count);
        running.raft.handle_capacity(&self.disk.capacity());
        running.absorb(&self.disk);
    }

    /// Fires the deadline of the core.
    pub fn time_out(&mut self, now: Instant) {
        if let Some(running) = &mut self.running {
            running.raft.handle_timeout(now);
            running.absorb(&self.disk);
        }
    }

    /// Proposes a command.
    ///
    /// # Errors
    /// Those of the core, and `Halted` if the node is down.
    pub fn propose(&mut self, now: Instant, command: &[u8]) -> Result<EntryId, Refused> {
        let Some(running) = &mut self.running else { return Err(Refused::Halted) };
        let result = running.raft.propose(now, command);
        running.absorb(&self.disk);
        result
    }

    /// Calls the core. Returns `None` if the node is down.
    pub fn with_raft<T>(&mut self, call: impl FnOnce(&mut Raft<'m>) -> T) -> Option<T> {
        let running = self.running.as_mut()?;
        let result = call(running.raft);
        running.absorb(&self.disk);
        Some(result)
    }

    /// Starts a disk write of up to `records` pending records. Returns `None` if there are none.
    pub fn write(&mut self, number: u32, records: usize) -> Option<Write> {
        let running = self.running.as_mut()?;
        let bytes: usize = running.pending.iter().take(records).map(Vec::len).sum();
        let batch = running.flusher.gather(&mut running.scratch[..bytes]);
        assert_eq!(batch.bytes, bytes, "the flusher gathers part of a record");
        let gathered = records.min(running.pending.len());
        if gathered == 0 {
            return None;
        }
        let write = Write { number, end: batch.end, end_record: running.flushed + gathered as u64 };
        running.writes.push(write);
        Some(write)
    }

    /// Completes a disk write and reports it to the core. Returns how many records became durable
    /// by it, or `None` if there is no such write.
    pub fn complete(&mut self, now: Instant, number: u32) -> Option<usize> {
        let done = self.complete_unreported(number)?;
        let running = self.running.as_mut()?;
        running.raft.handle_capacity(&self.disk.capacity());
        running.raft.handle_flushed(now);
        running.absorb(&self.disk);
        Some(done)
    }

    /// Completes a disk write and moves `flushed`, but does not call the core.
    pub fn complete_unreported(&mut self, number: u32) -> Option<usize> {
        let running = self.running.as_mut()?;
        let place = running.writes.iter().position(|write| write.number == number)?;
        let write = running.writes.remove(place);
        let before = running.reader.flushed();
        running.flusher.publish(write.end);
        let done = write.end_record.saturating_sub(running.flushed);
        assert_eq!(
            running.reader.flushed() != before,
            done > 0,
            "`flushed` moves if and only if records became durable"
        );
        running.flushed += done;
        running.pending.drain(..done as usize).for_each(|record| self.disk.push(record));
        Some(done as usize)
    }

    /// Writes up to `records` pending records at once. Returns how many.
    pub fn flush(&mut self, now: Instant, records: usize) -> usize {
        const AT_ONCE: u32 = u32::MAX;
        self.write(AT_ONCE, records).and_then(|_| self.complete(now, AT_ONCE)).unwrap_or(0)
    }

    /// Makes the application restore the newest snapshot if it covers more than was applied, and
    /// then apply all entries that are committed and durable. Returns the steps.
    ///
    /// # Panics
    /// An entry is neither in the ring nor on the disk.
    pub fn apply(&mut self) -> Vec<Applied> {
        let Some(running) = &mut self.running else { return Vec::new() };
        let mut applied = Vec::new();
        while let Some(next) = running.next_applied(&self.disk) {
            applied.push(next);
        }
        if !applied.is_empty() {
            running.raft.handle_applied();
            running.absorb(&self.disk);
        }
        applied
    }

    /// Returns the status of the core, or `None` if the node is down.
    #[must_use]
    pub fn status(&self) -> Option<Status> {
        self.running.as_ref().map(|running| running.raft.status())
    }

    /// Returns the counters of what the core refused, or `None` if the node is down.
    #[must_use]
    pub fn refusals(&self) -> Option<Refusals> {
        self.running.as_ref().map(|running| *running.raft.refusals())
    }

    /// Whether the node leads and does not know yet that this peer has recovered. Such a peer may
    /// commit what it has received.
    #[must_use]
    pub fn sees_recovering(&self, peer: NodeId) -> bool {
        let status = self.running.as_ref().and_then(|running| running.raft.peer_status(Instant(0), peer));
        status.is_some_and(|status| status.is_recovering)
    }

    /// Whether the node is running and is the leader.
    #[must_use]
    pub fn is_leader(&self) -> bool {
        self.status().is_some_and(|status| status.role == Role::Leader)
    }
}

impl Running<'_> {
    /// Returns the log with everything that was accepted, durable or not.
    #[must_use]
    pub const fn log(&self) -> &Log {
        &self.log
    }

    /// Returns the number of accepted records that the core does not know to be durable.
    #[must_use]
    pub fn pending(&self) -> usize {
        self.pending.len()
    }

    /// Returns these records as scripts show them.
    #[must_use]
    pub fn describe_pending(&self, disk: &Disk) -> Vec<String> {
        let mut log = disk.log().clone();
        let describe = |bytes: &Vec<u8>| {
            let record = Record::parse(bytes).expect("whole records");
            if let Some(state) = disk.reset_state(&record) {
                log = Log::after(state);
            }
            describe_record(&record, log.insert(&record))
        };
        self.pending.iter().map(describe).collect()
    }

    /// Returns the bytes of these records.
    pub fn pending_records(&self) -> impl Iterator<Item = &[u8]> {
        self.pending.iter().map(Vec::as_slice)
    }

    /// Returns the number of entries that the application had to read from the disk.
    #[must_use]
    pub const fn read_from_store(&self) -> u64 {
        self.read_from_store
    }

    /// Returns the number of snapshots that the application has restored.
    #[must_use]
    pub const fn restored(&self) -> u64 {
        self.restored
    }

    /// Returns the state of the application.
    #[must_use]
    pub const fn application(&self) -> &AppState {
        &self.application
    }

    /// Whether a snapshot chunk waits for its result. The core accepts no frame until then.
    #[must_use]
    pub const fn holds_chunk(&self) -> bool {
        self.chunk.is_some()
    }

    /// Takes the events of the core.
    pub fn events(&mut self) -> Vec<Event> {
        std::iter::from_fn(|| self.raft.poll_event()).collect()
    }

    /// Restores the newest snapshot or applies the next entry. Returns `None` if neither is
    /// possible.
    fn next_applied(&mut self, disk: &Disk) -> Option<Applied> {
        let before = self.application;
        if let Some(snapshot) = self.raft.snapshot().copied().filter(|newest| newest.last.index > before.after.index) {
            let bytes = disk.snapshots().read(&snapshot).expect("the disk lacks the newest snapshot");
            self.application = AppState::decode(bytes).expect("a snapshot of this application");
            self.raft.handle_snapshot_restored(snapshot.last.index);
            self.applier.publish(snapshot.last.index.0);
            self.restored += 1;
            return Some(Applied { state: self.application, restored: true });
        }
        let (index, mut buffer) = (before.after.index.next(), [0; 8192]);
        if self.reader.committed(index.0) < index.0 {
            return None;
        }
        let record = match self.applier.reader().copy(index.0, &mut buffer) {
            Ok(copied) if copied.position.precedes(self.reader.flushed()) => &buffer[..copied.size],
            Ok(_) => return None,
            Err(_) => {
                self.read_from_store += 1;
                disk.read(index).expect("an entry is neither in the ring nor on the disk")
            }
        };
        let record = Record::parse(record).expect("a whole record");
        let after = EntryId { term: Term(record.header.term), index };
        self.application = AppState { after, chain: chain(before.chain, &record) };
        self.applier.publish(index.0);
        Some(Applied { state: self.application, restored: false })
    }

    /// Adds newly accepted records to the log, and checks that earlier ones did not change.
    fn absorb(&mut self, disk: &Disk) {
        let changes = self.raft.take_changes();
        self.pending_peers = NodeSet::from_bits(self.pending_peers.bits() | changes.peers.bits());
        let observed = Observed::of(self.raft);
        observed.assert_reported(&self.observed, changes);
        self.observed = observed;
        self.client_changes += u32::from(changes.has(Changes::CLIENTS));
        self.forwarder_changes += u32::from(changes.has(Changes::FORWARDER));
        let batch = self.flusher.gather(&mut self.scratch);
        for (place, record) in Records::new(&self.scratch[..batch.bytes]).enumerate() {
            let record = record.expect("the ring holds whole records");
            match self.pending.get(place) {
                Some(known) => assert_eq!(known, record.bytes, "an accepted record changed before it was durable"),
                None => {
                    if let Some(state) = disk.reset_state(&record) {
                        self.log = Log::after(state);
                    }
                    self.log.insert(&record);
                    self.pending.push_back(record.bytes.to_vec());
                }
            }
        }
        assert_eq!(self.log.last(), self.raft.status().last, "the ring lacks a record that the core has accepted");
    }
}
