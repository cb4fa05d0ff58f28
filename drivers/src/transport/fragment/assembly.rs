//! The assembly of one sender's message from its fragments.

use quoring_ring::Crc32c;

use super::{MESSAGES, PROLOGUE};

/// How many message numbers before the newest one count as late. All others count as newer. Only a
/// few are late, because a sender starts again at 0 after a restart.
const LATE: u8 = 2;

/// The newest message of a sender.
#[derive(Debug)]
pub(super) struct Assembly<const FRAME: usize> {
    /// The fragments that have arrived, one bit each. `length` and `sum` come with fragment 0.
    seen: [u32; 8],
    /// The number of bits in `seen`.
    count: usize,
    message: u8,
    /// Whether the message is incomplete. If not, the next fragment starts a new one.
    is_open: bool,
    length: u16,
    sum: u32,
    bytes: [u8; FRAME],
}

/// The result of adding a fragment.
#[derive(Clone, Copy)]
pub(super) struct Added {
    /// The fragment was dropped.
    pub(super) is_refused: bool,
    /// The fragment started a new message. The last one was incomplete and is lost.
    pub(super) is_superseded: bool,
    /// The message is complete.
    pub(super) is_complete: bool,
}

impl Added {
    pub(super) const REFUSED: Self = Self { is_refused: true, is_superseded: false, is_complete: false };
}

impl<const FRAME: usize> Assembly<FRAME> {
    pub(super) const EMPTY: Self =
        Self { seen: [0; 8], count: 0, message: 0, is_open: false, length: 0, sum: 0, bytes: [0; FRAME] };

    /// Adds fragment `number` of a message. All fragments but the last have `size` bytes.
    pub(super) fn add(&mut self, message: u8, number: u8, payload: &[u8], size: usize) -> Added {
        let ahead = message.wrapping_sub(self.message) % MESSAGES;
        if self.is_open && ahead >= MESSAGES - LATE {
            return Added::REFUSED;
        }
        let is_superseded = self.is_open && ahead != 0;
        if !self.is_open || is_superseded {
            (self.seen, self.count, self.message, self.is_open) = ([0; 8], 0, message, true);
        }
        let is_refused = self.has(number) || self.put(number, payload, size).is_none();
        let is_complete = !is_refused && self.has_all(size);
        if is_complete {
            self.is_open = false;
        }
        Added { is_refused, is_superseded, is_complete }
    }

    /// Copies the complete message into `buffer` and returns its length. Returns `None` if its
    /// checksum is wrong or it does not fit.
    pub(super) fn copy(&self, buffer: &mut [u8], crc: Crc32c) -> Option<usize> {
        let bytes = self.bytes.get(..self.length.into())?;
        if crc(crc(0, &self.length.to_le_bytes()), bytes) != self.sum {
            return None;
        }
        buffer.get_mut(..bytes.len())?.copy_from_slice(bytes);
        Some(bytes.len())
    }

    fn put(&mut self, number: u8, payload: &[u8], size: usize) -> Option<()> {
        let (at, bytes) = if number == 0 {
            let (&[l0, l1, s0, s1, s2, s3], bytes) = payload.split_first_chunk::<PROLOGUE>()?;
            let length = u16::from_le_bytes([l0, l1]);
            if usize::from(length) > FRAME {
                return None;
            }
            (self.length, self.sum) = (length, u32::from_le_bytes([s0, s1, s2, s3]));
            (0, bytes)
        } else {
            (usize::from(number) * size - PROLOGUE, payload)
        };
        let place = self.bytes.get_mut(at..)?;
        // Bytes after the end of the message are padding of the link.
        place.iter_mut().zip(bytes).for_each(|(place, byte)| *place = *byte);
        *self.seen.get_mut(usize::from(number / 32))? |= 1 << (number % 32);
        self.count += 1;
        Some(())
    }

    fn has(&self, number: u8) -> bool {
        self.seen.get(usize::from(number / 32)).is_some_and(|bits| bits >> (number % 32) & 1 == 1)
    }

    fn has_all(&self, size: usize) -> bool {
        let fragments = (PROLOGUE + usize::from(self.length)).div_ceil(size);
        self.has(0) && self.count >= fragments && (0..=u8::MAX).take(fragments).all(|number| self.has(number))
    }
}
