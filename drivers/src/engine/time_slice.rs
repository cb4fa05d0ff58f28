//! A time slice: the time for which the applier or a poll may run before the program gets the
//! processor back, for example to feed its watchdog.

use quoring_core::Instant;

/// The length of a slice in microseconds.
const LENGTH: u32 = 5000;

#[derive(Clone, Copy)]
pub(crate) struct TimeSlice {
    /// The low half of the time in microseconds.
    began: u32,
}

impl TimeSlice {
    pub(crate) const fn begin(now: Instant) -> Self {
        Self { began: now.0 as u32 }
    }

    pub(crate) const fn is_over(self, now: Instant) -> bool {
        (now.0 as u32).wrapping_sub(self.began) >= LENGTH
    }
}
