//! Detection of recurring bus errors. The cluster tolerates them, so nothing else would raise an
//! alarm for a bad transceiver or cable.

use quoring_core::{Duration, Instant};

/// For how many election timeouts errors are remembered. An idle node sends few frames.
const MEMORY: u32 = 120;

/// The number of election timeouts with errors after which errors count as recurring.
const RECURRENCE_THRESHOLD: u8 = 3;

/// The recent errors of a link. Any bytes are a valid value, and zeros are `NONE`.
#[derive(Clone, Copy, Debug, Default)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
#[repr(C)]
pub(super) struct BusErrors {
    /// The low bits of the link's error count at the last update.
    count: u16,
    /// The election timeouts with errors, since they were last forgotten.
    periods: u8,
    /// When they are forgotten. With the alignment of an `Instant`, it would not fit into
    /// `quoring_diagnosis_t`.
    end: [u8; 8],
}

impl BusErrors {
    pub(super) const NONE: Self = Self { count: 0, periods: 0, end: [0; 8] };

    /// Updates from the link's error count. New errors are recorded at `at`, or ignored if it is
    /// `None`.
    pub(super) fn update(&mut self, count: u32, at: Option<Instant>, timeout: Duration) {
        let is_new = core::mem::replace(&mut self.count, count as u16) != count as u16;
        let Some(now) = at.filter(|_| is_new) else { return };
        let (last_end, end) = (self.end(), now + timeout.times(MEMORY));
        if end - last_end >= timeout {
            self.periods = if now < last_end { self.periods.saturating_add(1) } else { 1 };
            self.end = end.0.to_ne_bytes();
        }
    }

    /// Returns whether the errors are recurring.
    pub(super) fn are_recurring(&self, now: Instant) -> bool {
        self.periods >= RECURRENCE_THRESHOLD && now < self.end()
    }

    const fn end(&self) -> Instant {
        Instant(u64::from_ne_bytes(self.end))
    }
}
