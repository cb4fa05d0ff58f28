//! Whether commands come so fast that they wear out the flash.

use quoring_core::{Duration, Instant, Raft};

/// The rate is high if two windows in a row have too many entries, so a burst does not count.
const WINDOW: Duration = Duration::from_millis(30_000);
/// A little less than one entry per second wears out a log of 24 KiB in a month, at 10,000 erases
/// per page. A larger log tolerates one entry per window for each KiB.
const FEWEST_ENTRIES: usize = 25;

/// Counts the committed entries, whatever their source.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct EntryRate {
    window_end: Instant,
    /// The low half of the commit index at the start of the window.
    first: u32,
    /// The entries in the last two windows.
    counts: [u16; 2],
}

impl EntryRate {
    /// Returns the entries per minute, if that rate would soon wear out the log's flash.
    pub(super) fn excess(&mut self, raft: &Raft<'_>, now: Instant) -> Option<u32> {
        if now >= self.window_end {
            let committed = raft.committed().0 as u32;
            // The entries before the first window are history.
            let count = if self.first == 0 { 0 } else { committed.wrapping_sub(self.first) };
            let counts = [self.counts[1], count.try_into().unwrap_or(u16::MAX)];
            *self = Self { window_end: now + WINDOW, first: committed, counts };
        }
        let count = self.counts[0].min(self.counts[1]);
        (usize::from(count) >= FEWEST_ENTRIES.max(raft.log_capacity() >> 10)).then_some(2 * u32::from(count))
    }
}
