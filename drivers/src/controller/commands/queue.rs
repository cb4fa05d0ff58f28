//! The frames of the command inputs, from the receive interrupt until they are applied.
//!
//! One interrupt adds frames, and the cycle removes them. Each counter has one writer, so loads and
//! stores suffice, which is all that a Cortex-M0 has.
//!
//! ```text
//!   removed            admitted           heard
//!      |  in the ledger   |  new             |  the interrupt's, up to `removed`
//!
//!   a row:  | input: u16 | size: u8 | data |     and a `PendingFrame`, once it is admitted
//! ```

use core::cell::Cell;
use core::sync::atomic::Ordering::{Acquire, Relaxed, Release};
use core::sync::atomic::{AtomicU8, AtomicU32};

use quoring_core::{EntryId, Instant, LogIndex, Term};

use crate::controller::inputs::{InputReceiver, ReceivedFrame};
use crate::controller::{CLASSIC_DATA, FD_DATA};

/// The offsets in a row.
const SIZE: usize = 2;
const DATA: usize = 3;

/// The counters of a queue. They start as zeros, and wrap around.
#[derive(Debug, Default)]
pub struct QueueCounters {
    heard: AtomicU32,
    admitted: AtomicU32,
    removed: AtomicU32,
    /// The frames that have found no space: those that must not be lost, and the others.
    refused: EventCount,
    skipped: EventCount,
    /// The overruns of the hardware.
    overruns: EventCount,
}

/// Counts events in the interrupt, and lets the cycle take them.
#[derive(Debug, Default)]
struct EventCount {
    noted: AtomicU32,
    taken: AtomicU32,
}

impl EventCount {
    fn note(&self) {
        self.noted.store(self.noted.load(Relaxed).wrapping_add(1), Relaxed);
    }

    fn take(&self) -> u32 {
        let (noted, taken) = (self.noted.load(Relaxed), self.taken.load(Relaxed));
        self.taken.store(noted, Relaxed);
        noted.wrapping_sub(taken)
    }
}

/// A copy of a frame in the queue.
#[derive(Clone, Copy, Debug)]
pub struct QueuedFrame {
    /// The number of its command input.
    pub input: usize,
    size: usize,
    bytes: [u8; FD_DATA],
}

impl QueuedFrame {
    /// Returns its data: at most 8 bytes, unless its command input needs more.
    pub fn data(&self) -> &[u8] {
        self.bytes.get(..self.size).unwrap_or_default()
    }
}

/// What the ledger knows of one or more consecutive frames with the same command. It consists of
/// integers and flags, and starts as zeros.
#[derive(Clone, Copy, Debug)]
#[expect(clippy::struct_excessive_bools, reason = "they are independent")]
pub struct PendingFrame {
    /// When the oldest of them expires.
    pub(super) deadline: Instant,
    /// The checksum of the command.
    pub(super) digest: u32,
    /// The first term whose entries can confirm them.
    pub(super) term: Term,
    /// The last entry of that term which the log had before the newest of them arrived.
    pub(super) log_end: LogIndex,
    pub(super) count: u8,
    /// How many of them this board has appended in the term that it leads.
    pub(super) appended: u8,
    /// Whether appending them would keep the bus order, and meet their deadline.
    pub(super) may_append: bool,
    /// Whether the entry of a later frame has overtaken them, and not a snapshot or the like.
    pub(super) is_out_of_order: bool,
    /// Whether they must be applied before the next lease begins.
    pub(super) is_early: bool,
    /// Whether their loss causes no stop.
    pub(super) may_be_lost: bool,
    /// Whether the repeat filter found the command in the state when they arrived.
    pub(super) was_repeat: bool,
    /// Whether the command equals the stop command.
    pub(super) is_stop: bool,
}

impl PendingFrame {
    /// An unused row.
    pub const EMPTY: Self = Self {
        deadline: Instant(0),
        digest: 0,
        term: Term(0),
        log_end: LogIndex::ZERO,
        count: 0,
        appended: 0,
        may_append: false,
        is_out_of_order: false,
        is_early: false,
        may_be_lost: false,
        was_repeat: false,
        is_stop: false,
    };

    /// Returns whether a leader has yet to append one of them.
    pub(super) const fn is_due(&self) -> bool {
        self.may_append && self.appended < self.count
    }

    /// Returns whether the state before this entry is new enough for the repeat filter.
    pub(super) fn can_filter_before(&self, next: EntryId) -> bool {
        EntryId { term: self.term, index: self.log_end } < next
    }
}

/// A queue with its memory. Positions count from the oldest frame in the ledger.
#[derive(Clone, Copy, Debug)]
pub struct CommandQueue<'q> {
    counters: &'q QueueCounters,
    rows: &'q [AtomicU8],
    pending: &'q [Cell<PendingFrame>],
    width: usize,
}

impl<'q> CommandQueue<'q> {
    /// Returns the bytes that a frame with up to `width` bytes of data takes.
    pub const fn row_size(width: usize) -> usize {
        DATA + width
    }

    /// `rows` has space for a frame of `width` bytes for each item of `pending`. Their number is a
    /// power of two.
    pub const fn new(
        counters: &'q QueueCounters,
        rows: &'q [AtomicU8],
        pending: &'q [Cell<PendingFrame>],
        width: usize,
    ) -> Self {
        Self { counters, rows, pending, width }
    }

    // The interrupt's side.

    /// Queues a frame if it is one of this command input, which has this number. Only one interrupt
    /// may call it with frames that match.
    #[inline(always)] // See `InputReceiver::hear`.
    pub fn hear(&self, number: usize, receiver: &InputReceiver<'_>, frame: &ReceivedFrame<'_>) {
        if receiver.hear(frame) {
            let limit = if usize::from(receiver.input.size) > CLASSIC_DATA { FD_DATA } else { CLASSIC_DATA };
            let data = frame.data.get(..limit.min(self.width)).unwrap_or(frame.data);
            self.push(number, data, receiver.input.may_be_lost);
        }
    }

    /// Notes that the command FIFO of the hardware has lost a frame.
    pub fn note_overrun(&self) {
        self.counters.overruns.note();
    }

    fn push(&self, number: usize, data: &[u8], may_be_lost: bool) {
        let heard = self.counters.heard.load(Relaxed);
        let used = heard.wrapping_sub(self.counters.removed.load(Acquire)) as usize;
        if may_be_lost && used >= self.ledger_capacity() {
            return self.counters.skipped.note();
        }
        if used >= self.pending.len() {
            return self.counters.refused.note();
        }
        let [low, high] = (number as u16).to_le_bytes();
        store(self.row(heard), 0, &[low, high, data.len() as u8]);
        store(self.row(heard), DATA, data);
        self.counters.heard.store(heard.wrapping_add(1), Release);
    }

    // The cycle's side.

    /// Returns how many frames have found no space since the last call.
    pub(super) fn take_refused(&self) -> u32 {
        self.counters.refused.take()
    }

    /// Returns the same for the frames that may be lost.
    pub(super) fn take_skipped(&self) -> u32 {
        self.counters.skipped.take()
    }

    /// Returns whether the hardware has lost a frame since the last call.
    pub(super) fn take_overrun(&self) -> bool {
        self.counters.overruns.take() > 0
    }

    /// Makes the oldest new frame the last one in the ledger, and returns its position.
    pub(super) fn admit_next(&self) -> Option<usize> {
        let (admitted, position) = (self.counters.admitted.load(Relaxed), self.len());
        (admitted != self.counters.heard.load(Acquire)).then(|| {
            self.counters.admitted.store(admitted.wrapping_add(1), Relaxed);
            position
        })
    }

    /// Returns the number of rows in the ledger.
    pub(super) fn len(&self) -> usize {
        self.counters.admitted.load(Relaxed).wrapping_sub(self.counters.removed.load(Relaxed)) as usize
    }

    /// Returns how many rows the ledger may keep. The others stay free for the newest frame, which
    /// may be a STOP: an interrupt cannot make space for it.
    pub(super) const fn ledger_capacity(&self) -> usize {
        self.pending.len() - self.pending.len().div_ceil(8)
    }

    /// Returns the number of a frame's command input.
    pub(super) fn input(&self, position: usize) -> u16 {
        u16::from_le_bytes(load(self.row(self.counter_at(position)), 0))
    }

    pub(super) fn frame(&self, position: usize) -> QueuedFrame {
        let row = self.row(self.counter_at(position));
        QueuedFrame {
            input: self.input(position).into(),
            size: u8::from_le_bytes(load(row, SIZE)).into(),
            bytes: load(row, DATA),
        }
    }

    pub(super) fn get(&self, position: usize) -> PendingFrame {
        self.pending.get(self.index(self.counter_at(position))).map_or(PendingFrame::EMPTY, Cell::get)
    }

    pub(super) fn update(&self, position: usize, change: &dyn Fn(&mut PendingFrame)) {
        let mut pending = self.get(position);
        change(&mut pending);
        if let Some(cell) = self.pending.get(self.index(self.counter_at(position))) {
            cell.set(pending);
        }
    }

    /// Changes the rows before this position.
    pub(super) fn update_before(&self, end: usize, change: &dyn Fn(&mut PendingFrame)) {
        (0..end).for_each(|position| self.update(position, change));
    }

    pub(super) fn update_all(&self, change: &dyn Fn(&mut PendingFrame)) {
        self.update_before(self.len(), change);
    }

    /// Returns the position of the oldest such row.
    pub(super) fn find(&self, is_wanted: &dyn Fn(&PendingFrame) -> bool) -> Option<usize> {
        (0..self.len()).find(|&position| is_wanted(&self.get(position)))
    }

    /// Removes a row. The older ones move up, away from the interrupt's part of the queue.
    pub(super) fn remove(&self, position: usize) {
        for older in (0..position).rev() {
            let (from, to) = (self.row(self.counter_at(older)), self.row(self.counter_at(older + 1)));
            to.iter().zip(from).for_each(|(to, from)| to.store(from.load(Relaxed), Relaxed));
            self.update(older + 1, &|pending| *pending = self.get(older));
        }
        self.counters.removed.store(self.counter_at(1), Release);
    }

    /// Removes all frames, including the new ones.
    pub(super) fn clear(&self) {
        let heard = self.counters.heard.load(Acquire);
        self.counters.admitted.store(heard, Relaxed);
        self.counters.removed.store(heard, Release);
    }

    fn counter_at(&self, position: usize) -> u32 {
        self.counters.removed.load(Relaxed).wrapping_add(position as u32)
    }

    const fn index(&self, counter: u32) -> usize {
        counter as usize & self.pending.len().wrapping_sub(1)
    }

    fn row(&self, counter: u32) -> &'q [AtomicU8] {
        let size = Self::row_size(self.width);
        let start = self.index(counter).wrapping_mul(size);
        self.rows.get(start..start.wrapping_add(size)).unwrap_or_default()
    }
}

fn store(row: &[AtomicU8], offset: usize, bytes: &[u8]) {
    row.get(offset..).unwrap_or_default().iter().zip(bytes).for_each(|(to, from)| to.store(*from, Relaxed));
}

/// Returns the bytes from `offset` on, and zeros after the end of the row.
fn load<const N: usize>(row: &[AtomicU8], offset: usize) -> [u8; N] {
    let mut bytes = [0; N];
    bytes.iter_mut().zip(row.get(offset..).unwrap_or_default()).for_each(|(to, from)| *to = from.load(Relaxed));
    bytes
}
