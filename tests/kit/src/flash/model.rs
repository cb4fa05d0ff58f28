//! A model of the expected content of a log, and random operations on it.

use std::collections::{BTreeMap, VecDeque};

use quoring_core::{LogIndex, Members, NodeSet, Snapshot};
use quoring_ports::{Geometry, LogStore};
use quoring_ring::{Kind, Record, Records};

use super::rig::{Found, MockLog, append, entry, fresh, now, random, snapshot, start, vote, vote_with_incarnation};

/// The expected content of a log.
#[derive(Clone, Debug, Default)]
pub struct Model {
    /// The entries by index: term and whole record.
    pub entries: BTreeMap<u64, (u32, Vec<u8>)>,
    /// The entry after which the log begins, from the last reset record.
    pub begin: (u32, u64),
    pub last: u64,
    pub term: u32,
    pub vote: u8,
    /// The highest incarnation that was ever written.
    pub incarnation: u32,
    pub snapshot: Option<(Snapshot, Vec<u8>)>,
    /// The last entry that may be removed.
    pub allowed: u64,
}

impl Model {
    pub fn apply(&mut self, bytes: &[u8]) {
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

    pub fn last_term(&self) -> u32 {
        self.entries.get(&self.last).map_or(self.begin.0, |entry| entry.0)
    }

    fn snapshot_index(&self) -> u64 {
        self.snapshot.as_ref().map_or(0, |(snapshot, _)| snapshot.last.index.0)
    }

    /// Compares the model with the result of a replay. The error is the difference.
    pub fn agrees(&self, found: &Found) -> Result<(), String> {
        let ensure = |holds: bool, what: &str| if holds { Ok(()) } else { Err(format!("wrong {what}")) };
        let snapshot = self.snapshot.as_ref().map(|(snapshot, _)| *snapshot);
        let covered = snapshot.map_or(0, |snapshot| snapshot.last.term.0);
        let (term, vote) = if covered > self.term { (covered, 0) } else { (self.term, self.vote) };
        ensure((found.term, found.vote, found.incarnation) == (term, vote, self.incarnation), "hard state")?;
        ensure(found.snapshot == snapshot, "snapshot")?;
        if let Some((_, bytes)) = &self.snapshot {
            ensure(found.snapshot_bytes == *bytes, "bytes of the snapshot")?;
            let last = self.snapshot_index();
            let here = if last == self.begin.1 { Some(self.begin.0) } else { self.entries.get(&last).map(|e| e.0) };
            if here != Some(covered) && last > found.start || last > self.last {
                return ensure(found.last == last, "last entry after a reset to the snapshot");
            }
        }
        ensure(found.last == self.last, "last entry")?;
        ensure(found.start <= self.allowed.max(self.begin.1), "first entry")?;
        let is_same = |index| found.entries.get(&index) == self.entries.get(&index).map(|(_, bytes)| bytes);
        ensure((found.start + 1..=self.last).all(is_same), "entries")
    }

    /// Appends a batch to the log and to the model.
    pub fn append(&mut self, log: &mut MockLog, batch: &[u8]) {
        append(log, batch);
        self.apply(batch);
    }
}

/// Returns a log after some random operations, and its model.
pub fn random_history(geometry: Geometry, seed: u64, steps: u32) -> (MockLog, Model) {
    let (mut log, mut model, mut ops) = (fresh(geometry), Model::default(), OpGenerator::new(random(seed)));
    for _ in 0..steps {
        let op = ops.next(&model, log.capacity().free);
        op.run(&mut log).unwrap();
        op.apply(&mut model);
    }
    (log, model)
}

/// An operation on a log.
#[derive(Clone, Debug)]
pub enum Op {
    Append(Vec<u8>),
    Purge(u64),
    Maintenance,
    Begin(Snapshot),
    Chunk(Snapshot, u64, Vec<u8>),
    Finish(Snapshot, Vec<u8>),
}

impl Op {
    pub fn run(&self, log: &mut impl LogStore) -> Result<(), String> {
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
    pub fn apply(&self, model: &mut Model) {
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
    pub fn outcomes(&self, model: &Model) -> Vec<Model> {
        let (mut outcomes, mut next) = (vec![model.clone()], model.clone());
        if let Self::Append(batch) = self {
            for record in Records::new(batch) {
                next.apply_record(&record.unwrap());
                outcomes.push(next.clone());
            }
        } else {
            self.apply(&mut next);
            outcomes.push(next);
        }
        outcomes
    }
}

/// A random generator of operations: appends, votes, truncations, own and received snapshots,
/// purges and maintenance.
pub struct OpGenerator<R> {
    random: R,
    ops: VecDeque<Op>,
    /// Nothing may be removed for some time, so the log must merge pages with dead records.
    keeps_all: bool,
}

impl<R: FnMut(u64) -> u64> OpGenerator<R> {
    pub fn new(random: R) -> Self {
        Self { random, ops: VecDeque::new(), keeps_all: true }
    }

    /// Returns the next operation for a log that matches `model` and has `free` bytes.
    pub fn next(&mut self, model: &Model, free: u64) -> Op {
        if self.ops.is_empty() {
            self.think(model, free);
        }
        self.ops.pop_front().unwrap_or(Op::Maintenance)
    }

    /// Discards unfinished operations, as a restart does. If the snapshot is newer than the log, a
    /// reset record follows.
    pub fn restart(&mut self, model: &Model) {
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
                let vote = vote_with_incarnation(term, 0x80 | random(3) as u8, model.incarnation + term % 2);
                self.ops.push_back(Op::Append(vote));
            }
            5 => {
                let term = model.term + 1;
                let last = (term, model.last + 1 + random(50));
                self.snapshot(last);
                self.ops.push_back(Op::Append([vote(term, 0), start(last.0, last.1)].concat()));
            }
            6..8 => self.save(model),
            8 => self.ops.push_back(Op::Purge(model.snapshot_index())),
            _ if low => {
                self.save(model);
                self.ops.push_back(Op::Maintenance);
            }
            kind => {
                let committed = model.snapshot_index().max(model.begin.1);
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
        if model.last > model.snapshot_index() {
            self.snapshot((model.last_term(), model.last));
            self.ops.push_back(Op::Purge(model.last));
        }
    }

    fn snapshot(&mut self, last: (u32, u64)) {
        let random = &mut self.random;
        let length = random(400);
        let bytes: Vec<u8> = (0..length).map(|_| random(256) as u8).collect();
        let members =
            Members { outgoing: NodeSet::first(2), learners: NodeSet::from_bits(8), ..snapshot(last, b"").members };
        let snapshot = Snapshot { members, ..snapshot(last, &bytes) };
        self.ops.push_back(Op::Begin(snapshot));
        for (number, chunk) in bytes.chunks(90).enumerate() {
            self.ops.push_back(Op::Chunk(snapshot, number as u64 * 90, chunk.to_vec()));
        }
        self.ops.push_back(Op::Finish(snapshot, bytes));
    }
}
