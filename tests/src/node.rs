//! A test node: a core with its ring buffer, the records that wait to be written, and the disk.

mod memory;

use std::collections::{BTreeMap, VecDeque};
use std::fmt;

use quoring_core::{Changes, Chunk, ChunkResult, Handled, Instant, LogIndex, NodeSet, Raft, Role, Snapshot, Status};
use quoring_ring::{Position, Reader, Record, Records};

use self::memory::{OwnedParts, Parts};
use crate::disk::Disk;
use crate::log::{AppState, Log};
use crate::{Id, Settings};

/// A node, which is running or down.
#[derive(Default)]
pub struct Node {
    pub id: Id,
    /// What survives a power cut.
    pub disk: Disk,
    /// What does not.
    pub running: Option<Running>,
    /// The drift of its clock in parts per million. Set it before the node starts.
    pub drift: i64,
    /// Whether it flushes, applies and stores snapshot chunks only when the test says so.
    pub holds_disk: bool,
    pub holds_application: bool,
    pub holds_chunks: bool,
}

/// The volatile state of a running node.
pub struct Running {
    parts: OwnedParts,
    /// The log with everything that was accepted, durable or not.
    pub log: Log,
    /// The accepted records that the core does not know to be durable. Entries have an index.
    pub pending: VecDeque<(Vec<u8>, Option<LogIndex>)>,
    /// The number of records flushed since the start, which is the number of the first pending one.
    flushed: usize,
    /// The disk writes that are not complete: the ring position and the record at which each ends.
    writes: BTreeMap<u32, (Position, usize)>,
    /// A chunk of the leader's snapshot, with the result of its write. The core accepts no message
    /// until it gets that result.
    pub chunk: Option<(Chunk, Vec<u8>, Option<ChunkResult>)>,
    application: AppState,
    /// The number of entries that the application had to read from the disk.
    pub read_from_store: u64,
    /// Peers for which the core has reported messages that were not sent yet.
    pub pending_peers: NodeSet,
    /// How often the core has reported changes for its own clients, and of the forwarder.
    pub client_changes: u32,
    pub forwarder_changes: u32,
    /// The status and the deadline after the previous input.
    observed: (Status, Option<Instant>),
    scratch: Vec<u8>,
}

impl Node {
    /// Starts the node from what its disk holds.
    pub fn start(&mut self, settings: &Settings, now: Instant) {
        let mut parts = OwnedParts::start(self.id, settings, self.disk.recover(), now);
        let observed = parts.change(|Parts { raft, .. }| {
            raft.handle_capacity(&self.disk.capacity());
            (raft.status(), raft.poll_timeout())
        });
        self.running = Some(Running {
            parts,
            observed,
            log: self.disk.log.clone(),
            pending: VecDeque::new(),
            flushed: 0,
            writes: BTreeMap::new(),
            chunk: None,
            application: AppState::default(),
            read_from_store: 0,
            pending_peers: NodeSet::EMPTY,
            client_changes: 0,
            forwarder_changes: 0,
            scratch: vec![0; settings.ring.0 * 8 + 64],
        });
        self.call(|_| ());
    }

    /// Cuts the power. Of the records that the core does not know to be durable, the first `kept`
    /// are durable all the same, and `torn` bytes of the next one.
    pub fn crash(&mut self, kept: usize, torn: usize) {
        let Some(mut running) = self.running.take() else { return };
        let mut pending = running.pending.drain(..).map(|(bytes, _)| bytes);
        pending.by_ref().take(kept).for_each(|record| self.disk.push(record));
        assert!(pending.next().is_none_or(|next| Record::parse(&next[..torn]).is_err()), "the torn record is whole");
        self.disk.unfinished = None;
    }

    /// Calls the core, and checks what it reports.
    pub fn call<T>(&mut self, call: impl FnOnce(&mut Raft<'_>) -> T) -> T {
        let running = self.running.as_mut().expect("the node runs");
        let result = running.call(call);
        running.take_changes();
        running.take_records(&self.disk);
        result
    }

    /// Passes a message to the core. Reads the terms that the core has forgotten from the disk. A
    /// snapshot chunk waits for [`store_chunk`](Self::store_chunk).
    pub fn receive(&mut self, now: Instant, bytes: &[u8]) {
        let Some(running) = &mut self.running else { return };
        for _ in 0..bytes.len() + 2 {
            match running.call(|raft| raft.handle_message(now, bytes)) {
                Ok(Handled::NeedsFingerprint(index)) => {
                    match self.disk.fingerprint(index) {
                        Some(fingerprint) => running.call(|raft| raft.provide_fingerprint(index, fingerprint)),
                        None => assert!(index <= running.raft().log_start(), "the disk lacks entry {index}"),
                    }
                    continue;
                }
                Ok(Handled::CommittedConflict(_) | Handled::DuplicateId) => running.call(|raft| raft.halt()),
                Ok(Handled::Chunk(chunk)) => running.chunk = Some((chunk, bytes[chunk.at..][..chunk.len].into(), None)),
                Ok(Handled::Done) | Err(_) => {}
            }
            return self.call(|_| ());
        }
        panic!("node {} asks for terms without end", self.id);
    }

    /// Writes the received snapshot chunk to the disk, if there is one to write.
    pub fn store_chunk(&mut self) -> Option<ChunkResult> {
        let (chunk, bytes, result @ None) = self.running.as_mut()?.chunk.as_mut()? else { return None };
        Some(*result.insert(self.disk.write_chunk(&chunk.snapshot, chunk.offset, bytes)))
    }

    /// Reports the result of that write to the core, if there is one.
    pub fn report_chunk(&mut self, now: Instant) -> Option<(Chunk, ChunkResult)> {
        let (chunk, _, result) = self.running.as_mut()?.chunk.take_if(|(.., result)| result.is_some())?;
        let result = result?;
        let generations = self.disk.snapshot_generations();
        self.call(|raft| {
            if result == ChunkResult::Stored && chunk.is_last() {
                raft.handle_snapshot_generations(chunk.snapshot.last, &generations);
            }
            raft.handle_chunk(now, &chunk, result);
        });
        Some((chunk, result))
    }

    /// Saves a snapshot of the application, padded with `filler` to at least `length` bytes.
    /// Returns `None` if nothing was applied since the last one.
    pub fn save(&mut self, length: usize, filler: u8) -> Option<Snapshot> {
        let state =
            Some(self.running.as_ref()?.application).filter(|new| new.after.index > self.disk.covered().index)?;
        let (raft, last) = (self.raft(), state.after.index);
        let (snapshot, bytes) = state.save_with(raft.members_at(last)?, &raft.generations_at(last)?, length, filler);
        self.disk.write_chunk(&snapshot, 0, &bytes);
        self.call(|raft| raft.handle_snapshot_saved(&snapshot));
        Some(snapshot)
    }

    /// Removes up to `count` purgeable records from the disk. Returns where its log now begins.
    pub fn purge(&mut self, count: usize) -> LogIndex {
        self.disk.purge(self.raft().purgeable(), count);
        let capacity = self.disk.capacity();
        self.call(|raft| raft.handle_capacity(&capacity));
        capacity.start
    }

    /// Starts a disk write of up to `records` pending records, if there are any.
    pub fn write(&mut self, number: u32, records: usize) -> Option<()> {
        let running = self.running.as_mut()?;
        let records = Some(records.min(running.pending.len())).filter(|&records| records > 0)?;
        let bytes = running.pending.iter().take(records).map(|(bytes, _)| bytes.len()).sum();
        let batch = running.parts.change(|parts| parts.flusher.gather(&mut running.scratch[..bytes]));
        assert_eq!(batch.bytes, bytes, "the flusher gathers part of a record");
        running.writes.insert(number, (batch.end, running.flushed + records));
        Some(())
    }

    /// Completes a disk write and reports it to the core. Returns how many records became durable.
    pub fn complete(&mut self, now: Instant, number: u32) -> usize {
        let (done, capacity) = (self.complete_unreported(number), self.disk.capacity());
        self.call(|raft| {
            raft.handle_capacity(&capacity);
            raft.handle_flushed(now);
        });
        done
    }

    /// Completes a disk write and moves `flushed`, but does not call the core.
    pub fn complete_unreported(&mut self, number: u32) -> usize {
        let running = self.running.as_mut().expect("the node runs");
        let (end, end_record) = running.writes.remove(&number).expect("a write that is not complete");
        let (before, done) = (running.reader().flushed(), end_record.saturating_sub(running.flushed));
        running.parts.change(|parts| parts.flusher.publish(end));
        assert_eq!(running.reader().flushed() != before, done > 0, "`flushed` moves only if records became durable");
        running.flushed += done;
        running.pending.drain(..done).for_each(|(bytes, _)| self.disk.push(bytes));
        done
    }

    /// Writes up to `records` pending records at once. Returns how many.
    pub fn flush(&mut self, now: Instant, records: usize) -> usize {
        self.write(0, records).map_or(0, |()| self.complete(now, 0))
    }

    /// Restores the newest snapshot if it covers more than was applied, and then applies all
    /// entries that are committed and durable. Returns the state after each step.
    pub fn apply(&mut self) -> Vec<AppState> {
        let states: Vec<_> = std::iter::from_fn(|| self.running.as_mut()?.apply_next(&self.disk)).collect();
        if !states.is_empty() {
            self.call(|raft| raft.handle_applied());
        }
        states
    }

    pub fn running(&self) -> &Running {
        self.running.as_ref().expect("the node runs")
    }

    pub fn raft(&self) -> &Raft<'_> {
        self.running().raft()
    }

    pub fn status(&self) -> Status {
        self.raft().status()
    }

    pub const fn is_running(&self) -> bool {
        self.running.is_some()
    }

    pub fn is_leader(&self) -> bool {
        self.is_running() && self.raft().leads().is_some()
    }

    pub fn has_chunk(&self) -> bool {
        self.is_running() && self.running().chunk.is_some()
    }

    /// Returns the time that its clock shows.
    pub fn clock(&self, true_time: Instant) -> Instant {
        Instant((i128::from(true_time.0) * i128::from(1_000_000 + self.drift) / 1_000_000) as u64)
    }

    /// Returns the first true time at which its clock shows `time`.
    pub fn true_time(&self, time: Instant) -> Instant {
        Instant((u128::from(time.0) * 1_000_000).div_ceil((1_000_000 + self.drift) as u128) as u64)
    }

    /// Returns the true time of its next deadline.
    pub fn deadline(&self) -> Option<Instant> {
        Some(self.true_time(self.running.as_ref()?.raft().poll_timeout()?))
    }

    /// Returns the true time at which the output lease ends that its application sees.
    pub fn lease_end(&self) -> Instant {
        self.true_time(Instant(self.running.as_ref().map_or(0, |running| running.reader().lease())))
    }
}

impl Running {
    pub fn raft(&self) -> &Raft<'_> {
        &self.parts.borrow_dependent().raft
    }

    pub fn reader(&self) -> Reader<'_> {
        self.parts.borrow_dependent().reader
    }

    /// Calls the core. Unlike [`Node::call`], it leaves the changes and the records to the caller.
    pub fn call<T>(&mut self, call: impl FnOnce(&mut Raft<'_>) -> T) -> T {
        self.parts.change(|parts| call(&mut parts.raft))
    }

    /// Restores the newest snapshot or applies the next entry, if one of these is possible.
    fn apply_next(&mut self, disk: &Disk) -> Option<AppState> {
        let index = self.application.after.index.next();
        if let Some(snapshot) = self.raft().snapshot().copied().filter(|newest| newest.last.index >= index) {
            let bytes = disk.read_snapshot(&snapshot).expect("the disk lacks the newest snapshot");
            self.application = AppState::restore(bytes).expect("a snapshot of this application");
            self.call(|raft| raft.handle_snapshot_restored(snapshot.last.index));
        } else if self.reader().committed(index.0) >= index.0 {
            let bytes = match self.parts.borrow_dependent().applier.reader().copy(index.0, &mut self.scratch) {
                Ok(copied) if copied.position.precedes(self.reader().flushed()) => &self.scratch[..copied.size],
                Ok(_) => return None,
                Err(_) => {
                    self.read_from_store += 1;
                    disk.read(index).expect("an entry is neither in the ring nor on the disk")
                }
            };
            self.application = self.application.apply(&Record::parse(bytes).expect("a whole record"));
        } else {
            return None;
        }
        self.parts.change(|parts| parts.applier.publish(self.application.after.index.0));
        Some(self.application)
    }

    /// Checks that the core reports each change of what drivers read only after a report.
    fn take_changes(&mut self) {
        let changes = self.call(|raft| raft.take_changes());
        let (new, deadline) = (self.raft().status(), self.raft().poll_timeout());
        let (old, armed) = std::mem::replace(&mut self.observed, (new, deadline));
        let shown =
            |status: Status| (status.role, status.leader.zip(Some(status.term)), status.members, status.is_recovering);
        for (what, flag, has_changed) in [
            ("an earlier deadline", Changes::DEADLINE, deadline.is_some() && deadline < armed),
            ("lost leadership", Changes::RESIGNED, old.role == Role::Leader && self.raft().leads() != Some(old.term)),
            ("another leader", Changes::LEADER, (old.term, old.leader) != (new.term, new.leader)),
            ("another status", Changes::STATUS, shown(old) != shown(new)),
            ("accepted records", Changes::ACCEPTED, old.accepted != new.accepted),
            ("committed entries", Changes::COMMITTED, old.committed != new.committed),
        ] {
            assert!(!has_changed || changes.has(flag), "the core does not report {what}: {changes:?}");
        }
        self.pending_peers = self.pending_peers.union(changes.peers);
        self.client_changes += u32::from(changes.has(Changes::CLIENTS));
        self.forwarder_changes += u32::from(changes.has(Changes::FORWARDER));
    }

    /// Adds newly accepted records to the log, and checks that earlier ones did not change.
    fn take_records(&mut self, disk: &Disk) {
        let batch = self.parts.change(|parts| parts.flusher.gather(&mut self.scratch));
        for (place, record) in Records::new(&self.scratch[..batch.bytes]).enumerate() {
            let record = record.expect("the ring holds whole records");
            if let Some((known, _)) = self.pending.get(place) {
                assert_eq!(known, record.bytes, "an accepted record changed before it was durable");
                continue;
            }
            if let Some(log) = disk.reset_log(&record) {
                self.log = log;
            }
            self.pending.push_back((record.bytes.to_vec(), self.log.insert(&record)));
        }
        assert_eq!(self.log.last(), self.observed.0.last, "the ring lacks a record that the core has accepted");
    }
}

/// The status line of scripts: `1 leads term 3: .. 1-2 | 3-3, committed 2, snapshot 1`.
impl fmt::Display for Node {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let snapshot = |last: LogIndex| if last.0 > 0 { format!(", snapshot {last}") } else { String::new() };
        let Some(running) = &self.running else {
            let log = self.disk.log.show(self.disk.start(), self.disk.log.last());
            return write!(f, "{} is down: {log}{}", self.id, snapshot(self.disk.covered().index));
        };
        let status @ Status { id, term, committed, applied, .. } = self.status();
        let role = match (status.role, status.leader) {
            (Role::Leader, _) => "leads",
            (Role::Follower, Some(leader)) => &format!("follows {leader} in"),
            (Role::Follower, None) => "follows no leader in",
            (Role::PreCandidate, _) => "is a pre-candidate in",
            (Role::Candidate, _) => "is a candidate in",
            (Role::Halted, _) => "has halted in",
        };
        let log = running.log.show(status.start, status.durable);
        let applied = if applied == committed { String::new() } else { format!(", applied {applied}") };
        write!(f, "{id} {role} term {term}: {log}, committed {committed}{applied}{}", snapshot(status.snapshot))
    }
}
