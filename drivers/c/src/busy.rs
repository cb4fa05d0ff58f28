//! The timeout for busy flash.
//!
//! Many drivers return 1 for an error, such as `HAL_ERROR`. That is also `QUORING_BUSY`, so a
//! callback that passes it on would be retried forever.

use core::task::Poll;

use crate::code::{Code, FlashFailed};
use crate::ffi::RawClock;

const SECOND: u32 = 1_000_000;

/// No erase of a page takes this many seconds.
const LIMIT: u8 = 30;

/// Measures how long a callback has been busy.
pub struct BusyWatch {
    pub clock: RawClock,
    /// The low half of the time at which the last second was counted.
    counted_at: u32,
    seconds: u8,
}

impl BusyWatch {
    pub const fn new(clock: RawClock) -> Self {
        Self { clock, counted_at: 0, seconds: 0 }
    }

    /// Fails if the flash has been busy for too long. It may still be, so it must not be used.
    pub const fn check(&self) -> Result<(), FlashFailed> {
        if self.seconds > LIMIT { Err(FlashFailed) } else { Ok(()) }
    }

    /// Returns the outcome of a callback that may be busy.
    pub fn outcome(&mut self, result: Code) -> Poll<Result<(), FlashFailed>> {
        if result != Code::BUSY {
            self.seconds = 0;
            return Poll::Ready(FlashFailed::check(result));
        }
        // A longer pause counts as one second, because the board may have slept.
        let now = self.clock.now() as u32;
        if now.wrapping_sub(self.counted_at) >= SECOND {
            self.counted_at = now;
            self.seconds = self.seconds.saturating_add(1);
        }
        self.check()?;
        Poll::Pending
    }
}
