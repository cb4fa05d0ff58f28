//! The frames of the command inputs, on their way from the receive interrupt to the log.
//!
//! One interrupt adds frames, and the cycle removes them. Each counter has one writer, so loads and
//! stores suffice, which is all that a Cortex-M0 has.
//!
//! ```text
//!   removed            stamped            heard
//!      |  the cycle's     |  without a time  |  the interrupt's, up to `removed`
//!
//!   a row:  | earliest: u64 | input: u16 | size: u8 | data |
//! ```

use core::sync::atomic::Ordering::{Acquire, Relaxed, Release};
use core::sync::atomic::{AtomicU8, AtomicU32};

use quoring_core::Instant;

use crate::controller::inputs::{InputReceiver, ReceivedFrame};
use crate::controller::{CLASSIC_DATA, FD_DATA};

/// The offsets in a row.
const INPUT: usize = 8;
const SIZE: usize = 10;
const DATA: usize = 11;

/// The counters of a queue. They start as zeros, and wrap around.
#[derive(Debug, Default)]
pub struct QueueCounters {
    heard: AtomicU32,
    stamped: AtomicU32,
    removed: AtomicU32,
    /// The number of a command input that has lost a frame, plus 1; 0 for none.
    loss: AtomicU32,
}

/// A copy of a frame in the queue.
#[derive(Clone, Copy, Debug)]
pub struct QueuedFrame {
    /// The number of its command input.
    pub input: usize,
    /// The frame arrived after this time.
    pub(super) earliest: Instant,
    size: usize,
    bytes: [u8; FD_DATA],
}

impl QueuedFrame {
    /// Returns its data: at most 8 bytes, unless its command input needs more.
    pub fn data(&self) -> &[u8] {
        self.bytes.get(..self.size).unwrap_or_default()
    }
}

/// A queue with its memory.
#[derive(Clone, Copy, Debug)]
pub struct CommandQueue<'q> {
    counters: &'q QueueCounters,
    rows: &'q [AtomicU8],
    capacity: usize,
    width: usize,
}

impl<'q> CommandQueue<'q> {
    /// Returns the bytes that a frame with up to `width` bytes of data takes.
    pub const fn row_size(width: usize) -> usize {
        DATA + width
    }

    /// `rows` has space for `capacity` frames of `width` bytes. The capacity is a power of two.
    pub const fn new(counters: &'q QueueCounters, rows: &'q [AtomicU8], capacity: usize, width: usize) -> Self {
        Self { counters, rows, capacity, width }
    }

    /// Queues a frame if it is one of this command input, which has this number. Only one interrupt
    /// may call it with frames that match.
    #[inline(always)] // See `InputReceiver::hear`.
    pub fn hear(&self, number: usize, receiver: &InputReceiver<'_>, frame: &ReceivedFrame<'_>) {
        if receiver.hear(frame) {
            let limit = if usize::from(receiver.input.size) > CLASSIC_DATA { FD_DATA } else { CLASSIC_DATA };
            self.push(number, frame.data.get(..limit.min(self.width)).unwrap_or(frame.data));
        }
    }

    /// Notes that the hardware has lost a frame. Its identifier is unknown.
    pub fn note_overrun(&self) {
        self.counters.loss.store(1, Relaxed);
    }

    fn push(&self, number: usize, data: &[u8]) {
        let heard = self.counters.heard.load(Relaxed);
        if heard.wrapping_sub(self.counters.removed.load(Acquire)) as usize >= self.capacity {
            self.counters.loss.store((number as u32).wrapping_add(1), Relaxed);
            return;
        }
        let [low, high] = (number as u16).to_le_bytes();
        store(self.row(heard), INPUT, &[low, high, data.len() as u8]);
        store(self.row(heard), DATA, data);
        self.counters.heard.store(heard.wrapping_add(1), Release);
    }

    /// Gives the new frames this time, because the interrupt reads no clock.
    pub(super) fn stamp(&self, earliest: Instant) {
        let (mut stamped, heard) = (self.counters.stamped.load(Relaxed), self.counters.heard.load(Acquire));
        while stamped != heard {
            store(self.row(stamped), 0, &earliest.0.to_le_bytes());
            stamped = stamped.wrapping_add(1);
        }
        self.counters.stamped.store(stamped, Relaxed);
    }

    /// Returns the number of a command input that has lost a frame since the last call.
    pub(super) fn take_loss(&self) -> Option<usize> {
        let number = self.counters.loss.load(Relaxed).checked_sub(1)?;
        self.counters.loss.store(0, Relaxed);
        Some(number as usize)
    }

    pub(super) fn len(&self) -> usize {
        self.counters.stamped.load(Relaxed).wrapping_sub(self.counters.removed.load(Relaxed)) as usize
    }

    /// Returns whether less than a quarter of the queue is free. The oldest frames are then
    /// dropped: the newest one may be a STOP, and an interrupt cannot free space for it.
    pub(super) fn is_crowded(&self) -> bool {
        self.len().saturating_mul(4) > self.capacity.saturating_mul(3)
    }

    /// Returns the frame at this position, where the oldest one is at 0.
    pub(super) fn get(&self, position: usize) -> QueuedFrame {
        let row = self.row_at(position);
        QueuedFrame {
            input: u16::from_le_bytes(load(row, INPUT)).into(),
            earliest: Instant(u64::from_le_bytes(load(row, 0))),
            size: u8::from_le_bytes(load(row, SIZE)).into(),
            bytes: load(row, DATA),
        }
    }

    /// Replaces the frame at one position by that at another.
    pub(super) fn copy(&self, from: usize, to: usize) {
        if from != to {
            self.row_at(to).iter().zip(self.row_at(from)).for_each(|(to, from)| to.store(from.load(Relaxed), Relaxed));
        }
    }

    pub(super) fn remove_oldest(&self) {
        self.counters.removed.store(self.counters.removed.load(Relaxed).wrapping_add(1), Release);
    }

    fn row_at(&self, position: usize) -> &'q [AtomicU8] {
        self.row(self.counters.removed.load(Relaxed).wrapping_add(position as u32))
    }

    fn row(&self, counter: u32) -> &'q [AtomicU8] {
        let size = Self::row_size(self.width);
        let start = (counter as usize & self.capacity.wrapping_sub(1)).wrapping_mul(size);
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
