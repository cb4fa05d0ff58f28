//! What a node waits for, and the reports of waits that last longer than usual.

use core::fmt;
use core::mem::discriminant;

use quoring_core::{Duration, Instant, Wait};

use super::{Common, Core};

/// The number of election timeouts for which any wait is normal.
pub(crate) const NORMAL: u32 = 3;

/// What a program remembers between two calls of
/// [`PlainNode::report_wait`](crate::plain::PlainNode::report_wait).
#[derive(Clone, Copy, Debug, Default)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
pub struct WaitReports {
    /// The wait at the last check.
    current: Option<Wait>,
    /// When that kind of wait was first seen.
    since: Instant,
    /// The wait in the last report.
    reported: Option<Wait>,
    /// Its duration in that report.
    reported_duration: Duration,
    pub(crate) next_check: Instant,
}

/// A log message: what a node is waiting for, and for how long.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
#[non_exhaustive]
pub struct WaitReport {
    /// The wait; `None` if the last one has ended.
    pub wait: Option<Wait>,
    /// For how long it has lasted. It may be one election timeout more.
    pub duration: Duration,
}

/// Returns what the node waits for, according to the core and to the last snapshot.
pub(crate) fn waits_for(common: &Common<'_>, raft: &Core<'_>, now: Instant) -> Option<Wait> {
    common.snapshot_fault.or_wait(raft.waits_for(now))
}

/// Returns whether this node leads, and the cluster would continue without any one voter.
pub(crate) fn tolerates_failure(common: &Common<'_>, raft: &Core<'_>, now: Instant) -> bool {
    raft.tolerates_failure(now) && common.snapshot_fault.state_fits()
}

impl WaitReports {
    /// Creates the state before the first report.
    #[must_use]
    pub const fn new() -> Self {
        Self {
            current: None,
            since: Instant(0),
            reported: None,
            reported_duration: Duration::ZERO,
            next_check: Instant(0),
        }
    }

    /// Returns the report that is due. It samples the node once per election timeout.
    pub(crate) fn poll(&mut self, common: &Common<'_>, raft: &Core<'_>, now: Instant) -> Option<WaitReport> {
        if now < self.next_check || raft.is_halted() {
            return None;
        }
        let timeout = raft.config().election_timeout;
        self.next_check = now + timeout;
        let wait = waits_for(common, raft, now);
        if wait.as_ref().map(discriminant) != self.current.as_ref().map(discriminant) {
            self.since = now;
        }
        self.current = wait;
        let report = WaitReport { wait, duration: now - self.since };
        if !self.is_due(report, timeout) {
            return None;
        }
        self.reported = wait;
        self.reported_duration = report.duration;
        Some(report)
    }

    fn is_due(&self, report: WaitReport, timeout: Duration) -> bool {
        let is_new = report.wait != self.reported;
        if report.wait.is_none() {
            return is_new;
        }
        let is_long = report.duration >= timeout.times(NORMAL);
        is_long && (is_new || report.duration.0 / 2 >= self.reported_duration.0)
    }
}

/// Writes the report as the end of a sentence whose subject is the node.
impl fmt::Display for WaitReport {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.wait {
            Some(wait) => write!(f, "{wait} (for {} s)", self.duration.0 / 1_000_000),
            None => f.write_str("is no longer waiting"),
        }
    }
}
