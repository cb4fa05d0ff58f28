//! The memory for the data of inputs and outputs, with 8 or 64 bytes for each.

use core::fmt;
use core::sync::atomic::AtomicU8;

use super::listener::QUEUE;
use super::{CLASSIC_DATA, FD_DATA};
use crate::parts::controller::CommandQueue;

/// The memory for inputs and outputs of more than 8 bytes: see
/// [`Memory::with_long_frames`](super::Memory::with_long_frames).
pub struct LongFrameMemory<const SLOTS: usize = 8>(
    pub(super) DataMemory<SLOTS, FD_DATA, { CommandQueue::row_size(FD_DATA) }>,
);

impl<const SLOTS: usize> LongFrameMemory<SLOTS> {
    /// Creates empty memory.
    #[must_use]
    #[inline(always)] // So that it is built in place, not on the stack.
    pub const fn new() -> Self {
        const { Self(DataMemory::new()) }
    }
}

impl<const SLOTS: usize> Default for LongFrameMemory<SLOTS> {
    fn default() -> Self {
        Self::new()
    }
}

impl<const SLOTS: usize> fmt::Debug for LongFrameMemory<SLOTS> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "LongFrameMemory of {} bytes", size_of::<Self>())
    }
}

pub(super) type ClassicFrameMemory<const SLOTS: usize> =
    DataMemory<SLOTS, CLASSIC_DATA, { CommandQueue::row_size(CLASSIC_DATA) }>;

pub(super) struct DataMemory<const SLOTS: usize, const WIDTH: usize, const ROW: usize> {
    inputs: [[u8; WIDTH]; SLOTS],
    outputs: [[u8; WIDTH]; SLOTS],
    mailboxes: [[AtomicU8; WIDTH]; SLOTS],
    queue: [[AtomicU8; ROW]; QUEUE],
}

/// A borrowed [`DataMemory`].
pub(super) struct FrameData<'a> {
    pub(super) inputs: DataRows<'a>,
    pub(super) outputs: DataRows<'a>,
    pub(super) mailboxes: &'a [AtomicU8],
    pub(super) queue: &'a [AtomicU8],
}

impl<const SLOTS: usize, const WIDTH: usize, const ROW: usize> DataMemory<SLOTS, WIDTH, ROW> {
    pub(super) const fn new() -> Self {
        Self {
            inputs: [[0; WIDTH]; SLOTS],
            outputs: [[0; WIDTH]; SLOTS],
            mailboxes: [const { [const { AtomicU8::new(0) }; WIDTH] }; SLOTS],
            queue: [const { [const { AtomicU8::new(0) }; ROW] }; QUEUE],
        }
    }

    pub(super) fn lend(&mut self) -> FrameData<'_> {
        FrameData {
            inputs: DataRows { bytes: self.inputs.as_flattened_mut(), width: WIDTH },
            outputs: DataRows { bytes: self.outputs.as_flattened_mut(), width: WIDTH },
            mailboxes: self.mailboxes.as_flattened(),
            queue: self.queue.as_flattened(),
        }
    }
}

/// One row of bytes for each input, or for each output.
#[derive(Default)]
pub(super) struct DataRows<'a> {
    bytes: &'a mut [u8],
    pub(super) width: usize,
}

impl DataRows<'_> {
    /// Returns the first `size` bytes of a row.
    pub(super) fn row(&self, row: usize, size: u8) -> &[u8] {
        self.bytes.get(row * self.width..row * self.width + usize::from(size)).unwrap_or_default()
    }

    /// Borrows all rows for a shorter time.
    pub(super) const fn reborrow(&mut self) -> DataRows<'_> {
        DataRows { bytes: self.bytes, width: self.width }
    }

    pub(super) fn row_mut(&mut self, row: usize) -> &mut [u8] {
        self.bytes.get_mut(row * self.width..(row + 1) * self.width).unwrap_or_default()
    }
}
