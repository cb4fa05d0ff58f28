//! Errors on the bus that keep coming back. The cluster rides through them, so nothing else would
//! raise an alarm for a bad transceiver or a bad cable.

use quoring_core::{Duration, Instant};

/// For how many election timeouts errors are remembered. An idle node sends few frames.
const MEMORY: u32 = 120;

/// In how many election timeouts errors must occur to be more than an accident.
const SPELLS: u8 = 3;

/// The recent errors of a link. Any bytes are a valid value, and zeros are `NONE`.
#[derive(Clone, Copy, Debug, Default)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
#[repr(C)]
pub(super) struct BusErrors {
    /// The low bits of the link's count at the last look.
    count: u16,
    /// The election timeouts with errors, since they were last forgotten.
    spells: u8,
    /// When they are forgotten. With the alignment of an `Instant`, it would not fit into
    /// `quoring_diagnosis_t`.
    end: [u8; 8],
}

impl BusErrors {
    pub(super) const NONE: Self = Self { count: 0, spells: 0, end: [0; 8] };

    /// Takes the count of the link. New errors count at the time `at`, or not at all.
    pub(super) fn look(&mut self, count: u32, at: Option<Instant>, timeout: Duration) {
        let is_new = core::mem::replace(&mut self.count, count as u16) != count as u16;
        let Some(now) = at.filter(|_| is_new) else { return };
        let (last_end, end) = (self.end(), now + timeout.times(MEMORY));
        if end - last_end >= timeout {
            self.spells = if now < last_end { self.spells.saturating_add(1) } else { 1 };
            self.end = end.0.to_ne_bytes();
        }
    }

    /// Returns whether the errors keep coming back.
    pub(super) fn recur(&self, now: Instant) -> bool {
        self.spells >= SPELLS && now < self.end()
    }

    const fn end(&self) -> Instant {
        Instant(u64::from_ne_bytes(self.end))
    }
}
