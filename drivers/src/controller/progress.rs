//! Whether commands get into the log, and whether they come so fast that they wear out the flash.
//!
//! An output may be on only while a command can switch it off. Heartbeats renew the lease even if
//! no entry commits, so the controller checks that itself. A board is *blocked* while its log is
//! full, and a leader also while an entry does not commit, as when the other logs are full. That is
//! normal during a snapshot or a catch-up, so it is tolerated for a while. It is not normal if the
//! board has failed to save a snapshot, because nothing else frees space.

use quoring_core::{Duration, Instant, LogIndex, Raft};

/// Saving a large snapshot, or sending it on a slow bus, takes seconds.
const LONG_WAIT: Duration = Duration::from_millis(10_000);

/// The rate is high if two windows in a row have too many entries, so a burst does not count.
const WINDOW: Duration = Duration::from_millis(30_000);
/// A little less than one entry per second wears out a log of 24 KiB in a month, at 10,000 erases
/// per page. A larger log tolerates one entry per window for each KiB.
const FEWEST_ENTRIES: usize = 25;

/// Detects that no command can be applied.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct CommandFlow {
    /// The last entry of the log when the board was last not blocked.
    awaited: LogIndex,
    /// Until when it may be blocked. This is 0 at first, so a restart gives no extra time.
    deadline: Instant,
}

impl CommandFlow {
    /// Returns whether the board has been blocked for too long. `short_wait` applies after a failed
    /// snapshot.
    pub(super) fn has_stopped(&mut self, raft: &Raft<'_>, now: Instant, short_wait: Duration) -> bool {
        let last = raft.last();
        let awaits_commit = raft.leads().is_some() && raft.committed() < self.awaited.min(last);
        if !awaits_commit && !raft.is_log_full() {
            *self = Self { awaited: last, deadline: now + LONG_WAIT.max(short_wait) };
            return false;
        }
        if raft.has_declined_snapshot() {
            self.deadline = self.deadline.min(now + short_wait);
        }
        now >= self.deadline
    }
}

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
