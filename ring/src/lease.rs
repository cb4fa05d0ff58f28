//! The end of the leader's lease, which interrupts read.

use crate::sync::{AtomicU32, Ordering::Relaxed, Step, acquire, release};

/// A 64-bit time that one writer moves forward or clears, and that any context reads with two
/// 32-bit loads, without waiting.
///
/// ```text
///   high: 6    low: [ low half for even high halves | for odd ones ]
/// ```
///
/// A new high half uses the other low half. So a reader that sees only a part of a change reads the
/// old time.
#[cfg_attr(loom, derive(Default))]
pub(crate) struct LeaseMark {
    high: AtomicU32,
    low: [AtomicU32; 2],
}

impl LeaseMark {
    #[cfg(not(loom))]
    pub(crate) const fn new() -> Self {
        Self { high: AtomicU32::new(0), low: [AtomicU32::new(0), AtomicU32::new(0)] }
    }

    /// Sets the time. It never decreases, except to 0.
    pub(crate) fn set(&self, time: u64) {
        let high = (time >> u32::BITS) as u32;
        self.low_of(high).store(time as u32, Relaxed);
        self.high.store(high, release(Step::SetLease));
    }

    pub(crate) fn get(&self) -> u64 {
        let high = self.high.load(acquire(Step::SeeLease));
        u64::from(high) << u32::BITS | u64::from(self.low_of(high).load(Relaxed))
    }

    fn low_of(&self, high: u32) -> &AtomicU32 {
        let [even, odd] = &self.low;
        if high.is_multiple_of(2) { even } else { odd }
    }

    #[cfg(all(test, not(loom)))]
    pub(crate) const fn words(&self) -> [&AtomicU32; 3] {
        let [even, odd] = &self.low;
        [&self.high, even, odd]
    }
}
