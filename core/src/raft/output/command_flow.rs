//! Whether commands get into the log.
//!
//! An output may be on only while a command can switch it off. But heartbeats renew the lease even
//! if no entry commits. So a node is *blocked*, and unhealthy, if its log stays full. So is a
//! leader whose entry does not commit, as when the other logs are full. Both are normal during a
//! snapshot or a catch-up, so they are tolerated for a while. They are not normal if the node has
//! failed to save a snapshot, because nothing else frees space.

use crate::base::types::{Duration, Instant, LogIndex};
use crate::raft::Raft;

/// Saving a large snapshot, or sending it on a slow bus, takes seconds.
pub(super) const SNAPSHOT_TIME: Duration = Duration::from_millis(10_000);

#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default)]
pub(super) struct CommandFlow {
    /// The last entry of the log when commands last got into it.
    awaited: LogIndex,
    /// Until when they may wait. This is 0 at first, so a restart gives no extra time.
    deadline: Instant,
    /// The result of the last check.
    is_blocked: bool,
}

impl Raft<'_> {
    /// Returns whether the last check has found that no command could switch the output off.
    #[doc(hidden)]
    pub const fn is_blocked(&self) -> bool {
        self.state.output.command_flow.is_blocked
    }

    /// Updates whether this node is blocked. Without leases, it drives no output.
    pub(super) fn check_command_flow(&mut self) {
        if self.config.lease_drift.is_none() {
            return;
        }
        let (now, last, flow) = (self.now, self.last(), self.state.output.command_flow);
        let awaits_commit = self.committed() < flow.awaited.min(last) && self.leads().is_some();
        self.state.output.command_flow = if awaits_commit || self.is_log_full() {
            let limit = if self.has_declined_snapshot() { now + self.config.commit_time() } else { flow.deadline };
            let deadline = flow.deadline.min(limit);
            CommandFlow { deadline, is_blocked: now >= deadline, ..flow }
        } else {
            let deadline = now + SNAPSHOT_TIME.max(self.config.election_timeout);
            CommandFlow { awaited: last, deadline, is_blocked: false }
        };
    }
}
