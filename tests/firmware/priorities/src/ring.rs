//! Tests a ring without a node: one side interrupts the other at any instruction.

use core::sync::atomic::{AtomicBool, AtomicU32, Ordering};

use quoring_mps2::dual_timer::{self, Work};
use quoring_mps2::ticks;
use quoring_ring::{
    AppendError, Applier, Checksum, CopyError, Flusher, HEADER, Handles, Kind, Origin, Position, Reader, Storage,
    Writer,
};
use static_cell::StaticCell;

use crate::records::{LARGEST, Random, is_payload, payload};

/// The number of interrupts in each test, if they occur within `TICKS`.
const INTERRUPTS: u32 = 40_000;
const TICKS: u32 = 2 * 25_000_000;

/// The longest times between two interrupts. Reads may occur several times during an append. Writes
/// take longer, and must leave time for copies.
const READ_INTERVAL: u32 = 2_048;
const WRITE_INTERVAL: u32 = 16_384;

const SLOTS: usize = 64;
/// The memory of one test.
type Memory = StaticCell<(Storage<256, SLOTS>, Counts)>;

/// The first index. Positions and the low halves of indices wrap soon after the start.
const BEGIN: u64 = u32::MAX as u64 - 2_000;
const ORIGIN: Origin =
    Origin { position: Position::new(u32::MAX - 999), last: BEGIN, committed: BEGIN, applied: BEGIN };

/// The terms of the last committed entries, by index. They are stored before `committed` moves, and
/// kept longer than any copy takes.
static COMMITTED: [AtomicU32; 1024] = [const { AtomicU32::new(0) }; 1024];

/// Thread mode writes the ring, and interrupts read it.
pub(crate) fn read_in_interrupts() -> &'static Counts {
    static MEMORY: Memory = Memory::new();
    static READER: StaticCell<RingReader> = StaticCell::new();
    let (mut writing, reading) = split(&MEMORY);
    dual_timer::start(READER.init(reading));
    while dual_timer::is_busy() {
        writing.step();
    }
    writing.counts
}

/// Interrupts write the ring, and thread mode reads it.
pub(crate) fn write_in_interrupts() -> &'static Counts {
    static MEMORY: Memory = Memory::new();
    static WRITER: StaticCell<RingWriter> = StaticCell::new();
    let (writing, mut reading) = split(&MEMORY);
    dual_timer::start(WRITER.init(writing));
    while dual_timer::is_busy() {
        reading.read();
    }
    reading.counts
}

/// Counts of events in a test.
#[derive(Default, Debug)]
pub(crate) struct Counts {
    interrupts: AtomicU32,
    /// Interrupts during an append or a copy.
    nested: AtomicU32,
    appended: AtomicU32,
    replaced: AtomicU32,
    copied: AtomicU32,
    missing: AtomicU32,
    /// Copies that were interrupted and still succeeded.
    interrupted: AtomicU32,
    /// Copies that were interrupted and found no entry.
    discarded: AtomicU32,
    /// Whether an append or a copy is in progress.
    in_progress: AtomicBool,
    /// The time of the start.
    begun: u32,
}

fn split(memory: &'static Memory) -> (RingWriter, RingReader) {
    let (memory, counts) = memory.init((Storage::new(), Counts { begun: ticks(), ..Counts::default() }));
    // No one checks the checksums. Without them, an append consists mostly of the steps whose order
    // matters.
    let Handles { writer, flusher, applier, reader } = memory.split(ORIGIN, Checksum::new(0, |_, _| 0));
    let writing = RingWriter { writer, flusher, applier, term: 1, terms: [0; 128], random: Random(2), counts };
    (writing, RingReader { reader, watermarks: Watermarks::of(reader, BEGIN), random: Random(3), counts })
}

/// The side that writes: writer, flusher and applier.
struct RingWriter {
    writer: Writer<'static>,
    flusher: Flusher<'static>,
    applier: Applier<'static>,
    term: u32,
    /// The terms of uncommitted entries, by index.
    terms: [u32; 128],
    random: Random,
    counts: &'static Counts,
}

impl RingWriter {
    /// Does a random part of the work of a core and its tasks.
    fn step(&mut self) {
        if self.random.below(8) == 0 {
            self.elect();
        }
        self.append();
        if self.random.below(3) == 0 {
            self.flush();
        }
        let (last, committed) = (self.writer.last(), self.writer.committed());
        if self.random.below(3) == 0 || last - committed > 40 {
            let more = self.random.below((last - committed) as u32 + 1);
            self.commit(committed + u64::from(more));
        }
        let unapplied = self.writer.committed() - self.applier.applied();
        self.applier.publish(self.applier.applied() + u64::from(self.random.below(unapplied as u32 + 1)));
    }

    /// Returns whether this node is the leader, which it is in odd terms.
    const fn is_leader(&self) -> bool {
        self.term % 2 == 1
    }

    fn elect(&mut self) {
        self.term += 1;
        if self.is_leader() { self.writer.lead(self.term) } else { self.writer.follow() }
    }

    /// Appends the next entry. A follower may also replace an uncommitted one.
    fn append(&mut self) {
        let (last, uncommitted) = (self.writer.last(), self.writer.last() - self.writer.committed());
        let replaces = !self.is_leader() && uncommitted > 0 && self.random.below(4) == 0;
        let index = if replaces { last - u64::from(self.random.below(uncommitted as u32)) } else { last + 1 };
        // An entry with the same index and term would have to be the same entry, so use a new term.
        self.term += 2 * u32::from(replaces);
        let (words, len) = payload(self.term, index);
        self.counts.in_progress.store(true, Ordering::Relaxed);
        let appended = self.writer.append(Kind::Command, self.term, index, words[..len].as_flattened());
        self.counts.in_progress.store(false, Ordering::Relaxed);
        match appended {
            Ok(_) => {
                self.terms[index as usize % 128] = self.term;
                count(&self.counts.appended, true);
                count(&self.counts.replaced, replaces);
            }
            Err(error) => {
                assert!(error == AppendError::Full, "the ring refused a record");
                self.flush();
            }
        }
    }

    fn flush(&mut self) {
        let mut page = [0; 512];
        let batch = self.flusher.gather(&mut page);
        self.flusher.publish(batch.end);
    }

    fn commit(&mut self, to: u64) {
        for index in self.writer.committed() + 1..=to {
            committed_term(index).store(self.terms[index as usize % 128], Ordering::Relaxed);
        }
        self.writer.commit(to);
    }
}

impl Work for RingWriter {
    fn run(&mut self) -> Option<u32> {
        self.counts.interrupt();
        for _ in 0..self.random.below(16) {
            self.step();
        }
        self.counts.next(&mut self.random, WRITE_INTERVAL)
    }
}

/// The side that only reads.
struct RingReader {
    reader: Reader<'static>,
    watermarks: Watermarks,
    random: Random,
    counts: &'static Counts,
}

impl RingReader {
    /// Checks the watermarks, and copies a random record.
    fn read(&mut self) {
        let leading = self.reader.leading();
        let watermarks = Watermarks::of(self.reader, self.watermarks.committed);
        watermarks.check(&self.watermarks);
        self.watermarks = watermarks;
        // The entry may be too new, in the ring, or already removed.
        let newest = self.reader.last(watermarks.committed) + 2;
        let index = newest - u64::from(self.random.below(SLOTS as u32));
        self.copy(index, leading);
    }

    fn copy(&mut self, index: u64, leading: u32) {
        let mut record = [0; HEADER + LARGEST];
        let before = self.counts.interrupts.load(Ordering::Relaxed);
        self.counts.in_progress.store(true, Ordering::Relaxed);
        let copied = self.reader.copy(index, &mut record);
        self.counts.in_progress.store(false, Ordering::Relaxed);
        let preempted = self.counts.interrupts.load(Ordering::Relaxed) != before;
        match copied {
            Ok(copied) => {
                let term = copied.header.term;
                let payload = record.get(HEADER..HEADER + usize::from(copied.header.len)).unwrap_or_default();
                assert!(is_payload(payload, term, index), "a copy is not a whole record of its entry");
                let committed = index <= self.watermarks.committed;
                let right = !committed || committed_term(index).load(Ordering::Relaxed) == term;
                // While one node stays the leader, there are no entries of later terms.
                let is_same_leader = leading != 0 && self.reader.leading() == leading;
                assert!(right && !(is_same_leader && term > leading), "a copy is not the committed entry");
            }
            Err(error) => assert!(error == CopyError::Gone, "a record is larger than the largest one"),
        }
        count(if copied.is_ok() { &self.counts.copied } else { &self.counts.missing }, true);
        count(if copied.is_ok() { &self.counts.interrupted } else { &self.counts.discarded }, preempted);
    }
}

impl Work for RingReader {
    fn run(&mut self) -> Option<u32> {
        // Restore the flag afterwards: this copy is not the interrupted operation.
        let appending = self.counts.in_progress.load(Ordering::Relaxed);
        self.counts.interrupt();
        self.read();
        self.counts.in_progress.store(appending, Ordering::Relaxed);
        self.counts.next(&mut self.random, READ_INTERVAL)
    }
}

/// The watermarks. They are read in this order, so that the second one of a pair can never be
/// behind the first.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) struct Watermarks {
    pub(crate) flushed: Position,
    pub(crate) accepted: Position,
    pub(crate) applied: u64,
    pub(crate) committed: u64,
}

impl Watermarks {
    fn of(reader: Reader<'_>, base: u64) -> Self {
        Self {
            flushed: reader.flushed(),
            accepted: reader.accepted(),
            applied: reader.applied(base),
            committed: reader.committed(base),
        }
    }

    pub(crate) fn check(&self, before: &Self) {
        assert!(!self.accepted.precedes(self.flushed), "a record was flushed before it was accepted");
        assert!(self.applied <= self.committed, "an entry was applied before it was committed");
        let forward = !self.flushed.precedes(before.flushed) && !self.accepted.precedes(before.accepted);
        let forward = forward && self.applied >= before.applied && self.committed >= before.committed;
        assert!(forward, "a watermark moved backwards");
    }
}

impl Counts {
    fn interrupt(&self) {
        count(&self.interrupts, true);
        count(&self.nested, self.in_progress.load(Ordering::Relaxed));
    }

    /// Returns the time until the next interrupt; `None` at the end of the test.
    fn next(&self, random: &mut Random, most: u32) -> Option<u32> {
        let is_over = ticks().wrapping_sub(self.begun) > TICKS || self.interrupts.load(Ordering::Relaxed) >= INTERRUPTS;
        (!is_over).then(|| random.interval(most))
    }
}

/// Returns the place for the term of a committed entry.
fn committed_term(index: u64) -> &'static AtomicU32 {
    &COMMITTED[index as usize % COMMITTED.len()]
}

pub(crate) fn count(counter: &AtomicU32, happened: bool) {
    counter.fetch_add(u32::from(happened), Ordering::Relaxed);
}
