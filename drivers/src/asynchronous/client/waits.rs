//! Node diagnostics: the current fault, and reports of long waits.

use core::fmt;

use crate::engine::diagnosis::Symptoms;
use crate::engine::health::{WaitReport, WaitReports, tolerates_failure};
use crate::status::{Diagnosis, Health};
use crate::{Clock, Node, Platform, Transport};

/// A handle that reports unusually long waits. It uses none of the node's memory.
pub struct WaitWatch<'a, P: Platform> {
    node: Node<'a, P>,
    reports: WaitReports,
}

impl<'a, P: Platform> Node<'a, P> {
    /// Returns whether this node leads, and the cluster would continue without any one of its
    /// voters. Ask the leader before you switch a node off. It is false while the state
    /// [does not fit](crate::Wait::SmallerState) into a snapshot.
    pub fn tolerates_failure(&self) -> bool {
        let now = self.shared.now();
        self.shared.with(|state| tolerates_failure(&self.shared.common, &state.raft, now))
    }

    /// Updates a diagnosis with the current fault and the last one.
    pub fn diagnose(&self, diagnosis: &mut Diagnosis) {
        self.examine(|symptoms| symptoms.update(diagnosis));
    }

    /// Does the same as [`diagnose`](Self::diagnose), and returns the content of a health frame.
    pub fn health(&self, diagnosis: &mut Diagnosis) -> Health {
        self.examine(|symptoms| symptoms.health(diagnosis))
    }

    fn examine<R>(&self, judge: impl FnOnce(&Symptoms<'_, 'a>) -> R) -> R {
        let (now, halt, link) = (self.shared.now(), self.halted(), self.transport().report());
        self.shared.with(|state| {
            judge(&Symptoms { common: &self.shared.common, raft: &state.raft, halt, link, now }.check_lease())
        })
    }

    /// Returns a handle that reports each wait that lasts longer than usual.
    pub const fn watch_waits(&self) -> WaitWatch<'a, P> {
        WaitWatch { node: *self, reports: WaitReports::new() }
    }

    /// Writes the reports of [`watch_waits`](Self::watch_waits) to your log, with the crates `log`
    /// or `defmt`. Spawn it as its own task. It ends when the node has stopped.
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
    /// It samples the node once per election timeout. Cancel-safe.
    pub async fn next(&mut self) -> Option<WaitReport> {
        let shared = self.node.shared;
        while !shared.is_halted() {
            let now = shared.now();
            if let Some(report) = shared.with(|state| self.reports.poll(&shared.common, &state.raft, now)) {
                return Some(report);
            }
            shared.clock.sleep_until(self.reports.next_check).await;
        }
        None
    }
}

impl<P: Platform> fmt::Debug for WaitWatch<'_, P> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("WaitWatch").field(&self.reports).finish()
    }
}
