//! The newest frame of an input, on its way from the receive interrupt to the cycle.
//!
//! This is a seqlock: the interrupt increments `writes` before and after it copies a frame. So the
//! cycle has read a whole frame if it finds the same even number before and after its own copy.
//! Neither side waits, and both need only loads and stores, which is all that a Cortex-M0 has.

use core::sync::atomic::Ordering::{Acquire, Relaxed, Release};
use core::sync::atomic::{AtomicU8, AtomicU32, fence};

use super::Input;
use crate::controller::FD_DATA;
use crate::controller::identifiers::FrameAddress;
use crate::plain::copy;

/// A frame that is not the cluster's.
#[derive(Clone, Copy)]
#[expect(missing_debug_implementations, reason = "it contains a function")]
pub struct ReceivedFrame<'d> {
    /// Its identifier and bus.
    pub address: FrameAddress,
    /// Its data.
    pub data: &'d [u8],
    /// Returns whether it is one of the product's outputs, and so comes from another board.
    pub is_output: &'d dyn Fn() -> bool,
}

/// What the interrupt writes for one input, apart from the data. It starts as zeros.
#[derive(Debug, Default)]
pub struct InputMailbox {
    writes: AtomicU32,
    id: AtomicU32,
    /// The size of the last frame plus 1, even if it was too short; 0 before the first one.
    last_size: AtomicU8,
    /// The same for the last frame that was too short, until the cycle has seen it.
    short_size: AtomicU8,
}

/// The part of an input that the interrupt shares with the cycle.
#[derive(Clone, Copy, Debug)]
pub struct InputReceiver<'s> {
    /// The declaration.
    pub input: Input,
    /// Its mailbox.
    pub mailbox: &'s InputMailbox,
    /// The data in the mailbox.
    pub bytes: &'s [AtomicU8],
}

impl InputReceiver<'_> {
    /// Keeps the frame if it is one of this input, and returns whether it has. Only one interrupt
    /// may call it for each bus.
    #[inline(always)] // Most frames match no input, and then need only its identifier.
    pub fn hear(&self, frame: &ReceivedFrame<'_>) -> bool {
        self.input.accepts(frame.address) && self.store(frame)
    }

    fn store(&self, frame: &ReceivedFrame<'_>) -> bool {
        let Self { input, mailbox, bytes } = self;
        // Without a mask, only the input of a live output can have an output's identifier.
        if !input.page.contains(frame.data) || input.has_mask() && (frame.is_output)() {
            return false;
        }
        let size = frame.data.len().min(FD_DATA) as u8 + 1;
        mailbox.last_size.store(size, Relaxed);
        let Some(data) = frame.data.get(..input.size.into()) else {
            mailbox.short_size.store(size, Relaxed);
            return false;
        };
        let writes = mailbox.writes.load(Relaxed);
        mailbox.writes.store(writes.wrapping_add(1), Relaxed);
        fence(Release);
        bytes.iter().zip(data).for_each(|(to, from)| to.store(*from, Relaxed));
        mailbox.id.store(frame.address.id, Relaxed);
        mailbox.writes.store(writes.wrapping_add(2), Release);
        true
    }

    /// Copies a frame to `data` if more than `taken` writes have happened. Returns their new
    /// number, and the frame's identifier. A frame that is being written waits for the next call.
    pub(super) fn take(&self, taken: u32, data: &mut [u8]) -> Option<(u32, u32)> {
        let writes = self.mailbox.writes.load(Acquire);
        if writes == taken || !writes.is_multiple_of(2) {
            return None;
        }
        let mut buffer = [0; FD_DATA];
        let buffer = buffer.get_mut(..self.input.size.into())?;
        buffer.iter_mut().zip(self.bytes).for_each(|(to, from)| *to = from.load(Relaxed));
        let id = self.mailbox.id.load(Relaxed);
        fence(Acquire);
        (self.mailbox.writes.load(Relaxed) == writes).then(|| {
            copy(buffer, data);
            (writes, id)
        })
    }
}

impl InputMailbox {
    /// Returns the number of writes for all complete frames.
    pub(super) fn writes(&self) -> u32 {
        self.writes.load(Relaxed) & !1
    }

    pub(super) fn last_size(&self) -> Option<u8> {
        self.last_size.load(Relaxed).checked_sub(1)
    }

    /// Returns the size of a frame that was too short. A race can lose a second one.
    pub(super) fn take_short_size(&self) -> Option<u8> {
        let size = self.short_size.load(Relaxed).checked_sub(1)?;
        self.short_size.store(0, Relaxed);
        Some(size)
    }
}
