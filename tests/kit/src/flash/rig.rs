//! A log on a mock medium, and records for it.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;
use std::task::Poll;

use quoring_core::{ClusterId, EntryId, LogIndex, Members, NodeId, NodeSet, Recovery, Snapshot, Term};
use quoring_flash_log::mock::{self, MockFlash};
use quoring_flash_log::paged::{Error, Finding, Layout, Origin, Owner, PagedLog};
use quoring_ports::{Geometry, LogStore, Medium, ReadError, SnapshotError};
use quoring_ring::{Checksum, DEFAULT_CRC32C, Header, Kind};

/// The largest record of these tests.
pub const RECORD: usize = 64;
/// A log of up to 8 pages on a medium with any word size.
pub type MockLog = LogOn<MockFlash>;
pub type LogOn<M> = PagedLog<M, 8, 256, RECORD>;
pub type Failure = Error<mock::Error>;

pub const CLUSTER: ClusterId = ClusterId(0xC1A5_7E12);
pub const LAYOUT: Layout = Layout { log_pages: 4, snapshot_pages: 2 };

/// Returns the result of an operation, which must not wait if its medium does not.
pub fn now<F: Future>(operation: F) -> F::Output {
    let Poll::Ready(result) = embassy_futures::poll_once(operation) else { panic!("the log waits") };
    result
}

pub fn owner() -> Owner {
    Owner { cluster: CLUSTER, node: NodeId::new(3).unwrap() }
}

/// A medium for [`LAYOUT`].
pub const fn geometry(word: u32, erased: Option<u8>) -> Geometry {
    let page = if word > 32 { 3328 } else { 768 };
    Geometry { word, page, pages: 8, erased, ordered: true }
}

pub const NOR: Geometry = geometry(8, Some(0xFF));

/// Returns a medium that programs its words in any order.
pub const fn unordered(word: u32, erased: Option<u8>) -> Geometry {
    Geometry { ordered: false, ..geometry(word, erased) }
}

/// The way in which a medium differs from [`MockFlash`].
pub trait Quirk {
    const WEARS_OUT: bool = false;

    fn after_read(&mut self, _: &MockFlash, _offset: u32, _: &mut [u8]) {}

    fn after_write(&mut self, _: &mut MockFlash, _offset: u32, _: &[u8]) {}
}

pub struct Quirky<Q>(pub MockFlash, pub Q);

impl<Q: Quirk> Medium for Quirky<Q> {
    type Error = mock::Error;

    fn geometry(&self) -> Geometry {
        self.0.geometry()
    }

    fn wears_out(&self) -> bool {
        Q::WEARS_OUT
    }

    fn read(&mut self, offset: u32, bytes: &mut [u8]) -> Result<(), mock::Error> {
        self.0.read(offset, bytes).map(|()| self.1.after_read(&self.0, offset, bytes))
    }

    fn write(&mut self, offset: u32, bytes: &[u8]) -> Result<(), mock::Error> {
        self.0.write(offset, bytes).map(|()| self.1.after_write(&mut self.0, offset, bytes))
    }

    async fn erase(&mut self, offset: u32) -> Result<(), mock::Error> {
        self.0.erase_now(offset)
    }

    async fn sync(&mut self) -> Result<(), mock::Error> {
        self.0.sync_now()
    }
}

pub fn open<M: Medium>(medium: M) -> LogOn<M> {
    PagedLog::new(medium, owner(), LAYOUT).unwrap()
}

/// Returns an empty log on an erased medium.
pub fn fresh(geometry: Geometry) -> MockLog {
    let mut log = open(MockFlash::new(geometry));
    replay(&mut log).unwrap();
    log
}

/// Returns a log on a copy of the medium, after a power cut.
pub fn restarted(flash: &MockFlash) -> MockLog {
    let mut flash = flash.clone();
    flash.cut_now();
    flash.restore_power();
    open(flash)
}

/// Returns what a node would find if it lost its power now.
pub fn after_restart(log: &MockLog) -> Result<Found, Refusal> {
    replay(&mut restarted(log.medium()))
}

/// Replays a log without reading its entries.
pub fn scan<L: LogStore>(log: &mut L) -> Result<Recovery, L::Error> {
    let mut recovery = Recovery::new(CLUSTER, DEFAULT_CRC32C);
    embassy_futures::block_on(log.recover(&mut recovery)).map(|()| recovery)
}

pub fn append(log: &mut MockLog, batch: &[u8]) {
    now(log.append(batch)).unwrap_or_else(|error| panic!("{error}: {:?}", log.capacity()));
    log.assert_invariants();
}

/// Appends each entry as a batch of its own.
pub fn append_each(log: &mut MockLog, term: u32, indices: RangeInclusive<u64>, payload: &[u8]) {
    indices.for_each(|index| append(log, &entry(term, index, payload)));
}

/// Appends entries after `last` until the log is full, and returns them.
pub fn fill(log: &mut MockLog, term: u32, last: u64) -> Vec<u8> {
    let mut entries = Vec::new();
    while log.capacity().free >= 64 {
        entries.extend(entry(term, last + 1 + entries.len() as u64 / 64, &[9; 48]));
        append(log, &entries[entries.len() - 64..]);
    }
    entries
}

/// Writes a snapshot in one piece.
pub fn save<L: LogStore>(log: &mut L, last: (u32, u64), bytes: &[u8]) -> Result<Snapshot, SnapshotError<L::Error>> {
    let saved = snapshot(last, bytes);
    now(log.begin_snapshot(saved.last)).map_err(SnapshotError::Store)?;
    now(log.write_snapshot(saved.last, 0, bytes))?;
    now(log.finish_snapshot(&saved)).map(|()| saved)
}

/// Returns the numbers of the pages that a merge has written.
pub fn merged_pages(log: &mut MockLog) -> Vec<u32> {
    let mut pages = Vec::new();
    let collect = |finding| match finding {
        Finding::Page { number, header } if header.origin == Origin::Merged => pages.push(number),
        _ => {}
    };
    log.inspect(collect).unwrap();
    pages
}

/// Returns a generator of random numbers below a bound.
pub fn random(mut seed: u64) -> impl FnMut(u64) -> u64 {
    move |below| {
        seed = seed.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        (seed >> 33) % below
    }
}

pub fn record(kind: Kind, term: u32, index: u64, flags: u8, payload: &[u8]) -> Vec<u8> {
    let mut header = Header { checksum: 0, term, index_low: index as u32, len: payload.len() as u16, kind, flags };
    header.checksum = Checksum::new(CLUSTER.0, DEFAULT_CRC32C).of(&header, (index >> 32) as u32, payload);
    let mut bytes = [&header.encode(), payload].concat();
    bytes.resize(header.size(), 0);
    bytes
}

pub fn entry(term: u32, index: u64, payload: &[u8]) -> Vec<u8> {
    record(Kind::Command, term, index, 0, payload)
}

pub fn vote(term: u32, flags: u8) -> Vec<u8> {
    vote_with_incarnation(term, flags, 0)
}

/// Returns a vote record with an incarnation.
pub fn vote_with_incarnation(term: u32, flags: u8, incarnation: u32) -> Vec<u8> {
    record(Kind::Vote, term, incarnation.into(), flags, b"")
}

pub fn start(term: u32, index: u64) -> Vec<u8> {
    record(Kind::Reset, term, 0, 0, &index.to_le_bytes())
}

pub fn snapshot(last: (u32, u64), bytes: &[u8]) -> Snapshot {
    Snapshot {
        last: EntryId { term: Term(last.0), index: LogIndex(last.1) },
        length: bytes.len() as u64,
        checksum: DEFAULT_CRC32C(0, bytes),
        bootstrap_id: std::num::NonZeroU32::MIN,
        members: Members::voters(NodeSet::first(3)),
    }
}

/// The result of a replay and of reading all entries.
#[derive(Clone, Debug)]
pub struct Found {
    pub start: u64,
    pub last: u64,
    pub term: u32,
    pub vote: u8,
    pub incarnation: u32,
    pub entries: BTreeMap<u64, Vec<u8>>,
    pub snapshot: Option<Snapshot>,
    pub snapshot_bytes: Vec<u8>,
}

/// The reason why a replay failed.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Refusal<E = mock::Error> {
    Store(Error<E>),
    Hole,
}

/// Replays the log and reads all of it.
pub fn replay<M: Medium>(log: &mut LogOn<M>) -> Result<Found, Refusal<M::Error>> {
    let recovered = scan(log).map_err(Refusal::Store)?.finish().map_err(|_| Refusal::Hole)?;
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

pub fn read<M: Medium>(log: &mut LogOn<M>, index: u64) -> Result<Vec<u8>, ReadError<Error<M::Error>>> {
    let mut buffer = [0; RECORD];
    let size = now(log.read(LogIndex(index), &mut buffer))?;
    Ok(buffer[..size].to_vec())
}

pub fn read_snapshot(log: &mut impl LogStore, snapshot: &Snapshot) -> Vec<u8> {
    let (mut bytes, mut buffer) = (Vec::new(), [0; 50]);
    loop {
        match now(log.read_snapshot(snapshot, bytes.len() as u64, &mut buffer)).unwrap() {
            0 => return bytes,
            count => bytes.extend(&buffer[..count]),
        }
    }
}
