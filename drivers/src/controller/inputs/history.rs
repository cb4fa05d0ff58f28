//! Input timeouts, and the misconfigurations that can explain them.

use quoring_core::{Duration, Instant};

use super::{Input, InputKind};
use crate::controller::health::{NEVER, micros};
use crate::controller::warning::{CycleWarning, WarningKind};

/// After this many late frames in a row, at similar intervals, the timeout counts as too short.
const LATE_FRAMES: u8 = 3;

/// The history of an input. It consists of integers, and starts as zeros.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct InputHistory {
    /// The earliest time at which the last frame can have arrived.
    heard_at: Instant,
    /// The microseconds since then in which the node has stalled the board.
    stalled: u32,
    /// The microseconds between the last two frames.
    interval: u32,
    /// 0 until the first frame. Then 1, plus the number of late frames in a row.
    lateness: u8,
    was_missing: u8,
}

impl InputHistory {
    /// Returns whether the last check has found the input missing.
    pub(super) const fn is_missing(&self) -> bool {
        self.was_missing != 0
    }

    pub(super) fn age(&self, now: Instant) -> Option<Duration> {
        (self.lateness > 0).then(|| now - self.heard_at)
    }

    /// Notes a frame that has arrived after `earliest`.
    pub(super) fn hear(&mut self, earliest: Instant) {
        let interval = micros(earliest - self.heard_at);
        // A loose contact also delays frames, but not by the same time.
        let is_late = self.is_missing() && interval.abs_diff(self.interval) <= interval / 2;
        self.lateness = if is_late { self.lateness.saturating_add(1) } else { 1 };
        (self.heard_at, self.stalled, self.interval) = (earliest, 0, interval);
    }

    /// Adds the stall of the last cycle, and returns the first time at which the input is missing.
    ///
    /// A board loses frames while an erase keeps its interrupts off. So stalls do not count against
    /// the timeout, up to `most_stalls` in all.
    pub(super) fn deadline(
        &mut self,
        now: Instant,
        timeout: Option<Duration>,
        stall: Duration,
        most_stalls: Duration,
    ) -> Instant {
        self.stalled = self.stalled.saturating_add(micros(stall)).min(micros(most_stalls));
        let excused = Duration(u64::from(self.stalled) + 1);
        let deadline = match timeout {
            None => NEVER,
            Some(_) if self.lateness == 0 => Instant(0),
            Some(timeout) => self.heard_at + timeout + excused,
        };
        self.was_missing = (now >= deadline).into();
        deadline
    }

    /// Returns the misconfiguration of the input that its frames reveal. `last_size` is that of its
    /// last frame, even if that was ignored.
    pub(super) fn mistake(&self, now: Instant, input: &Input, last_size: Option<u8>) -> CycleWarning {
        let is_missing = self.lateness == 0 || self.is_missing();
        let still_arrives = now - self.heard_at <= Duration(self.interval.into()).times(2);
        let (kind, value) = match last_size {
            Some(size) if size < input.size && is_missing => (WarningKind::SHORT_FRAME, size.into()),
            _ if self.lateness > LATE_FRAMES && still_arrives => (WarningKind::SHORT_TIMEOUT, self.interval),
            // The size of a command input is only a minimum.
            Some(size @ 1..) if input.size == 0 && input.kind != InputKind::Command => {
                (WarningKind::NO_SIZE, size.into())
            }
            _ => (WarningKind::NONE, 0),
        };
        input.address.warning(kind, value)
    }
}
