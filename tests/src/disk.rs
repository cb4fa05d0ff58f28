//! The disk of a test node: whole records in the order in which they were written, and two
//! snapshots.

use std::collections::{BTreeMap, VecDeque};

use quoring_core::{
    Bootstrap, Capacity, ChunkResult, EntryId, Fingerprint, Generations, HardState, LogGenerations, LogIndex, Members,
    NodeSet, Recovered, Recovery, Snapshot, Term,
};
use quoring_ring::{DEFAULT_CRC32C, Kind, Record, Records};

use crate::log::{AppState, Log, generations_in};
use crate::{BOOTSTRAP_ID, CLUSTER};

/// The durable records and snapshots of a node. The default is a blank disk.
#[derive(Clone, Default, Debug)]
pub struct Disk {
    pub log: Log,
    /// The promise in the newest vote record that had one. Like the vote, it survives a purge.
    pub promise: quoring_core::Duration,
    /// The same for the commit index. A reset record cancels it.
    pub committed: LogIndex,
    /// The total and the free bytes that the disk reports. `None` means that it never fills.
    pub space: Option<(u64, u64)>,
    /// The newest snapshot.
    pub snapshot: Option<(Snapshot, Vec<u8>)>,
    /// The other slot holds the snapshot before it, or one that is being written.
    older: Option<(Snapshot, Vec<u8>)>,
    pub(crate) unfinished: Option<(EntryId, Vec<u8>)>,
    /// The states of all snapshots that were ever complete on this disk.
    states: BTreeMap<EntryId, AppState>,
    records: VecDeque<StoredRecord>,
    /// The number of records that were purged before them.
    purged: usize,
    /// The number of the newest record of each entry.
    newest: BTreeMap<LogIndex, usize>,
    hard: HardState,
    /// Whether the cluster existed before the node first starts.
    is_bootstrapped: bool,
}

#[derive(Clone, Debug)]
struct StoredRecord {
    bytes: Vec<u8>,
    index: Option<LogIndex>,
    /// What the header of a flash page would say if the page began with this record.
    before: (EntryId, HardState),
}

impl Disk {
    /// Returns the disk of a node of an existing cluster. Its log begins after `base`, which a
    /// snapshot covers.
    pub fn after(base: EntryId, voters: NodeSet) -> Self {
        let hard = HardState { is_voter: true, term: base.term, ..HardState::default() };
        let log = Log::after(AppState { after: base, chain: 0 });
        let mut disk = Self { is_bootstrapped: true, hard, log, ..Self::default() };
        if base.index > LogIndex::ZERO {
            let (snapshot, bytes) = disk.log.base.save(Members::voters(voters), 0, 0);
            disk.write_chunk(&snapshot, 0, &bytes);
        }
        disk
    }

    /// Returns a disk with the first records of a cluster of these voters.
    pub fn from_the_factory(voters: NodeSet) -> Self {
        let records = Bootstrap { id: BOOTSTRAP_ID, voters }.records(CLUSTER, DEFAULT_CRC32C);
        let mut disk = Self::default();
        Records::new(&records).flatten().for_each(|record| disk.push(record.bytes.to_vec()));
        disk
    }

    /// Appends a record, which must continue the log.
    pub fn push(&mut self, bytes: Vec<u8>) {
        let record = Record::parse(&bytes).expect("a whole record");
        let (term, last, hard) = (Term(record.header.term), self.log.end().after, self.hard);
        if record.header.kind == Kind::Vote {
            let new = HardState::decode(term, record.header.flags, record.header.index_low);
            let is_kept = hard.vote.is_none() || hard.vote == new.vote;
            assert!(term > hard.term || term == hard.term && is_kept, "a record changes the vote of a term");
            assert!(new.incarnation >= hard.incarnation, "the incarnation decreases: {new:?} after {hard:?}");
            self.hard.apply(&new);
            if let Some((promise, rest)) = record.payload.split_first_chunk() {
                self.promise.0 = u32::from_le_bytes(*promise).into();
                self.committed.0 = rest.first_chunk().map_or(0, |index| u64::from_le_bytes(*index));
                assert!(self.committed <= last.index.max(self.covered().index), "a commit index precedes its entries");
            }
        } else {
            self.hard.enter(term);
        }
        let index = self.log.insert(&record);
        if let Some(log) = self.reset_log(&record) {
            (self.log, self.newest) = (log, BTreeMap::new());
            self.committed = LogIndex::ZERO;
        } else if let Some(index) = index {
            self.newest.split_off(&index);
            self.newest.insert(index, self.purged + self.records.len());
        }
        self.records.push_back(StoredRecord { bytes, index, before: (last, hard) });
    }

    /// Returns the new log if the record resets it.
    pub fn reset_log(&self, record: &Record<'_>) -> Option<Log> {
        let entry = EntryId { term: Term(record.header.term), index: LogIndex(record.reset_index()?) };
        Some(Log::after(*self.states.get(&entry).expect("the log is reset to an entry that no snapshot covers")))
    }

    /// Removes up to `count` records, the oldest first: entries up to `allowed`, overwritten
    /// entries, and votes.
    pub fn purge(&mut self, allowed: LogIndex, count: usize) {
        for _ in 0..count.min(self.records.len()) {
            match self.records[0].index.filter(|index| self.newest.get(index) == Some(&self.purged)) {
                Some(index) if index > allowed => return,
                Some(index) => _ = self.newest.remove(&index),
                None => {}
            }
            self.records.pop_front();
            self.purged += 1;
        }
    }

    /// Writes a part of a snapshot. The first one replaces the older snapshot.
    pub fn write_chunk(&mut self, snapshot: &Snapshot, offset: u64, chunk: &[u8]) -> ChunkResult {
        if offset == 0 {
            (self.older, self.unfinished) = (None, Some((snapshot.last, Vec::new())));
        }
        let Some((last, bytes)) = &mut self.unfinished else { return ChunkResult::Discarded };
        if (*last, bytes.len() as u64) != (snapshot.last, offset) {
            return ChunkResult::Discarded;
        }
        bytes.extend(chunk);
        if bytes.len() as u64 == snapshot.length {
            if DEFAULT_CRC32C(0, bytes) != snapshot.checksum {
                return ChunkResult::Discarded;
            }
            // A hostile leader may send a snapshot of anything.
            let chain = AppState::restore(bytes).map_or(0, |state| state.chain);
            self.states.insert(snapshot.last, AppState { after: snapshot.last, chain });
            self.older = self.snapshot.replace((*snapshot, std::mem::take(bytes)));
            self.unfinished = None;
        }
        ChunkResult::Stored
    }

    /// Returns the generations in the newest snapshot.
    pub fn snapshot_generations(&self) -> Generations {
        self.snapshot.as_ref().map_or(Generations::FIRST, |(_, bytes)| generations_in(bytes))
    }

    /// Returns the generations that a core starts with.
    pub fn generations(&self) -> LogGenerations {
        self.read_log().generations(&self.snapshot_generations())
    }

    fn read_log(&self) -> Recovery {
        let mut recovery = Recovery::new(CLUSTER, DEFAULT_CRC32C);
        self.snapshot.iter().for_each(|(snapshot, _)| recovery.snapshot(snapshot));
        let (before, hard) = self.records.front().map_or((self.log.end().after, self.hard), |first| first.before);
        if before.index > LogIndex::ZERO || self.purged > 0 {
            recovery.start(before, &hard);
        }
        for stored in &self.records {
            recovery.record(&Record::parse(&stored.bytes).expect("whole records")).expect("records in order");
        }
        recovery
    }

    /// Returns the state that a core starts with, and checks that it has all that is durable.
    pub fn recover(&self) -> Recovered {
        let mut found = self.read_log().finish().expect("the snapshot does not cover what was purged (S3, S5)");
        if self.is_bootstrapped {
            found.hard.is_voter = self.hard.is_voter;
        }
        // The log of a cluster that existed before has no entry with the bootstrap id. That of a
        // replaced node is a copy of it.
        if self.is_bootstrapped || found.bootstrap_id == 0 && found.last > LogIndex::ZERO {
            found.bootstrap_id = BOOTSTRAP_ID;
        }
        let covered = self.covered();
        let has_covered = self.log.state(covered.index).is_some_and(|state| state.after == covered);
        let last = if has_covered || self.log.start() >= covered.index { self.log.last() } else { covered.index };
        assert_eq!((found.hard, found.last), (self.hard_state(), last), "recovery does not find what is durable (R15)");
        Recovered { promise: self.promise, committed: self.committed, generations: self.generations(), ..found }
    }

    /// Returns the index after which the entries on the disk begin.
    pub fn start(&self) -> LogIndex {
        self.newest.first_key_value().map_or(self.log.last(), |(first, _)| first.previous())
    }

    pub fn capacity(&self) -> Capacity {
        let (total, free) = self.space.unwrap_or((u64::MAX, u64::MAX));
        Capacity { total, free, start: self.start() }
    }

    /// Returns the newest record of an entry.
    pub fn read(&self, index: LogIndex) -> Option<&[u8]> {
        Some(&self.records[self.newest.get(&index)? - self.purged].bytes)
    }

    pub fn fingerprint(&self, index: LogIndex) -> Option<Fingerprint> {
        self.read(index).map(fingerprint)
    }

    /// Returns the bytes of a snapshot, or `None` if it is neither of the two.
    pub fn read_snapshot(&self, snapshot: &Snapshot) -> Option<&[u8]> {
        self.snapshot.iter().chain(&self.older).find(|saved| saved.0 == *snapshot).map(|saved| &saved.1[..])
    }

    /// Returns the last entry that the newest snapshot covers.
    pub fn covered(&self) -> EntryId {
        self.snapshot.as_ref().map_or(EntryId::ZERO, |(snapshot, _)| snapshot.last)
    }

    /// Returns term, vote and incarnation. A snapshot may be of a later term than the records.
    pub fn hard_state(&self) -> HardState {
        let mut hard = self.hard;
        hard.enter(self.covered().term);
        hard
    }
}

pub fn fingerprint(record: &[u8]) -> Fingerprint {
    let header = Record::parse(record).expect("a whole record").header;
    Fingerprint { term: Term(header.term), checksum: header.checksum }
}
