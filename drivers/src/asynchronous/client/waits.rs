//! Reports of what a node waits for, and for how long.

use core::fmt;
use core::mem::discriminant;

use quoring_core::{Duration, Instant, Wait};

use crate::{Clock, Node, Platform};

/// The number of election timeouts for which any wait is normal.
const NORMAL: u64 = 3;

/// A handle that reports the waits of a node that last longer than usual. It takes no memory of the
/// node.
pub struct WaitWatch<'a, P: Platform> {
    node: Node<'a, P>,
    /// The wait at the last check.
    current: Option<Wait>,
    /// When that kind of wait was first seen.
    since: Instant,
    /// The last report.
    reported: WaitReport,
}

/// A line for the log: what a node waits for, and for how long it has.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
#[non_exhaustive]
pub struct WaitReport {
    /// The wait; `None` if the last one has ended.
    pub wait: Option<Wait>,
    /// For how long it has lasted. It may be one election timeout more.
    pub duration: Duration,
}

impl<'a, P: Platform> Node<'a, P> {
    /// Returns what this node waits for, or `None` if there is nothing. Its text says what to do.
    /// Only the leader knows of the state of other nodes.
    pub fn waits_for(&self) -> Option<Wait> {
        let now = self.shared.now();
        self.shared.common.snapshot_fault.or_wait(self.shared.with(|state| state.raft.waits_for(now)))
    }

    /// Returns whether this node leads, and the cluster would continue without any one of its
    /// voters. Ask the leader before you switch a node off. It is false while the state
    /// [does not fit](Wait::SmallerState) into a snapshot.
    pub fn tolerates_failure(&self) -> bool {
        let now = self.shared.now();
        self.shared.with(|state| state.raft.tolerates_failure(now)) && self.shared.common.snapshot_fault.state_fits()
    }

    /// Returns a handle that reports each wait that lasts longer than usual.
    pub const fn watch_waits(&self) -> WaitWatch<'a, P> {
        let reported = WaitReport { wait: None, duration: Duration::ZERO };
        WaitWatch { node: *self, current: None, since: Instant(0), reported }
    }

    /// Writes the reports of [`watch_waits`](Self::watch_waits) to your log, with the crates `log`
    /// or `defmt`. Spawn it as a task of its own. It ends when the node has stopped.
    #[cfg(any(feature = "defmt", feature = "log"))]
    pub async fn log_waits(self) {
        let mut watch = self.watch_waits();
        while let Some(report) = watch.next().await {
            #[cfg(feature = "defmt")]
            defmt::warn!("node {}: {}", self.status().id.get(), report);
            #[cfg(feature = "log")]
            log::warn!("node {}: {report}", self.status().id.get());
        }
    }
}

impl<P: Platform> WaitWatch<'_, P> {
    /// Returns the next report, or `None` when the node has stopped. A wait is reported after three
    /// election timeouts, then each time that its duration has doubled or it names other nodes, and
    /// when it has ended.
    ///
    /// It looks at the node once in each election timeout. Cancel-safe.
    pub async fn next(&mut self) -> Option<WaitReport> {
        let shared = self.node.shared;
        let timeout = shared.with(|state| state.raft.config().election_timeout);
        while !shared.is_halted() {
            let now = shared.now();
            let report = self.check(now);
            if self.is_due(report, timeout) {
                self.reported = report;
                return Some(report);
            }
            shared.clock.sleep_until(now + timeout).await;
        }
        None
    }

    fn check(&mut self, now: Instant) -> WaitReport {
        let wait = self.node.waits_for();
        if wait.as_ref().map(discriminant) != self.current.as_ref().map(discriminant) {
            self.since = now;
        }
        self.current = wait;
        WaitReport { wait, duration: now - self.since }
    }

    fn is_due(&self, report: WaitReport, timeout: Duration) -> bool {
        let is_new = report.wait != self.reported.wait;
        if report.wait.is_none() {
            return is_new;
        }
        let is_long = report.duration.0 >= timeout.0.saturating_mul(NORMAL);
        is_long && (is_new || report.duration.0 / 2 >= self.reported.duration.0)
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

impl<P: Platform> fmt::Debug for WaitWatch<'_, P> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("WaitWatch").field(&self.current).finish()
    }
}
