//! Models of the ring's concurrency. Loom explores them exhaustively: `RUSTFLAGS="--cfg loom" cargo
//! test -p quoring-ring --release --test loom`.
//!
//! Each model passes. Variants of it must fail: one for each step with a weakened memory order, and
//! one for each check that the reader omits.
#![cfg(loom)]

use loom::sync::atomic::{AtomicBool, AtomicU32, Ordering::*};
use loom::thread;
use quoring_ring::*;
use std::pin::pin;
// Loom's `Arc` would panic when a failed model drops a thread that never started.
use std::sync::Arc;
use std::task::{Context, Waker};

/// A ring that the threads of a model share. Each thread takes its own handle.
struct Shared<const UNITS: usize, const SLOTS: usize> {
    storage: Storage<UNITS, SLOTS>,
    origin: Origin,
}

impl<const UNITS: usize, const SLOTS: usize> Shared<UNITS, SLOTS> {
    /// Returns an empty ring whose positions and low indices are close to the overflow.
    fn new() -> Arc<Self> {
        let origin = Origin { position: Position::new(u32::MAX - 3), ..Origin::default() };
        let storage = Storage::new();
        storage.split_shared(origin, checksum());
        Arc::new(Self { storage, origin })
    }

    fn ends(&self) -> Handles<'_> {
        self.storage.rejoin(self.origin, checksum())
    }

    /// Appends the entries 1 and 2 of term 1.
    fn with_two_entries(&self) -> Handles<'_> {
        let mut ends = self.ends();
        (1..=2).for_each(|index| put(&mut ends.writer, 1, index));
        ends
    }

    /// Starts a thread with a reader.
    fn read(self: &Arc<Self>, read: impl FnOnce(Reader<'_>) + 'static) -> thread::JoinHandle<()> {
        let ring = self.clone();
        thread::spawn(move || read(ring.ends().reader))
    }
}

fn checksum() -> Checksum {
    Checksum::new(0, |crc, bytes| bytes.iter().fold(crc, |crc, &byte| crc.rotate_left(5) ^ u32::from(byte)))
}

fn put(writer: &mut Writer<'_>, term: u32, index: u64) {
    writer.append(Kind::NoOp, term, index, &[]).expect("room");
}

/// Returns the term of entry `index`, if it is in the ring.
fn term_of(reader: Reader<'_>, index: u64) -> Option<u32> {
    let mut buf = [0; 16];
    let copied = reader.copy(index, &mut buf).ok()?;
    let record = Record::parse(&buf).expect("the copy is torn: not a record");
    checksum().verify(&record, 0).expect("the copy is torn: wrong checksum");
    assert_eq!(record.header, copied.header, "the copy is torn");
    Some(copied.header.term)
}

/// Checks that the bytes are entries of term 1, from index 1 on.
fn assert_whole(bytes: &[u8]) {
    for (record, index) in Records::new(bytes).zip(1..) {
        let record = record.expect("the copy is torn: not a record");
        checksum().verify(&record, 0).expect("the copy is torn: wrong checksum");
        assert_eq!((record.header.term, record.header.index_low), (1, index), "the copy is torn");
    }
}

/// Runs a model with one step weakened, or with none.
fn explore(weakened: Option<Step>, model: impl Fn() + Sync + Send + 'static) {
    weaken(weakened);
    loom::model(model);
}

/// Defines a module with the model itself and a failing variant for each weakened step.
macro_rules! model {
    ($name:ident($($argument:expr),*): $($twin:ident($step:expr $(, $other:expr)*) => $failure:literal,)*) => {
        mod $name {
            use super::*;
            #[test]
            fn holds() {
                explore(None, || super::$name($($argument),*));
            }
            $(
                #[test]
                #[should_panic(expected = $failure)]
                fn $twin() {
                    explore($step, || super::$name($($other),*));
                }
            )*
        }
    };
}

// A reader finds all bytes of a record, or none.

fn publish_and_copy() {
    let ring = Shared::<4, 4>::new();
    let reader = ring.read(move |reader| assert!(matches!(term_of(reader, 1), None | Some(7))));
    let mut ends = ring.ends();
    put(&mut ends.writer, 7, 1);
    reader.join().unwrap();
    assert_eq!(term_of(ends.reader, 1), Some(7));
}

model! { publish_and_copy():
    fails_without_order_of_bytes_and_slot(Some(Step::StoreSlot)) => "torn",
    fails_without_order_of_slot_and_bytes(Some(Step::Find)) => "torn",
}

// The log writer finds all bytes below `accepted`, and flushed entries are in the store.

fn gather_and_flush() {
    let ring = Shared::<4, 4>::new();
    let store = Arc::new(AtomicU32::new(0));
    let log_writer = thread::spawn({
        let (ring, store) = (ring.clone(), store.clone());
        move || {
            let mut flusher = ring.ends().flusher;
            let mut buf = [0; 32];
            let batch = flusher.gather(&mut buf);
            for record in Records::new(&buf[..batch.bytes]) {
                let record = record.expect("the copy is torn: not a record");
                checksum().verify(&record, 0).expect("the copy is torn: wrong checksum");
                store.store(record.header.index_low, Relaxed);
            }
            flusher.publish(batch.end);
        }
    });
    let mut writer = ring.ends().writer;
    put(&mut writer, 7, 1);
    put(&mut writer, 7, 2);
    for index in 1..=2 {
        if writer.is_durable(index) {
            assert!(store.load(Relaxed) >= index as u32, "not in the store");
        }
    }
    log_writer.join().unwrap();
}

model! { gather_and_flush():
    fails_without_order_of_bytes_and_accepted(Some(Step::Accept)) => "torn",
    fails_without_order_of_accepted_and_bytes(Some(Step::SeeAccepted)) => "torn",
    fails_without_order_of_store_and_flushed(Some(Step::Flush)) => "not in the store",
    fails_without_order_of_flushed_and_store(Some(Step::SeeFlushed)) => "not in the store",
}

// A copy is intact or refused, whatever the writer overwrites at the same time.

fn copy_against_reclaim() {
    let ring = Shared::<4, 4>::new();
    let mut ends = ring.with_two_entries();
    ends.flusher.publish(ends.writer.accepted());
    let reader = ring.read(move |reader| assert!(matches!(term_of(reader, 1), None | Some(1))));
    put(&mut ends.writer, 2, 3);
    reader.join().unwrap();
    assert_eq!(term_of(ends.reader, 1), None);
}

model! { copy_against_reclaim():
    fails_without_order_of_tail_and_overwriting(Some(Step::Reclaim)) => "torn",
    fails_without_order_of_copy_and_check(Some(Step::CheckCopy)) => "torn",
}

// A span from the writer is copied completely, or refused.

fn copy_span_against_reclaim() {
    let ring = Shared::<4, 4>::new();
    let mut ends = ring.with_two_entries();
    ends.flusher.publish(ends.writer.accepted());
    let span = ends.writer.span(1, 2, 32).expect("in the ring");
    assert_eq!((span.count, span.bytes), (2, 32));
    let reader = ring.read(move |reader| {
        let mut buf = [0; 32];
        if reader.copy_span(span.start, &mut buf).is_ok() {
            assert_whole(&buf);
        }
    });
    put(&mut ends.writer, 2, 3);
    reader.join().unwrap();
    assert_eq!(ends.reader.copy_span(span.start, &mut [0; 32]), Err(CopyError::Gone));
}

model! { copy_span_against_reclaim():
    fails_without_order_of_tail_and_overwriting(Some(Step::Reclaim)) => "torn",
    fails_without_order_of_copy_and_check(Some(Step::CheckCopy)) => "torn",
}

// Entries that are copied together are all intact, or refused.

/// The writer reuses the slot of entry 1. In a ring of four units, it also overwrites its bytes.
fn copy_durable_against_reclaim<const UNITS: usize, const ROOM: usize>() {
    let ring = Shared::<UNITS, 2>::new();
    let mut ends = ring.with_two_entries();
    ends.writer.commit(2);
    ends.flusher.publish(ends.writer.accepted());
    let applier = ring.read(move |reader| {
        let mut buf = [0; ROOM];
        let span = match reader.copy_durable(1, 2, &mut buf) {
            Ok(span) => span,
            Err(error) => return assert_eq!(error, CopyError::Gone),
        };
        assert!(span.count > 0, "durable entries are missing");
        assert_whole(&buf[..span.bytes]);
    });
    put(&mut ends.writer, 2, 3);
    applier.join().unwrap();
    assert_eq!(ends.reader.copy_durable(1, 2, &mut [0; 32]), Err(CopyError::Gone));
}

fn copy_durable_in_a_small_arena() {
    copy_durable_against_reclaim::<4, 32>();
}

fn copy_one_of_two_durable_entries() {
    copy_durable_against_reclaim::<8, 16>();
}

model! { copy_durable_in_a_small_arena():
    fails_without_order_of_slot_and_bytes(Some(Step::Find)) => "missing",
    fails_without_order_of_tail_and_overwriting(Some(Step::Reclaim)) => "torn",
    fails_without_order_of_copy_and_check(Some(Step::CheckCopy)) => "torn",
}

model! { copy_one_of_two_durable_entries(): }

// Entries that are copied together have no other record between them.

/// Starts an applier that must not get the entries 1 and 2 in one span.
fn expect_gap(ring: &Arc<Shared<8, 4>>) -> thread::JoinHandle<()> {
    ring.read(move |reader| {
        let count = reader.copy_durable(1, 2, &mut [0; 48]).map_or(0, |span| span.count);
        assert!(count <= 1, "the span includes a vote");
    })
}

/// Puts entry 1 at the beginning of the arena, because each span ends where the arena does.
fn with_entry_at_the_beginning(ring: &Shared<8, 4>) -> Handles<'_> {
    let mut ends = ring.ends();
    ends.writer.append_vote_with(1, 0, 0, &[0; 16]).expect("room");
    put(&mut ends.writer, 1, 1);
    ends.flusher.publish(ends.writer.accepted());
    ends
}

fn vote_and_append(ends: &mut Handles<'_>) {
    ends.writer.append_vote(1, 0, 0).expect("room");
    put(&mut ends.writer, 1, 2);
    ends.flusher.publish(ends.writer.accepted());
}

fn vote_between_entries() {
    let ring = Shared::<8, 4>::new();
    let mut ends = with_entry_at_the_beginning(&ring);
    let applier = expect_gap(&ring);
    vote_and_append(&mut ends);
    applier.join().unwrap();
}

model! { vote_between_entries():
    fails_without_order_of_flushed_and_gap(Some(Step::SeeFlushed)) => "includes a vote",
}

/// Further votes move `gap` so far that it no longer shows the first one.
fn gap_against_reclaim() {
    let ring = Shared::<8, 4>::new();
    let mut ends = with_entry_at_the_beginning(&ring);
    vote_and_append(&mut ends);
    ends.writer.append_vote(2, 0, 0).expect("room");
    let applier = expect_gap(&ring);
    ends.writer.append_vote(3, 0, 0).expect("room");
    ends.writer.append_vote(4, 0, 0).expect("room");
    applier.join().unwrap();
}

model! { gap_against_reclaim():
    fails_without_order_of_tail_and_gap(Some(Step::Reclaim)) => "includes a vote",
    fails_without_order_of_gap_and_check(Some(Step::CheckCopy)) => "includes a vote",
}

// A reused slot never leads to the record of another index.

fn truncate_and_append_again() {
    let ring = Shared::<8, 2>::new();
    let mut ends = ring.with_two_entries();
    ends.flusher.publish(ends.writer.accepted());
    let replicator = ring.read(move |reader| {
        assert!(matches!(term_of(reader, 1), None | Some(1 | 2)), "this is an entry of another index");
        assert!(matches!(term_of(reader, 2), None | Some(1 | 2)), "this is an entry of another index");
    });
    put(&mut ends.writer, 2, 1); // This clears the slot of entry 2.
    put(&mut ends.writer, 2, 2);
    ends.flusher.publish(ends.writer.accepted());
    put(&mut ends.writer, 3, 3); // This takes the slot and the space of the old entry 1.
    replicator.join().unwrap();
    assert_eq!((term_of(ends.reader, 1), term_of(ends.reader, 2)), (None, Some(2)));
}

model! { truncate_and_append_again():
    fails_without_order_of_bytes_and_slot(Some(Step::StoreSlot)) => "torn",
    fails_without_order_of_tail_and_overwriting(Some(Step::Reclaim)) => "torn",
    fails_without_order_of_copy_and_check(Some(Step::CheckCopy)) => "torn",
}

// A reader that sees the commit index of a reset record finds no earlier entry.

fn reset_log() {
    let ring = Shared::<8, 2>::new();
    let mut ends = ring.with_two_entries();
    ends.writer.commit(1);
    let applier = ring.read(move |reader| {
        if reader.committed(0) >= 2 {
            assert_eq!(term_of(reader, 2), None, "this entry was never committed");
        }
    });
    ends.flusher.publish(ends.writer.accepted());
    ends.writer.append_reset(2, 3).unwrap();
    applier.join().unwrap();
}

model! { reset_log():
    fails_without_order_of_slots_and_committed(Some(Step::Commit)) => "never committed",
    fails_without_order_of_committed_and_find(Some(Step::SeeCommitted)) => "never committed",
}

// Rule 5: a message contains the log of one leader, or is not sent.

/// A mistake of a replicator or of the core.
#[derive(Clone, Copy, PartialEq)]
enum Fault {
    None,
    /// Sends without checking `leading`.
    Unchecked,
    /// Checks `leading` before the copies.
    CheckedEarly,
    /// Loads `committed` after checking `leading`.
    CommittedLate,
    /// The core appends the other leader's entry before it clears `leading`.
    FollowsLate,
}

/// The leader of term 1 has entries 1 and 2. The leader of term 2 then replaces entry 2 and commits
/// it.
fn message_of_one_log(fault: Fault) {
    let ring = Shared::<8, 2>::new();
    let mut ends = ring.ends();
    ends.writer.lead(1);
    put(&mut ends.writer, 1, 1);
    put(&mut ends.writer, 1, 2);
    let replicator = ring.read(move |reader| replicate(reader, fault));
    if fault != Fault::FollowsLate {
        ends.writer.follow();
    }
    put(&mut ends.writer, 2, 2);
    ends.writer.follow();
    ends.writer.commit(2);
    replicator.join().unwrap();
}

fn replicate(reader: Reader<'_>, fault: Fault) {
    let early = reader.leading();
    let mut late = 0;
    let terms = [1, 2].map(|index| term_of(reader, index));
    if fault == Fault::CommittedLate {
        late = reader.leading();
    }
    let committed = reader.committed(0);
    let led = match fault {
        Fault::Unchecked => 1,
        Fault::CheckedEarly => early,
        Fault::CommittedLate => late,
        Fault::None | Fault::FollowsLate => reader.leading(),
    };
    if led == 1 {
        assert_eq!(terms, [Some(1), Some(1)], "the message mixes two leaders: it has entries of both");
        assert_eq!(committed, 0, "the message mixes two leaders: it has the commit index of the other");
    }
}

model! { message_of_one_log(Fault::None):
    fails_without_the_check(None, Fault::Unchecked) => "two leaders",
    fails_with_the_check_before_the_copies(None, Fault::CheckedEarly) => "two leaders",
    fails_with_the_check_before_committed(None, Fault::CommittedLate) => "the message mixes two leaders: it has the commit index of the other",
    fails_when_the_core_follows_late(None, Fault::FollowsLate) => "the message mixes two leaders: it has entries of both",
    fails_without_order_of_leading_and_committed(Some(Step::Commit), Fault::None) => "the message mixes two leaders: it has the commit index of the other",
    fails_without_order_of_committed_and_leading(Some(Step::SeeCommitted), Fault::None) => "the message mixes two leaders: it has the commit index of the other",
}

// The end of a lease is one that the writer has set, also while its high half changes.

fn move_lease() {
    const ENDS: [u64; 3] = [0, u32::MAX as u64, 1 << 32 | 5];
    let ring = Shared::<4, 4>::new();
    let reader = ring.read(move |reader| assert!(ENDS.contains(&reader.lease()), "mixed halves"));
    let mut writer = ring.ends().writer;
    ENDS.into_iter().skip(1).for_each(|end| writer.set_lease(end));
    reader.join().unwrap();
    writer.set_lease(0);
    assert_eq!(ring.ends().reader.lease(), 0);
}

model! { move_lease():
    fails_without_order_of_low_and_high_half(Some(Step::SetLease)) => "mixed halves",
    fails_without_order_of_high_and_low_half(Some(Step::SeeLease)) => "mixed halves",
}

// No wake-up is lost. Otherwise loom reports a deadlock.

/// A cell for one task, which is the thread that created it. Loom's own cells and locks are a
/// hundred times slower.
struct Cell {
    registered: AtomicBool,
    watcher: thread::Thread,
}

impl WakerCell for Cell {
    fn register(&self, _: &Waker) {
        self.registered.swap(true, AcqRel);
    }

    fn wake(&self) {
        if self.registered.swap(false, AcqRel) {
            self.watcher.unpark();
        }
    }
}

/// One watcher waits for the values of all publishers.
fn wake_ups(publishers: usize) {
    let cell = Cell { registered: AtomicBool::new(false), watcher: thread::current() };
    let watched = Arc::new((Wake::new(cell), [AtomicU32::new(0), AtomicU32::new(0)]));
    for mark in 0..publishers {
        let watched = watched.clone();
        thread::spawn(move || {
            watched.1[mark].store(1, Release);
            watched.0.notify();
        });
    }
    let brought = || watched.1.iter().map(|mark| mark.load(Acquire) as usize).sum::<usize>();
    let mut waiting = pin!(watched.0.until(|| (brought() == publishers).then_some(())));
    while waiting.as_mut().poll(&mut Context::from_waker(Waker::noop())).is_pending() {
        thread::park();
    }
}

model! { wake_ups(2):
    fails_without_the_publishers_fence(Some(Step::Notify), 2) => "deadlock",
    fails_without_the_watchers_fence(Some(Step::Want), 2) => "deadlock",
}
