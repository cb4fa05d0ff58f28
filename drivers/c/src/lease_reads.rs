//! A record of the program's calls of the lease functions, from which the controller learns whether
//! the program subtracts a margin.

use core::sync::atomic::AtomicU32;
use core::sync::atomic::Ordering::Relaxed;

use quoring::{Duration, Instant};

/// Any interrupt may add to the record. A Cortex-M0 has only atomic loads and stores, so a race can
/// lose a call. An output repeats its calls, so that only delays the controller.
pub struct LeaseReads {
    /// How often the end of a lease was read.
    ends: AtomicU32,
    /// The low half of the latest time for which the lease was checked; 0 for none.
    latest_check: AtomicU32,
}

impl LeaseReads {
    pub const fn new() -> Self {
        Self { ends: AtomicU32::new(0), latest_check: AtomicU32::new(0) }
    }

    pub fn note_end(&self, end: Instant) {
        if end != Instant(0) {
            self.ends.store(self.ends.load(Relaxed).wrapping_add(1), Relaxed);
        }
    }

    pub fn note_check(&self, time: Instant) {
        let latest = self.latest_check.load(Relaxed);
        if latest == 0 || ahead(time.0 as u32, latest) > 0 {
            self.latest_check.store(time.0 as u32, Relaxed);
        }
    }

    /// Clears the record. Returns the number of reads, and how far beyond `now` a check has looked.
    pub fn take(&self, now: Instant) -> (u32, Duration) {
        let [ends, latest] = [&self.ends, &self.latest_check].map(|value| {
            let taken = value.load(Relaxed);
            value.store(0, Relaxed);
            taken
        });
        (ends, Duration(if latest == 0 { 0 } else { ahead(latest, now.0 as u32).into() }))
    }
}

/// Returns by how much one wrapping time is later than another, or 0.
fn ahead(time: u32, other: u32) -> u32 {
    time.wrapping_sub(other).cast_signed().try_into().unwrap_or(0)
}
