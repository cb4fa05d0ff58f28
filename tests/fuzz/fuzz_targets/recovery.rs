//! Fuzz target for the flash log (scenario 34): any bytes as the contents of a medium, and any
//! history that ends with a power cut or damage. Recovery returns a log or an error, and writes
//! nothing. A recovered log can be read to its end, accepts an entry, and can be recovered again.
#![no_main]

use embassy_futures::block_on;
use libfuzzer_sys::arbitrary::{self, Arbitrary};
use libfuzzer_sys::fuzz_target;
use quoring_core::{ClusterId, EntryId, LogIndex, Members, NodeId, NodeSet, Recovered, Recovery, Snapshot, Term};
use quoring_flash_log::mock::{MockFlash, Tear};
use quoring_flash_log::paged::Error;
use quoring_flash_log::{Geometry, Layout, LogStore, Medium as _, Owner, PagedLog};
use quoring_ring::{Checksum, Crc32c, DEFAULT_CRC32C, Header, Kind, record_size};

const CLUSTER: ClusterId = ClusterId(0xF1A5);
const RECORD: usize = 96;
const WORDS: [u32; 6] = [1, 4, 8, 16, 32, 256];

type Log = PagedLog<MockFlash, 8, 256, RECORD>;

/// A medium and its history.
#[derive(Arbitrary, Debug)]
struct Input<'i> {
    word: u8,
    pages: u8,
    slots: bool,
    page: u8,
    /// Whether and to what it is erased, and whether its writes are in order: flash of three kinds,
    /// FRAM or a file.
    medium: u8,
    /// All checksums have the same value, so that the fuzzer gets past them. Nothing is expected of
    /// such a log but that it causes no panic.
    has_weak_checksums: bool,
    history: Vec<Operation>,
    /// Power fails after this many operations of the medium, during the last operation. The second
    /// number selects how the word is torn.
    power_cut: Option<(u8, u8)>,
    /// Bytes to change, with the bits to flip.
    flips: Vec<(u16, u8)>,
    /// Bytes to write over the image, from an offset on.
    overwrite: (u16, &'i [u8]),
}

#[derive(Arbitrary, Clone, Copy, Debug)]
enum Operation {
    Entries { count: u8, bytes: u8 },
    Truncate(u8),
    Vote(u8),
    Purge,
    Maintenance,
    Snapshot(u8),
    Restart,
}

/// The expected result of a recovery.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Expected {
    /// Only power failed: the log has at least this entry and this incarnation.
    All((u64, u32)),
    /// The medium was damaged: the result is a usable log or an error.
    Some,
    /// The checksums mean nothing: there is no panic.
    Nothing,
}

/// A log and the state of its writer.
struct Writer {
    log: Log,
    term: u32,
    last: u64,
    last_term: u32,
    /// The last entry that the newest snapshot covers. Entries up to here are not replaced.
    covered: u64,
    incarnation: u32,
    /// The lowest possible last entry and incarnation after a power cut.
    acknowledged: (u64, u32),
}

fuzz_target!(|input: Input<'_>| {
    let crc: Crc32c = if input.has_weak_checksums { |_, _| 0x4B4B_4B4B } else { DEFAULT_CRC32C };
    let (geometry, layout) = (input.geometry(), input.layout());
    let mut writer = Writer::new(open(MockFlash::new(geometry), layout, crc, 1));
    writer.run(&input, crc);
    let mut flash = writer.log.into_medium();
    flash.restore_power();
    let mut image = flash.image().to_vec();
    let size = image.len();
    for (at, change) in &input.flips {
        image[usize::from(*at) * 7 % size] ^= change;
    }
    let (at, bytes) = input.overwrite;
    image.iter_mut().skip(usize::from(at) * 16 % size).zip(bytes).for_each(|(to, &byte)| *to = byte);
    // Torn words stay unreadable only if the image was not changed.
    let whole = image == flash.image();
    let flash = if whole { flash } else { MockFlash::from_image(geometry, &image) };
    let expected = match (input.has_weak_checksums, whole) {
        (true, _) => Expected::Nothing,
        (false, true) => Expected::All(writer.acknowledged),
        (false, false) => Expected::Some,
    };
    check_recovery(flash, layout, crc, expected);
});

/// Recovers the log, reads it, appends an entry, and recovers it again.
fn check_recovery(flash: MockFlash, layout: Layout, crc: Crc32c, expected: Expected) {
    let before = flash.counters();
    let blank = flash.geometry().erased.unwrap_or(0);
    let marked = u64::from(flash.image().iter().all(|&byte| byte == blank));
    let mut log = open(flash, layout, crc, 2);
    let recovered = recover(&mut log, crc);
    let after = log.medium().counters();
    let written = (after.words - before.words, after.erases - before.erases);
    assert!(written == (0, 0) || written == (marked, 0), "recovery may write only the mark of a blank medium");
    log.inspect(|_| {}).expect("the medium can be read");
    let Some(recovered) = recovered else {
        return assert!(!matches!(expected, Expected::All(..)), "the log is not recovered after a power cut");
    };
    if let Expected::All((last, incarnation)) = expected {
        assert!(recovered.last.0 >= last, "entry {last} was acknowledged, but the log ends at {}", recovered.last);
        assert!(recovered.hard.incarnation >= incarnation, "{incarnation} was acknowledged: {:?}", recovered.hard);
        log.assert_invariants();
    }
    if !recovered.needs_reset && expected != Expected::Nothing {
        read_all(&mut log, &recovered);
    }
    let (term, incarnation) = (recovered.hard.term.0.max(1), recovered.hard.incarnation);
    let mut writer = Writer { term, last: recovered.last.0, ..Writer::new(log) };
    let last = writer.last;
    let EntryId { term, index } = recovered.start;
    let reset = record(crc, Kind::Reset, term.0, u64::from(index.0 as u32), 0, &index.0.to_le_bytes());
    let records = [if recovered.needs_reset { reset } else { Vec::new() }, writer.entry(32, crc)].concat();
    let appended = block_on(writer.log.append(&records));
    let mut log = writer.log;
    let recovered = recover(&mut log, crc);
    if expected == Expected::Nothing || matches!(appended, Err(Error::Full | Error::Exhausted)) {
        return;
    }
    appended.expect("the recovered log accepts an entry");
    assert_eq!(log.medium().counters().violations, 0, "a write violated the rules of flash");
    let recovered = recovered.expect("the log is recovered again");
    assert_eq!(recovered.last.0, last.wrapping_add(1), "the new entry is missing");
    assert_eq!(recovered.hard.incarnation, incarnation, "the incarnation has changed");
}

fn read_all(log: &mut Log, recovered: &Recovered) {
    let (mut buffer, mut index) = ([0; RECORD], log.capacity().start);
    while index < recovered.last && recovered.last.0 - index.0 < 1000 {
        index = index.next();
        let read = block_on(log.read(index, &mut buffer));
        assert!(read.is_ok(), "recovered entry {index} of {} cannot be read: {read:?}", recovered.last);
    }
}

/// Opens the log with a different salt at each start. If a medium is never erased and all page
/// headers are lost, only the salt distinguishes new batches from old ones.
fn open(flash: MockFlash, layout: Layout, crc: Crc32c, salt: u32) -> Log {
    let owner = Owner { cluster: CLUSTER, node: NodeId::new(3).expect("an id below 32") };
    Log::new(flash, owner, layout).expect("the layout is valid").with_crc(crc).with_salt(salt)
}

/// Recovers the log. Returns `None` if it reports an error.
fn recover(log: &mut Log, crc: Crc32c) -> Option<Recovered> {
    let mut recovery = Recovery::new(CLUSTER, crc);
    block_on(log.recover(&mut recovery)).inspect_err(|error| assert!(!error.to_string().is_empty())).ok()?;
    // A node purges when it starts.
    recovery.finish().ok().inspect(|recovered| log.purge(recovered.purgeable()))
}

impl Input<'_> {
    fn layout(&self) -> Layout {
        Layout { log_pages: 3 + u16::from(self.pages % 4), snapshot_pages: u16::from(self.slots) }
    }

    fn geometry(&self) -> Geometry {
        let Layout { log_pages, snapshot_pages } = self.layout();
        let word = WORDS[usize::from(self.word) % WORDS.len()];
        let page = if word == 256 { 4096 } else { 768 + 256 * u32::from(self.page % 4) };
        let media = [(Some(0xFF), true), (Some(0x00), true), (Some(0xFF), false), (None, true), (None, false)];
        let (erased, ordered) = media[usize::from(self.medium) % media.len()];
        Geometry { word, page, pages: u32::from(log_pages + 2 * snapshot_pages), erased, ordered }
    }
}

impl Writer {
    const fn new(log: Log) -> Self {
        Self { log, term: 1, last: 0, last_term: 0, covered: 0, incarnation: 0, acknowledged: (0, 0) }
    }

    /// Executes the history, until an operation fails.
    fn run(&mut self, input: &Input<'_>, crc: Crc32c) {
        recover(&mut self.log, crc);
        for (number, operation) in input.history.iter().take(200).enumerate() {
            if let Some((operations, cut)) = input.power_cut.filter(|_| number + 1 == input.history.len()) {
                self.log.medium_mut().cut_after(operations.into(), Tear::ALL[usize::from(cut) % Tear::ALL.len()]);
            }
            if self.execute(*operation, crc).is_none() {
                self.acknowledged.0 = self.acknowledged.0.min(self.last);
                return;
            }
            self.acknowledged = (self.last, self.incarnation);
        }
    }

    fn execute(&mut self, operation: Operation, crc: Crc32c) -> Option<()> {
        let records = match operation {
            Operation::Entries { count, bytes } => {
                (0..1 + count % 8).flat_map(|_| self.entry(usize::from(bytes) % (RECORD - 15), crc)).collect()
            }
            Operation::Truncate(back) => {
                let kept = self.covered.max(self.last.saturating_sub(back.into()));
                (self.last, self.term) = (kept, self.term + 1);
                self.entry(8, crc)
            }
            Operation::Vote(candidate) => {
                self.term += 1;
                // An incarnation counts even in a record of an older term.
                let (older, newer) = (u32::from(candidate >> 5 & 1), u32::from(candidate >> 6));
                self.incarnation += newer;
                record(crc, Kind::Vote, self.term - older, self.incarnation.into(), 0x80 | (candidate % 32), &[])
            }
            Operation::Purge => {
                self.log.purge(LogIndex(self.covered));
                return Some(());
            }
            Operation::Maintenance => return block_on(self.log.maintain()).ok().map(drop),
            Operation::Snapshot(_) if self.last == self.covered => return Some(()),
            Operation::Snapshot(bytes) => return self.snapshot(bytes, crc),
            Operation::Restart => return recover(&mut self.log, crc).map(drop),
        };
        block_on(self.log.append(&records)).ok()
    }

    fn snapshot(&mut self, bytes: u8, crc: Crc32c) -> Option<()> {
        let state = vec![bytes; bytes.into()];
        let last = EntryId { term: Term(self.last_term), index: LogIndex(self.last) };
        let (bootstrap_id, members) = (std::num::NonZeroU32::MIN, Members::voters(NodeSet::first(3)));
        let snapshot = Snapshot { last, length: bytes.into(), checksum: crc(0, &state), bootstrap_id, members };
        block_on(async {
            self.log.begin_snapshot(last).await.ok()?;
            self.log.write_snapshot(last, 0, &state).await.ok()?;
            self.log.finish_snapshot(&snapshot).await.ok()
        })?;
        self.covered = self.last;
        Some(())
    }

    /// Returns the next entry.
    fn entry(&mut self, bytes: usize, crc: Crc32c) -> Vec<u8> {
        (self.last, self.last_term) = (self.last.wrapping_add(1), self.term);
        record(crc, Kind::Command, self.term, self.last, 0, &[0xC3; RECORD][..bytes.min(RECORD - 16)])
    }
}

fn record(crc: Crc32c, kind: Kind, term: u32, index: u64, flags: u8, payload: &[u8]) -> Vec<u8> {
    let (len, index_low) = (payload.len() as u16, index as u32);
    let header = Header { checksum: 0, term, index_low, len, kind, flags };
    let checksum = Checksum::new(CLUSTER.0, crc).of(&header, (index >> 32) as u32, payload);
    let mut bytes = [&Header { checksum, ..header }.encode()[..], payload].concat();
    bytes.resize(record_size(payload.len()), 0);
    bytes
}
