//! Deadlines of the cluster on the node's own clock, which runs also without a majority.
//!
//! A node cannot count from the moment at which it applies a command: after a restart or a
//! partition, the command may be hours old. But when a linearizable read has completed, everything
//! that was committed before its start is applied. So all later commands are younger than that.

use quoring_core::{Instant, Timestamp};

use super::Committed;
use crate::client::Node;
use crate::clock::Clock;
use crate::engine::Halt;
use crate::node::Platform;

/// A deadline of the replicated state on this node's own clock, to switch an output off even if
/// the cluster stands still. Use one for each output; see [time](crate::guide::time).
///
/// If a command sets a deadline two seconds after its time, the local timer ends at most two
/// seconds after the command was committed. It needs [`Node::run_local_timers`].
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
pub struct LocalTimer {
    deadline: Option<Timestamp>,
    end: Instant,
}

impl LocalTimer {
    /// Takes the current deadline of the output, and returns the time on the node's clock until
    /// which the output may be on. Call it after each update or step.
    ///
    /// The result changes only with the deadline. It is 0 without a deadline, and for one that was
    /// set before this node had caught up after its start.
    #[must_use]
    pub fn update<P: Platform>(&mut self, committed: &Committed<'_, P>, deadline: Option<Timestamp>) -> Instant {
        if deadline != self.deadline {
            self.deadline = deadline;
            self.end = match (committed.timer.committed_after, deadline) {
                (Some(start), Some(deadline)) => start + (deadline - committed.log.time),
                _ => Instant(0),
            };
        }
        self.end
    }
}

impl<P: Platform> Node<'_, P> {
    /// Finds out how old the commands are that this node applies, with one [`read`](Self::read) in
    /// each heartbeat interval. Without it, a [`LocalTimer`] never lets its output on. Run it in a
    /// task of its own. Returns when the node has stopped.
    ///
    /// Cancel-safe.
    pub async fn run_local_timers(&self) -> Halt {
        let (clock, interval) = (self.shared.clock, self.shared.with(|state| state.raft.config().heartbeat_interval));
        loop {
            let start = clock.now();
            if self.read().await.is_ok() {
                self.shared.with(|state| state.up_to_date_at = Some(start));
            }
            if let Some(halt) = self.halted() {
                return halt;
            }
            clock.sleep_until(start + interval).await;
        }
    }
}

impl<P: Platform> Committed<'_, P> {
    /// Notes the earliest time at which the next entries can have been committed. Must be called
    /// before they are applied, because a read may wait for them.
    pub(super) fn note_commit_time(&mut self) {
        self.timer.committed_after = self.shared.with(|state| state.up_to_date_at);
    }
}
