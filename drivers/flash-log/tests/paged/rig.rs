//! A log on a mock medium, records for it, and a model of its expected content.

use std::collections::BTreeMap;
use std::future::Future;
use std::pin::pin;
use std::task::{Context, Poll, Waker};

use quoring_core::{ClusterId, EntryId, LogIndex, Members, NodeId, NodeSet, Recovery, Snapshot, Term};
use quoring_flash_log::mock::{self, MockFlash};
use quoring_flash_log::paged::{Error, Layout, Owner, PagedLog};
use quoring_ports::{Geometry, LogStore, ReadError};
use quoring_ring::{Checksum, DEFAULT_CRC32C, Header, Kind, Record, Records};

/// The largest record of these tests.
pub(crate) const RECORD: usize = 64;
/// A log of up to 8 pages on a medium with any word size.
pub(crate) type Log = PagedLog<MockFlash, 8, 256, RECORD>;
pub(crate) type Failure = Error<mock::Error>;

pub(crate) const CLUSTER: ClusterId = ClusterId(0xC1A5_7E12);
pub(crate) const LAYOUT: Layout = Layout { log_pages: 4, snapshot_pages: 2 };

pub(crate) fn owner() -> Owner {
    Owner { cluster: CLUSTER, node: NodeId::new(3).unwrap() }
}

/// A medium for [`LAYOUT`].
pub(crate) const fn geometry(word: u32, erased: Option<u8>) -> Geometry {
    let page = if word > 32 { 3328 } else { 768 };
    Geometry { word, page, pages: 8, erased, ordered: true }
}

/// Polls a future once. All futures of a mock medium are ready at once.
pub(crate) fn now<F: Future>(future: F) -> F::Output {
    match pin!(future).poll(&mut Context::from_waker(Waker::noop())) {
        Poll::Ready(output) => output,
        Poll::Pending => panic!("a mock medium never waits"),
    }
}

pub(crate) fn open(flash: MockFlash, layout: Layout) -> Log {
    PagedLog::new(flash, owner(), layout).unwrap()
}

/// Returns a generator of random numbers below a bound.
pub(crate) fn random(mut seed: u64) -> impl FnMut(u64) -> u64 {
    move |below| {
        seed = seed.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        (seed >> 33) % below
    }
}

pub(crate) fn record(kind: Kind, term: u32, index: u64, flags: u8, payload: &[u8]) -> Vec<u8> {
    let mut header = Header { checksum: 0, term, index_low: index as u32, len: payload.len() as u16, kind, flags };
    header.checksum = Checksum::new(CLUSTER.0, DEFAULT_CRC32C).of(&header, (index >> 32) as u32, payload);
    let mut bytes = [&header.encode(), payload].concat();
    bytes.resize(header.size(), 0);
    bytes
}

pub(crate) fn entry(term: u32, index: u64, payload: &[u8]) -> Vec<u8> {
    record(Kind::Command, term, index, 0, payload)
}

pub(crate) fn vote(term: u32, flags: u8) -> Vec<u8> {
    vote_with_incarnation(term, flags, 0)
}

/// Returns a vote record with an incarnation.
pub(crate) fn vote_with_incarnation(term: u32, flags: u8, incarnation: u32) -> Vec<u8> {
    record(Kind::Vote, term, incarnation.into(), flags, b"")
}

pub(crate) fn start(term: u32, index: u64) -> Vec<u8> {
    record(Kind::Reset, term, 0, 0, &index.to_le_bytes())
}

pub(crate) fn snapshot(last: (u32, u64), bytes: &[u8]) -> Snapshot {
    Snapshot {
        last: EntryId { term: Term(last.0), index: LogIndex(last.1) },
        length: bytes.len() as u64,
        checksum: DEFAULT_CRC32C(0, bytes),
        bootstrap_id: std::num::NonZeroU32::MIN,
        members: Members::voters(NodeSet::first(3)),
    }
}

/// The expected content of a log.
#[derive(Clone, Debug, Default)]
pub(crate) struct Model {
    /// The entries by index: term and whole record.
    pub(crate) entries: BTreeMap<u64, (u32, Vec<u8>)>,
    /// The entry after which the log begins, from the last reset record.
    pub(crate) begin: (u32, u64),
    pub(crate) last: u64,
    pub(crate) term: u32,
    pub(crate) vote: u8,
    /// The highest incarnation that was ever written.
    pub(crate) incarnation: u32,
    pub(crate) snapshot: Option<(Snapshot, Vec<u8>)>,
    /// The last entry that may be removed.
    pub(crate) allowed: u64,
}

impl Model {
    pub(crate) fn apply(&mut self, bytes: &[u8]) {
        for record in Records::new(bytes) {
            self.apply_record(&record.unwrap());
        }
    }

    fn apply_record(&mut self, record: &Record<'_>) {
        let term = record.header.term;
        if term > self.term {
            (self.term, self.vote) = (term, 0);
        }
        match record.header.kind {
            Kind::Vote => {
                self.incarnation = self.incarnation.max(record.header.index_low);
                if term == self.term && record.header.flags != 0 {
                    self.vote = record.header.flags;
                }
            }
            Kind::Reset => {
                self.begin = (term, record.reset_index().unwrap());
                self.last = self.begin.1;
                self.entries.clear();
            }
            _ => {
                let index = quoring_ring::extend(self.last, record.header.index_low);
                drop(self.entries.split_off(&index));
                self.entries.insert(index, (term, record.bytes.to_vec()));
                self.last = index;
            }
        }
    }

    pub(crate) fn last_term(&self) -> u32 {
        self.entries.get(&self.last).map_or(self.begin.0, |entry| entry.0)
    }

    /// Compares the model with the result of a recovery. The error is the difference.
    pub(crate) fn agrees(&self, found: &Found) -> Result<(), String> {
        let state = (found.term, found.vote, found.incarnation, found.snapshot);
        let snapshot = self.snapshot.as_ref().map(|(snapshot, _)| *snapshot);
        let covered = snapshot.map_or(0, |snapshot| snapshot.last.term.0);
        let (term, vote) = if covered > self.term { (covered, 0) } else { (self.term, self.vote) };
        let expected = (term, vote, self.incarnation, snapshot);
        if state != expected {
            return Err(format!("found {state:?}, not {expected:?}"));
        }
        if let Some((snapshot, bytes)) = &self.snapshot {
            if found.snapshot_bytes != *bytes {
                return Err("the snapshot has other bytes".into());
            }
            let (last, term) = (snapshot.last.index.0, snapshot.last.term.0);
            let here = if last == self.begin.1 { Some(self.begin.0) } else { self.entries.get(&last).map(|e| e.0) };
            if here != Some(term) && last > found.start || last > self.last {
                // The log is reset to the snapshot.
                return if found.last == last {
                    Ok(())
                } else {
                    Err(format!("last entry {} after a snapshot up to {last}", found.last))
                };
            }
        }
        if found.last != self.last {
            return Err(format!("last entry {}, not {}", found.last, self.last));
        }
        if found.start > self.allowed.max(self.begin.1) {
            return Err(format!(
                "the log begins after {}, but only entries up to {} may be removed",
                found.start, self.allowed
            ));
        }
        for index in found.start + 1..=self.last {
            if found.entries.get(&index) != self.entries.get(&index).map(|(_, bytes)| bytes) {
                return Err(format!("entry {index} differs"));
            }
        }
        Ok(())
    }
}

/// The result of a recovery and of reading all entries.
#[derive(Clone, Debug)]
pub(crate) struct Found {
    pub(crate) start: u64,
    pub(crate) last: u64,
    pub(crate) term: u32,
    pub(crate) vote: u8,
    pub(crate) incarnation: u32,
    pub(crate) entries: BTreeMap<u64, Vec<u8>>,
    pub(crate) snapshot: Option<Snapshot>,
    pub(crate) snapshot_bytes: Vec<u8>,
}

/// The reason why a recovery failed.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Refusal {
    Store(Failure),
    Hole,
}

/// Recovers the log and reads all of it.
pub(crate) fn recover(log: &mut Log) -> Result<Found, Refusal> {
    let mut recovery = Recovery::new(CLUSTER, DEFAULT_CRC32C);
    now(log.recover(&mut recovery)).map_err(Refusal::Store)?;
    let recovered = recovery.finish().map_err(|_| Refusal::Hole)?;
    // A node does the same at its start.
    log.purge(recovered.purgeable());
    log.assert_invariants();
    let mut found = Found {
        start: recovered.start.index.0,
        last: recovered.last.0,
        term: recovered.hard.term.0,
        vote: recovered.hard.vote.map_or(0, |node| 0x80 | node.get()),
        incarnation: recovered.hard.incarnation,
        entries: BTreeMap::new(),
        snapshot: recovered.snapshot,
        snapshot_bytes: Vec::new(),
    };
    if !recovered.needs_reset {
        assert_eq!(log.capacity().start.0, found.start);
        for index in found.start + 1..=found.last {
            let bytes = read(log, index).map_err(|error| match error {
                ReadError::Store(error) => Refusal::Store(error),
                other => panic!("entry {index} of {found:?}: {other:?}"),
            })?;
            found.entries.insert(index, bytes);
        }
    }
    if let Some(snapshot) = found.snapshot {
        found.snapshot_bytes = read_snapshot(log, &snapshot);
    }
    Ok(found)
}

pub(crate) fn read(log: &mut Log, index: u64) -> Result<Vec<u8>, ReadError<Failure>> {
    let mut buffer = [0; RECORD];
    let size = now(log.read(LogIndex(index), &mut buffer))?;
    Ok(buffer[..size].to_vec())
}

pub(crate) fn read_snapshot(log: &mut Log, snapshot: &Snapshot) -> Vec<u8> {
    let (mut bytes, mut buffer) = (Vec::new(), [0; 50]);
    loop {
        match now(log.read_snapshot(snapshot, bytes.len() as u64, &mut buffer)).unwrap() {
            0 => return bytes,
            count => bytes.extend(&buffer[..count]),
        }
    }
}

/// An operation on a log.
#[derive(Clone, Debug)]
pub(crate) enum Op {
    Append(Vec<u8>),
    Purge(u64),
    Maintenance,
    Begin(Snapshot),
    Chunk(Snapshot, u64, Vec<u8>),
    Finish(Snapshot, Vec<u8>),
}

impl Op {
    pub(crate) fn run(&self, log: &mut impl LogStore) -> Result<(), String> {
        let text = |error: &dyn std::fmt::Debug| format!("{error:?}");
        match self {
            Self::Append(batch) => now(log.append(batch)).map_err(|e| text(&e)),
            Self::Purge(index) => {
                log.purge(LogIndex(*index));
                Ok(())
            }
            Self::Maintenance => now(log.maintain()).map(drop).map_err(|e| text(&e)),
            Self::Begin(snapshot) => now(log.begin_snapshot(snapshot.last)).map_err(|e| text(&e)),
            Self::Chunk(snapshot, offset, bytes) => {
                now(log.write_snapshot(snapshot.last, *offset, bytes)).map_err(|e| text(&e))
            }
            Self::Finish(snapshot, _) => now(log.finish_snapshot(snapshot)).map_err(|e| text(&e)),
        }
    }

    /// Applies the completed operation to the model.
    pub(crate) fn apply(&self, model: &mut Model) {
        match self {
            Self::Append(batch) => model.apply(batch),
            Self::Purge(index) => model.allowed = model.allowed.max(*index),
            Self::Finish(snapshot, bytes) => {
                model.snapshot = Some((*snapshot, bytes.clone()));
                model.allowed = model.allowed.max(snapshot.last.index.0);
            }
            Self::Maintenance | Self::Begin(_) | Self::Chunk(..) => {}
        }
    }

    /// Returns the possible results of an interrupted operation: no effect, the full one, and for a
    /// batch each prefix of its records.
    pub(crate) fn outcomes(&self, model: &Model) -> Vec<Model> {
        let mut outcomes = vec![model.clone()];
        match self {
            Self::Append(batch) => {
                let mut next = model.clone();
                for record in Records::new(batch) {
                    next.apply_record(&record.unwrap());
                    outcomes.push(next.clone());
                }
            }
            _ => {
                let mut next = model.clone();
                self.apply(&mut next);
                outcomes.push(next);
            }
        }
        outcomes
    }
}

/// A random generator of operations: appends, votes, truncations, own and received snapshots,
/// purges and maintenance.
pub(crate) struct OpGenerator<R> {
    random: R,
    ops: std::collections::VecDeque<Op>,
    /// Nothing may be removed for some time, so the log must merge pages with dead records.
    keeps_all: bool,
}

impl<R: FnMut(u64) -> u64> OpGenerator<R> {
    pub(crate) fn new(random: R) -> Self {
        Self { random, ops: std::collections::VecDeque::new(), keeps_all: true }
    }

    /// Returns the next operation for a log that matches `model` and has `free` bytes.
    pub(crate) fn next(&mut self, model: &Model, free: u64) -> Op {
        if self.ops.is_empty() {
            self.think(model, free);
        }
        self.ops.pop_front().unwrap_or(Op::Maintenance)
    }

    /// Discards unfinished operations, as a restart does. If the snapshot is newer than the log, a
    /// reset record follows.
    pub(crate) fn restart(&mut self, model: &Model) {
        self.ops.clear();
        if let Some((snapshot, _)) = &model.snapshot
            && snapshot.last.index.0 > model.last
        {
            self.ops.push_back(Op::Append(start(snapshot.last.term.0, snapshot.last.index.0)));
        }
    }

    fn think(&mut self, model: &Model, free: u64) {
        let random = &mut self.random;
        self.keeps_all ^= random(40) == 0;
        let keeps_all = self.keeps_all;
        let low = free < 400;
        match random(20) {
            0..2 => self.ops.push_back(Op::Maintenance),
            5..9 if keeps_all => self.ops.push_back(Op::Maintenance),
            10.. if keeps_all && low => {
                // Some votes repeat the newest incarnation, others have none.
                let incarnation = |more| (more % 2) * model.incarnation;
                let votes =
                    (1..=8).map(|more| Op::Append(vote_with_incarnation(model.term + more, 0x80, incarnation(more))));
                self.ops.extend(votes);
            }
            9 if keeps_all && low && free < 64 => self.ops.push_back(Op::Maintenance),
            2..5 => {
                let term = model.term + 1;
                self.ops.push_back(Op::Append(vote_with_incarnation(
                    term,
                    0x80 | random(3) as u8,
                    model.incarnation + term % 2,
                )));
            }
            5 => {
                let term = model.term + 1;
                let last = (term, model.last + 1 + random(50));
                self.snapshot(last);
                self.ops.push_back(Op::Append([vote(term, 0), start(last.0, last.1)].concat()));
            }
            6..8 => self.save(model),
            8 => self.ops.push_back(Op::Purge(model.snapshot.as_ref().map_or(0, |(s, _)| s.last.index.0))),
            _ if low => {
                self.save(model);
                self.ops.push_back(Op::Maintenance);
            }
            kind => {
                let committed = model.snapshot.as_ref().map_or(0, |(s, _)| s.last.index.0).max(model.begin.1);
                let (mut next, mut term) = (model.last + 1, model.term.max(1));
                if kind == 9 && model.last > committed {
                    next = committed + 1 + random(model.last - committed);
                    term += 1;
                }
                let mut batch = Vec::new();
                for number in 0..1 + random(4) {
                    if batch.len() as u64 + 80 > free {
                        break;
                    }
                    if random(6) == 0 && number > 0 {
                        // An incarnation counts even if its record has an older term.
                        let (older, incarnation) = (term % 2, model.incarnation + number as u32);
                        batch.extend(vote_with_incarnation(term - older, 0x81, incarnation));
                    }
                    let payload: Vec<u8> = match random(4) {
                        0 => vec![0xFF; random(49) as usize],
                        1 => vec![0; random(49) as usize],
                        _ => (0..random(49)).map(|_| random(256) as u8).collect(),
                    };
                    batch.extend(entry(term, next, &payload));
                    next += 1;
                }
                self.ops.push_back(if batch.is_empty() { Op::Maintenance } else { Op::Append(batch) });
            }
        }
    }

    /// Takes a snapshot of the log and allows the removal of its entries.
    fn save(&mut self, model: &Model) {
        let newest = model.snapshot.as_ref().map_or(0, |(snapshot, _)| snapshot.last.index.0);
        if model.last > newest {
            self.snapshot((model.last_term(), model.last));
            self.ops.push_back(Op::Purge(model.last));
        }
    }

    fn snapshot(&mut self, last: (u32, u64)) {
        let random = &mut self.random;
        let length = random(400);
        let bytes: Vec<u8> = (0..length).map(|_| random(256) as u8).collect();
        let snapshot = snapshot(last, &bytes);
        self.ops.push_back(Op::Begin(snapshot));
        for (number, chunk) in bytes.chunks(90).enumerate() {
            self.ops.push_back(Op::Chunk(snapshot, number as u64 * 90, chunk.to_vec()));
        }
        self.ops.push_back(Op::Finish(snapshot, bytes));
    }
}
