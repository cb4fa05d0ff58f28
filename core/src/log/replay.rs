//! Replay of a node's stored log at startup. The public types call it recovery. Elsewhere in the
//! core, *recovery* means that a node without a log fetches it from the other nodes: see
//! `raft/rejoin/recover.rs`.

use core::fmt;

use quoring_ring::{Checksum, Crc32c, Header, Kind, Origin, Position, Record, RecordError, extend};

use super::Membership;
use super::generations::{Generations, LogGenerations, NewGeneration};
use super::hard_state::HardState;
use super::snapshot::Snapshot;
use super::term_cache::TermCache;
#[cfg(feature = "versions")]
use crate::base::bytes::u32_at;
use crate::base::bytes::u64_at;
#[cfg(feature = "versions")]
use crate::base::capabilities::Capabilities;
use crate::base::members::{CAN_CHANGE, Members};
use crate::base::types::{ClusterId, Duration, EntryId, Fingerprint, LogIndex, Term};

/// The node state, built from the records of its log in the order in which they were written.
///
/// A store calls [`snapshot`](Self::snapshot) if it has one, then [`start`](Self::start) if the
/// beginning of its log was purged, then [`record`](Self::record) for each record. The results help
/// it to build its own index. [`Raft::open`](crate::Raft::open) then starts the node.
#[derive(Debug)]
pub struct Recovery {
    checksum: Checksum,
    state: Recovered,
    /// The log's term at the last entry of the snapshot, once the log has reached it.
    term_at_snapshot: Option<Term>,
    /// The newest entry with the capabilities of all members, unless it was replaced.
    #[cfg(feature = "versions")]
    capabilities: Option<(LogIndex, Capabilities)>,
}

/// The state of a node that was durable when it stopped.
#[derive(Clone, Debug, Default)]
#[cfg_attr(feature = "recording", derive(serde::Serialize, serde::Deserialize))]
pub struct Recovered {
    /// The term, the vote and the incarnation.
    pub hard: HardState,
    /// The cluster's bootstrap id, from the log or the snapshot; 0 for an empty log.
    pub bootstrap_id: u32,
    /// The newest configurations, from the log or the snapshot; without members for an empty log.
    pub membership: Membership,
    /// The newest snapshot.
    pub snapshot: Option<Snapshot>,
    /// The last entry that was removed from the log. Its term is 0 if it is unknown.
    pub start: EntryId,
    /// The last entry of the log.
    pub last: LogIndex,
    /// The terms of the newest entries.
    pub terms: TermCache,
    /// Whether the log must be reset to start after the snapshot, because it ends before the
    /// snapshot or conflicts with it.
    pub needs_reset: bool,
    // A recording has the other fields in parts of their own.
    /// For how long the node has promised to elect no other leader; 0 if the log does not say.
    #[cfg_attr(feature = "recording", serde(skip))]
    pub promise: Duration,
    /// The commit index in the newest vote record that has one, unless a reset record follows it.
    #[cfg_attr(feature = "recording", serde(skip))]
    pub committed: LogIndex,
    /// The generations that entries after the snapshot have set. A start adds those in the
    /// snapshot.
    #[cfg_attr(feature = "recording", serde(skip))]
    pub generations: LogGenerations,
}

impl Recovered {
    /// Returns the last entry that may be purged, because the snapshot covers it. If the log must
    /// be reset, the last covered entry stays: it shows the conflict until the reset is durable.
    pub fn purgeable(&self) -> LogIndex {
        let covered = self.covered().index;
        if self.needs_reset { covered.previous() } else { covered }
    }

    /// Returns the cluster members according to the log; without voters for an empty one.
    pub const fn members(&self) -> &Members {
        self.membership.members()
    }

    /// Returns the initial state of the ring: empty, at the end of the log. Only the entries that
    /// the snapshot covers are known to be committed.
    pub fn origin(&self, position: Position) -> Origin {
        let committed = self.covered().index.0;
        Origin { position, last: self.last.0, committed, applied: 0 }
    }

    /// Returns the last entry that the snapshot covers.
    fn covered(&self) -> &EntryId {
        Snapshot::covered(self.snapshot.as_ref())
    }
}

/// The type of a recovered record.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
pub enum RecoveredRecord {
    /// An entry with this index. It replaces this index and all above.
    Entry(LogIndex),
    /// A vote record. It has no index.
    Vote,
    /// A record that resets the log to start after this entry. All earlier records are invalid.
    Reset(EntryId),
}

/// Why a record does not continue the log. The log is invalid from this record on.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
#[non_exhaustive]
#[repr(u32)] // With a one-byte tag, a microcontroller would copy the error byte by byte.
pub enum RecoveryError {
    /// The record is damaged, or of another cluster.
    Record(RecordError),
    /// The entry before this one is missing.
    Gap,
    /// The record has a type or an index that no log contains.
    InvalidRecord,
    /// The log starts after this entry, but no snapshot covers the entries before. Entries are
    /// lost.
    MissingEntries(LogIndex),
}

impl Recovery {
    /// Returns an empty state.
    pub fn new(cluster: ClusterId, crc: Crc32c) -> Self {
        Self::with_checksum(Checksum::new(cluster.0, crc))
    }

    #[inline(never)] // See `Raft::start`.
    fn with_checksum(checksum: Checksum) -> Self {
        Self {
            checksum,
            state: Recovered::default(),
            term_at_snapshot: None,
            #[cfg(feature = "versions")]
            capabilities: None,
        }
    }

    /// Discards everything that was added, for a store that reads its log once more.
    #[inline(never)] // The new value leaves the stack before the log is read.
    pub fn clear(&mut self) {
        *self = Self::with_checksum(self.checksum);
    }

    /// Adds the newest durable snapshot.
    pub fn snapshot(&mut self, snapshot: &Snapshot) {
        self.state.snapshot = Some(*snapshot);
        self.state.bootstrap_id = snapshot.bootstrap_id.get();
        self.state.membership = snapshot.membership();
    }

    /// Adds the start of the log: the last removed entry, and the hard state of the removed
    /// records.
    pub fn start(&mut self, before: EntryId, hard: &HardState) {
        self.begin_after(before);
        self.add_hard_state(hard);
    }

    /// Does the same as [`clear`](Self::clear), [`snapshot`](Self::snapshot) and
    /// [`start`](Self::start) without a hard state, but needs no second `Recovery` on the stack.
    #[doc(hidden)]
    #[inline(never)]
    pub fn start_anew(&mut self, snapshot: Option<&Snapshot>, before: &EntryId) {
        // `begin_after` resets the other fields.
        self.state.hard = HardState::BLANK;
        self.state.bootstrap_id = 0;
        self.state.membership = Membership::default();
        self.state.snapshot = None;
        self.state.promise = Duration::ZERO;
        self.state.committed = LogIndex::ZERO;
        if let Some(snapshot) = snapshot {
            self.snapshot(snapshot);
        }
        self.begin_after(*before);
    }

    /// Adds the hard state of vote records that the store does not pass on.
    #[doc(hidden)]
    pub fn add_hard_state(&mut self, hard: &HardState) {
        self.state.hard.apply(hard);
    }

    /// Adds the node's [promise](Self::promise): the first four bytes of the payload in the newest
    /// removed vote record that had one. Call it before later vote records are added.
    pub const fn removed_promise(&mut self, payload: [u8; 4]) {
        self.state.promise = Duration(u32::from_le_bytes(payload) as u64);
    }

    /// Returns for how long the node has promised to elect no other leader when it confirmed a
    /// lease; 0 if the log does not record it.
    pub const fn promise(&self) -> Duration {
        self.state.promise
    }

    /// Adds the node's [commit index](Self::committed): the eight bytes after the
    /// [promise](Self::removed_promise), little-endian, or 0 if that record lacked them. Call it
    /// before later vote records are added.
    pub const fn removed_commit(&mut self, index: LogIndex) {
        self.state.committed = index;
    }

    /// Returns the commit index that the node has last written; 0 if the log has none.
    pub const fn committed(&self) -> LogIndex {
        self.state.committed
    }

    /// Adds the next record of the log.
    ///
    /// # Errors
    /// See [`RecoveryError`]. The record was ignored.
    pub fn record(&mut self, record: &Record<'_>) -> Result<RecoveredRecord, RecoveryError> {
        match record.header.kind {
            Kind::Vote => {
                self.checksum.verify(record, 0).map_err(RecoveryError::Record)?;
                // A vote record stores the incarnation in place of an index.
                let Header { term, flags, index_low: incarnation, .. } = record.header;
                self.state.hard.apply(&HardState::decode(Term(term), flags, incarnation));
                if let Some((promise, rest)) = record.payload.split_first_chunk() {
                    self.removed_promise(*promise);
                    self.removed_commit(LogIndex(rest.first_chunk().map_or(0, u64_at::<0, 8>)));
                }
                Ok(RecoveredRecord::Vote)
            }
            Kind::Reset => self.reset(record),
            kind if kind.is_entry() => self.entry(record),
            _ => Err(RecoveryError::InvalidRecord),
        }
    }

    /// Returns the last entry so far.
    pub fn last(&self) -> LogIndex {
        self.state.last
    }

    /// Returns capabilities that a node needs to apply the entries so far. Earlier entries and the
    /// snapshot may need more.
    #[cfg(feature = "versions")]
    pub fn needed_capabilities(&self) -> Capabilities {
        self.capabilities.map_or(Capabilities::NONE, |(_, capabilities)| capabilities.needed())
    }

    /// Returns the snapshot that was added.
    pub const fn newest_snapshot(&self) -> Option<&Snapshot> {
        self.state.snapshot.as_ref()
    }

    /// Returns the generations of the log, given those in its snapshot.
    pub fn generations(&self, in_snapshot: &Generations) -> LogGenerations {
        let mut generations = if self.needs_reset() { LogGenerations::default() } else { self.state.generations };
        generations.continue_from(self.state.covered().index, in_snapshot);
        generations
    }

    /// Adds the generations in the snapshot, after the last record.
    #[doc(hidden)]
    #[inline(always)]
    pub fn add_snapshot_generations(&mut self, in_snapshot: &Generations) {
        self.state.generations = self.generations(in_snapshot);
    }

    /// Returns whether the log starts right after the snapshot, without a known term. It continues
    /// the snapshot, because the purged entries were covered.
    fn starts_at_snapshot(&self) -> bool {
        self.state.start.equals(&EntryId { term: Term::ZERO, index: self.state.covered().index })
    }

    /// Returns whether the log ends before the snapshot or conflicts with it.
    fn needs_reset(&self) -> bool {
        !self.starts_at_snapshot() && self.term_at_snapshot != Some(self.state.covered().term)
    }

    /// Returns the recovered state.
    ///
    /// Power may fail between writing the snapshot and the log. If the snapshot is newer than the
    /// log or conflicts with its uncommitted end, the log must be reset. If the log starts after
    /// the end of the snapshot, entries are lost and the node must not start.
    ///
    /// # Errors
    /// [`RecoveryError::MissingEntries`], or [`RecoveryError::InvalidRecord`] if the index of the
    /// snapshot is too large.
    pub fn finish(mut self) -> Result<Recovered, RecoveryError> {
        self.finish_in_place()?;
        Ok(self.state)
    }

    /// Returns the state by reference, which saves the copy that [`finish`](Self::finish) makes.
    /// Call no other method afterwards.
    #[doc(hidden)]
    #[inline(never)] // See `Raft::start`.
    pub fn finish_in_place(&mut self) -> Result<&Recovered, RecoveryError> {
        let covered = *self.state.covered();
        let starts_at_snapshot = self.starts_at_snapshot();
        let needs_reset = self.needs_reset();
        let state = &mut self.state;
        if state.start.index > covered.index {
            return Err(RecoveryError::MissingEntries(state.start.index));
        }
        if covered.index > LogIndex::CEILING {
            return Err(RecoveryError::InvalidRecord);
        }
        // The snapshot may come from a leader whose term was not written yet.
        state.hard.enter(covered.term);
        state.needs_reset = needs_reset;
        if state.needs_reset {
            state.last = covered.index;
            // The entries after the snapshot are invalid.
            state.membership = state.snapshot.map_or_else(Membership::default, |snapshot| snapshot.membership());
        }
        if starts_at_snapshot || state.needs_reset {
            state.start = covered;
            if state.last == covered.index {
                // Vote requests contain the term of the last entry.
                state.terms.reset(covered);
            }
        }
        Ok(state)
    }

    fn begin_after(&mut self, before: EntryId) {
        #[cfg(feature = "versions")]
        self.capabilities.take();
        self.state.generations = LogGenerations::default();
        self.state.start = before;
        self.state.last = before.index;
        self.state.membership.truncate(before.index.next());
        self.state.terms.reset(before);
        self.state.hard.enter(before.term);
        self.term_at_snapshot = None;
        self.note_term_at_snapshot(before);
    }

    /// Records the log's term at the last entry of the snapshot. A later record may replace that
    /// entry.
    fn note_term_at_snapshot(&mut self, entry: EntryId) {
        match self.state.snapshot {
            Some(snapshot) if snapshot.last.index == entry.index => self.term_at_snapshot = Some(entry.term),
            Some(snapshot) if snapshot.last.index > entry.index => self.term_at_snapshot = None,
            _ => {}
        }
    }

    fn reset(&mut self, record: &Record<'_>) -> Result<RecoveredRecord, RecoveryError> {
        self.checksum.verify(record, 0).map_err(RecoveryError::Record)?;
        let index = record.reset_index().map(LogIndex).filter(|&index| index <= LogIndex::CEILING);
        let before = EntryId { term: Term(record.header.term), index: index.ok_or(RecoveryError::InvalidRecord)? };
        self.begin_after(before);
        self.state.committed = LogIndex::ZERO;
        Ok(RecoveredRecord::Reset(before))
    }

    fn entry(&mut self, record: &Record<'_>) -> Result<RecoveredRecord, RecoveryError> {
        let state = &mut self.state;
        let index = LogIndex(extend(state.last.0, record.header.index_low));
        self.checksum.verify(record, (index.0 >> 32) as u32).map_err(RecoveryError::Record)?;
        if index == LogIndex::ZERO || index > state.last.next() {
            return Err(RecoveryError::Gap);
        }
        let term = Term(record.header.term);
        let covered = state.covered().index;
        state.hard.enter(term);
        state.terms.append_header(index, &record.header);
        state.terms.insert_lookup(index, Fingerprint { term, checksum: record.header.checksum });
        state.last = index;
        if !CAN_CHANGE || index > covered {
            state.membership.truncate(index);
            if record.header.kind == Kind::Configuration
                && let Some((bootstrap_id, members)) = Members::decode(record.payload)
            {
                state.bootstrap_id = bootstrap_id;
                state.membership.append(index, members);
            }
        }
        state.generations.append(index, NewGeneration::of(record).filter(|_| index > covered));
        #[cfg(feature = "versions")]
        match <&[u8; 4]>::try_from(record.payload) {
            Ok(bits) if record.header.kind == Kind::Capabilities && index > covered => {
                self.capabilities = Some((index, Capabilities::from_bits(u32_at::<0, 4>(bits))));
            }
            _ => self.capabilities = self.capabilities.filter(|(at, _)| *at < index),
        }
        // The log may start with an entry that replaces a removed one.
        if index <= state.start.index {
            state.start = EntryId { term: Term::ZERO, index: index.previous() };
        }
        self.note_term_at_snapshot(EntryId { term, index });
        Ok(RecoveredRecord::Entry(index))
    }
}

impl fmt::Display for RecoveryError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Record(error) => error.fmt(f),
            Self::Gap => f.write_str("the entry before this one is missing"),
            Self::InvalidRecord => f.write_str("invalid record in the log"),
            Self::MissingEntries(index) => {
                write!(f, "the log starts after entry {index}, but no snapshot covers the entries before")
            }
        }
    }
}

impl core::error::Error for RecoveryError {}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::base::node_set::NodeSet;
    use crate::base::types::NodeId;

    /// Returns a snapshot up to this entry.
    fn snapshot(last: EntryId) -> Snapshot {
        let (bootstrap_id, members) = (core::num::NonZeroU32::MIN, Members::voters(NodeSet::first(3)));
        Snapshot { last, length: 0, checksum: 0, bootstrap_id, members }
    }

    /// Otherwise the node would vote for any candidate with as many entries, whatever their terms
    /// (Raft paper, section 5.4.1).
    #[test]
    fn an_empty_log_ends_with_the_term_of_the_snapshot() {
        let last = EntryId { term: Term(3), index: LogIndex(20) };
        let mut recovery = empty();
        recovery.snapshot(&snapshot(last));
        recovery.start(EntryId { term: Term::ZERO, index: last.index }, &HardState::decode(Term(5), 0x81, 0));
        let recovered = recovery.finish().unwrap();
        assert_eq!((recovered.needs_reset, recovered.start, recovered.last), (false, last, last.index));
        let HardState { term, vote, .. } = recovered.hard;
        assert_eq!((recovered.terms.last_term(), term, vote), (Term(3), Term(5), NodeId::new(1)));
    }

    /// Bug: a snapshot with a later term than the newest vote record made the node recover
    /// needlessly.
    #[test]
    fn a_snapshot_of_a_later_term_keeps_the_right_to_vote() {
        let mut recovery = empty();
        recovery.snapshot(&snapshot(EntryId { term: Term(8), index: LogIndex(9) }));
        recovery.start(EntryId::ZERO, &HardState::decode(Term(7), 0xC1, 0));
        let recovered = recovery.finish().unwrap();
        assert_eq!((recovered.hard.is_voter, recovered.hard.term, recovered.hard.vote), (true, Term(8), None));
    }

    #[cfg(feature = "versions")]
    #[test]
    fn the_capabilities_in_a_replaced_entry_are_not_needed() {
        let mut recovery = empty();
        let payload = Capabilities::NONE.with_command_version(2).bits().to_le_bytes();
        for (term, index_low, kind, needed) in [
            (1, 1, Kind::Capabilities, 2),
            (1, 2, Kind::Command, 2),
            (2, 2, Kind::Command, 2),
            (3, 1, Kind::Command, 0),
        ] {
            take(&mut recovery, &record(kind, term, index_low, 0, &payload)).unwrap();
            assert_eq!(recovery.needed_capabilities().command_version(), needed);
        }
    }

    fn empty() -> Recovery {
        Recovery::new(ClusterId(1), quoring_ring::DEFAULT_CRC32C)
    }

    fn record(kind: Kind, term: u32, index_low: u32, flags: u8, payload: &[u8]) -> std::vec::Vec<u8> {
        let header = Header { checksum: 0, term, index_low, len: payload.len() as u16, kind, flags };
        let checksum = empty().checksum.of(&header, 0, payload);
        [&Header { checksum, ..header }.encode(), payload, &[0; 16]].concat()[..header.size()].to_vec()
    }

    fn take(recovery: &mut Recovery, bytes: &[u8]) -> Result<RecoveredRecord, RecoveryError> {
        recovery.record(&Record::parse(bytes).unwrap())
    }

    #[test]
    fn the_highest_incarnation_counts_whatever_the_term_of_its_record() {
        let mut recovery = empty();
        recovery.start(EntryId { term: Term(5), index: LogIndex(0) }, &HardState::decode(Term(5), 0x81, 3));
        for (term, incarnation, highest) in
            [(4, 0x8000_0009, 0x8000_0009), (6, 2, 0x8000_0009), (5, u32::MAX, u32::MAX)]
        {
            assert_eq!(
                take(&mut recovery, &record(Kind::Vote, term, incarnation, 0x82, &[])),
                Ok(RecoveredRecord::Vote)
            );
            assert_eq!(recovery.state.hard.incarnation, highest);
        }
        // This describes an older log.
        recovery.start(EntryId { term: Term(6), index: LogIndex(0) }, &HardState::decode(Term(6), 0x83, 4));
        let HardState { term, vote, incarnation, .. } = recovery.finish().unwrap().hard;
        assert_eq!((term, vote, incarnation), (Term(6), NodeId::new(3), u32::MAX));
    }

    #[test]
    fn the_incarnation_survives_a_reset_of_the_log() {
        let last = EntryId { term: Term(3), index: LogIndex(20) };
        let mut recovery = empty();
        recovery.snapshot(&snapshot(last));
        take(&mut recovery, &record(Kind::Vote, 2, 7, 0, &[])).unwrap();
        let mut damaged = record(Kind::Vote, 2, 8, 0, &[]);
        damaged[8] ^= 0x10;
        assert!(take(&mut recovery, &damaged).is_err());
        let recovered = recovery.finish().unwrap();
        assert_eq!((recovered.needs_reset, recovered.start, recovered.hard.incarnation), (true, last, 7));
    }

    #[test]
    fn starting_anew_forgets_all_that_was_added() {
        let before = EntryId { term: Term(1), index: LogIndex(2) };
        for newest in [None, Some(snapshot(before))] {
            let (mut used, mut new) = (empty(), empty());
            used.snapshot(&snapshot(EntryId { term: Term(3), index: LogIndex(1) }));
            take(&mut used, &record(Kind::Vote, 3, 7, 0xE1, &[1; 12])).unwrap();
            take(&mut used, &record(Kind::Command, 3, 1, 0, &[])).unwrap();
            take(&mut used, &record(Kind::Capabilities, 3, 2, 0, &[8, 0, 0, 0])).unwrap();
            take(&mut used, &record(Kind::Capabilities, 3, 3, 0, &[8, 0, 0, 0, 2, 5])).unwrap();
            used.start_anew(newest.as_ref(), &before);
            newest.inspect(|snapshot| new.snapshot(snapshot));
            new.start(before, &HardState::BLANK);
            assert_eq!(std::format!("{used:?}"), std::format!("{new:?}"));
        }
    }

    #[test]
    fn a_vote_of_an_earlier_term_is_ignored() {
        let mut recovery = empty();
        recovery.start(EntryId { term: Term(5), index: LogIndex(0) }, &HardState::decode(Term(3), 0x81, 0));
        let recovered = recovery.finish().unwrap();
        assert_eq!((recovered.hard.term, recovered.hard.vote), (Term(5), None));
    }

    /// Otherwise later additions would overflow.
    #[test]
    fn an_index_above_the_maximum_is_refused() {
        for (index, is_believed) in [(LogIndex::CEILING, true), (LogIndex(LogIndex::CEILING.0 + 1), false)] {
            let reset = record(Kind::Reset, 3, index.0 as u32, 0, &index.0.to_le_bytes());
            assert_eq!(take(&mut empty(), &reset).is_ok(), is_believed);
            let last = EntryId { term: Term(3), index };
            let mut recovery = empty();
            recovery.snapshot(&snapshot(last));
            assert_eq!(recovery.finish().is_ok(), is_believed);
        }
    }
}
