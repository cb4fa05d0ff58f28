//! The logs of test nodes, and the state of their application: a hash of all applied entries.

use quoring_core::{ClientId, EntryId, Generations, LogIndex, Members, NewGeneration, RequestId, Snapshot, Term};
use quoring_ring::{DEFAULT_CRC32C, Kind, Record, extend};

use crate::{BOOTSTRAP_ID, hash};

/// The last bytes of a snapshot that has generations.
const GENERATIONS: &[u8] = b"generations";

/// The state of the application. Two nodes with equal states have applied equal logs.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct AppState {
    /// The last entry that was applied.
    pub after: EntryId,
    /// The hash of this entry and all entries before it.
    pub chain: u64,
}

impl AppState {
    /// Returns the state after the next entry.
    pub fn apply(self, record: &Record<'_>) -> Self {
        let after = EntryId { term: Term(record.header.term), index: self.after.index.next() };
        Self { after, chain: hash((self.chain, after.term, record.header.kind, record.payload)) }
    }

    /// Returns a snapshot of the state and its bytes, padded with `filler` to `length`.
    pub fn save(self, members: Members, length: usize, filler: u8) -> (Snapshot, Vec<u8>) {
        self.save_with(members, &Generations::FIRST, length, filler)
    }

    /// Does the same in a cluster with these generations. They follow the padding.
    pub fn save_with(
        self,
        members: Members,
        generations: &Generations,
        length: usize,
        filler: u8,
    ) -> (Snapshot, Vec<u8>) {
        let Self { after: last, chain } = self;
        let mut bytes = [&last.index.0.to_le_bytes()[..], &last.term.0.to_le_bytes(), &chain.to_le_bytes()].concat();
        bytes.resize(length.max(bytes.len()), filler);
        if let generations @ [_, ..] = generations.as_bytes() {
            bytes.extend([generations, &[generations.len() as u8], GENERATIONS].concat());
        }
        let (checksum, bootstrap_id) = (DEFAULT_CRC32C(0, &bytes), BOOTSTRAP_ID.try_into().expect("not zero"));
        (Snapshot { last, length: bytes.len() as u64, checksum, bootstrap_id, members }, bytes)
    }

    /// Reads the state from the bytes of a snapshot.
    pub fn restore(bytes: &[u8]) -> Option<Self> {
        let number = |at| Some(u64::from_le_bytes(*bytes.get(at..)?.first_chunk()?));
        let after = EntryId { term: Term(number(8)? as u32), index: LogIndex(number(0)?) };
        Some(Self { after, chain: number(12)? })
    }
}

/// Returns the generations in the bytes of a snapshot.
pub fn generations_in(bytes: &[u8]) -> Generations {
    let Some((count, bytes)) = bytes.strip_suffix(GENERATIONS).and_then(<[u8]>::split_last) else {
        return Generations::FIRST;
    };
    Generations::from_bytes(&bytes[bytes.len() - usize::from(*count)..]).expect("at most 32 ids")
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct LogEntry {
    /// The state after it. If it is the same in two logs, they are equal up to here.
    pub state: AppState,
    pub kind: Kind,
    /// For a configuration: the members.
    pub members: Option<Members>,
    /// For an entry that gives an id to another board: the new generation.
    pub generation: Option<NewGeneration>,
    /// For a forwarded command: the client, the number of the command, and a hash of it.
    pub forwarded: Option<(ClientId, u32, u64)>,
}

/// A log as it was written. It keeps the entries that the disk has purged.
#[derive(Clone, Default, Debug)]
pub struct Log {
    /// The state before the first entry.
    pub base: AppState,
    pub entries: Vec<LogEntry>,
}

impl Log {
    pub const fn after(base: AppState) -> Self {
        Self { base, entries: Vec::new() }
    }

    /// Returns the index after which the log begins.
    pub const fn start(&self) -> LogIndex {
        self.base.after.index
    }

    /// Returns the state after the last entry.
    pub fn end(&self) -> AppState {
        self.entries.last().map_or(self.base, |entry| entry.state)
    }

    pub fn last(&self) -> LogIndex {
        self.end().after.index
    }

    pub fn get(&self, index: LogIndex) -> Option<&LogEntry> {
        self.entries.get(index.0.checked_sub(self.start().0 + 1)? as usize)
    }

    /// Returns the state after the entries up to `index`, or `None` if the log does not reach it.
    pub fn state(&self, index: LogIndex) -> Option<AppState> {
        if index == self.start() { Some(self.base) } else { self.get(index).map(|entry| entry.state) }
    }

    /// Returns the newest members that the log contains.
    pub fn members(&self) -> Option<Members> {
        self.entries.iter().rev().find_map(|entry| entry.members)
    }

    /// Adds the entry of a record, and truncates the log from its index on first. Returns the
    /// index, or `None` if the record is no entry.
    pub fn insert(&mut self, record: &Record<'_>) -> Option<LogIndex> {
        let kind = Some(record.header.kind).filter(|kind| kind.is_entry())?;
        let index = LogIndex(extend(self.last().0, record.header.index_low));
        assert!(index > self.start() && index <= self.last().next(), "entry {index} after {}", self.last());
        self.entries.truncate(index.since(self.start()) as usize - 1);
        let request = RequestId::decode(record.payload).filter(|_| kind == Kind::Stream);
        let forwarded = request.map(|(request, command)| (request.client, request.sequence, hash(command)));
        let members = Members::decode(record.payload).filter(|_| kind == Kind::Configuration).map(|found| found.1);
        let generation = NewGeneration::decode(kind, record.payload);
        self.entries.push(LogEntry { state: self.end().apply(record), kind, members, generation, forwarded });
        Some(index)
    }

    /// Returns the entries after `start` by term: `.. 1-2..3 | 4-4..5`. The two dots stand for
    /// earlier entries. Those after the bar are not durable.
    pub fn show(&self, start: LogIndex, durable: LogIndex) -> String {
        let entries = self.entries.iter().map(|entry| entry.state.after).filter(|entry| entry.index > start);
        let (written, pending): (Vec<_>, Vec<_>) = entries.partition(|entry| entry.index <= durable);
        let show = |run: &[EntryId]| match run {
            [first, .., last] => format!("{}-{}..{}", first.term, first.index, last.index),
            _ => format!("{}-{}", run[0].term, run[0].index),
        };
        let mut parts = Vec::from_iter((start > LogIndex::ZERO).then(|| "..".to_string()));
        parts.extend(written.chunk_by(|one, next| one.term == next.term).map(show));
        parts.extend(pending.first().map(|_| "|".into()));
        parts.extend(pending.chunk_by(|one, next| one.term == next.term).map(show));
        if parts.is_empty() { "empty log".into() } else { parts.join(" ") }
    }
}
