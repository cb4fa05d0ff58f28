//! Messages that take several CAN frames. Their length comes first, in one byte or two.

use core::ops::Range;

use crate::transport::can::link::config::Priority;
use crate::transport::copy;

/// The bit of the first byte that marks the first segment. The bits above it count the segments.
const FIRST: u8 = 4;

/// The step of the count in the first byte.
const STEP: u8 = 8;

/// The offset of a message in the sender's buffer. Its length goes before it.
pub(crate) const MESSAGE_OFFSET: usize = 2;

/// The progress of a message that is being sent.
pub(crate) struct Segmenter {
    /// What is left of the buffer.
    rest: Range<usize>,
    /// The first byte of the next segment.
    head: u8,
    pub(crate) priority: Priority,
}

/// The progress of a message that is being received.
#[derive(Clone, Copy)]
pub(crate) struct Reassembly {
    /// The number of bytes so far; 0 between messages.
    len: usize,
    /// The first byte of the last segment, plus 1; 0 if there was none.
    last: u8,
}

/// The result of adding a segment.
#[derive(Default)]
pub(crate) struct SegmentOutcome {
    /// An incomplete message was dropped.
    pub(crate) is_lost: bool,
    /// Where the message is in the buffer, if it is complete.
    pub(crate) message: Option<Range<usize>>,
}

impl Segmenter {
    pub(crate) const IDLE: Self = Self { rest: 0..0, head: 0, priority: Priority::Entries };

    /// Begins the message of `len` bytes at [`MESSAGE_OFFSET`].
    pub(crate) fn begin(&mut self, buffer: &mut [u8], len: usize, priority: Priority) {
        copy(buffer, &(len as u16 | 0x8000).to_be_bytes());
        (self.rest, self.priority) = (usize::from(len < 0x80)..MESSAGE_OFFSET + len, priority);
        self.head |= FIRST;
    }

    /// Writes the next segment and returns its length; `None` after the last one.
    pub(crate) fn next(&mut self, buffer: &[u8], segment: &mut [u8]) -> Option<usize> {
        let rest = buffer.get(self.rest.clone()).filter(|rest| !rest.is_empty())?;
        let (head, place) = segment.split_first_mut()?;
        let len = copy(place, rest);
        self.rest.start += len;
        (*head, self.head) = (self.head, (self.head & !FIRST).wrapping_add(STEP));
        Some(1 + len)
    }

    /// Returns whether all segments have been written.
    pub(crate) fn is_idle(&self) -> bool {
        self.rest.is_empty()
    }

    /// Drops the rest of the message.
    pub(crate) const fn cancel(&mut self) {
        self.rest = 0..0;
    }
}

impl Reassembly {
    pub(crate) const EMPTY: Self = Self { len: 0, last: 0 };

    /// Adds a segment that consists of `head` and `bytes`.
    pub(crate) fn add(&mut self, buffer: &mut [u8], head: u8, bytes: &[u8]) -> SegmentOutcome {
        let last = core::mem::replace(&mut self.last, head | 1);
        if last == self.last {
            // A controller repeats a frame if only it has seen an error in the last bit.
            return SegmentOutcome::default();
        }
        let continues = self.len > 0 && head == (last & !(STEP - 1)).wrapping_add(STEP);
        let mut is_lost = self.len > 0 && !continues;
        if !continues {
            self.len = 0;
            if head & FIRST == 0 {
                return SegmentOutcome { is_lost, message: None };
            }
        }
        self.len += copy(buffer.get_mut(self.len..).unwrap_or_default(), bytes);
        let message = match *buffer.get(..self.len).unwrap_or_default() {
            [len @ ..0x80, ..] => 1..1 + usize::from(len),
            [high, low, ..] => 2..2 + usize::from(u16::from_be_bytes([high & 0x7F, low])),
            _ => 0..usize::MAX,
        };
        let is_complete = message.end <= self.len;
        is_lost |= message.end > buffer.len();
        if is_complete || message.end > buffer.len() {
            self.len = 0;
        }
        SegmentOutcome { is_lost, message: is_complete.then_some(message) }
    }
}
