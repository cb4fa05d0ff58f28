//! Cluster time and local timers, for a polled node.

use quoring_core::{Instant, Timestamp};
use quoring_ports::{Clock, Link, PolledStore};

use super::PlainNode;
use super::routine::StartedRoutine;
use crate::engine::FrontEnd;
use crate::engine::applier::{LocalTimer, TimeError, check_time};
use crate::engine::clients::TimerReads;

impl<S: PolledStore, L: Link + ?Sized, C: Clock> PlainNode<'_, S, L, C> {
    /// See [`crate::Node::check_time`].
    ///
    /// # Errors
    /// See [`TimeError`].
    pub fn check_time(&self) -> Result<(), TimeError> {
        check_time(&self.front.raft)
    }

    /// Returns the cluster time of the last applied entry.
    #[cfg(all(feature = "controller", feature = "testing"))]
    pub(crate) const fn applied_time(&self) -> Timestamp {
        self.applier.time()
    }

    /// Returns whether the applier may have further calls for this deadline of the state.
    #[cfg(all(feature = "controller", feature = "testing"))]
    pub(crate) fn is_handling(&self, deadline: Option<Timestamp>) -> bool {
        self.front.due.applier && deadline.is_some_and(|deadline| deadline <= self.applier.time())
    }

    /// Does what [`LocalTimer::update`] does for an async node. Call it after each poll.
    ///
    /// From the next poll on, the node makes one read in each heartbeat interval, to find out how
    /// old the commands are that it applies.
    #[must_use]
    pub fn update_local_timer(&mut self, timer: &mut LocalTimer, deadline: Option<Timestamp>) -> Instant {
        let before = *timer;
        self.front.timer_reads.get_or_insert(StartedRoutine::new(TimerReads::NEW));
        let end = self.applier.update_local_timer(timer, deadline);
        self.front.step_core(|raft| timer.report_among_others(raft, &before));
        end
    }

    /// Gives deadlines their index and version only from an entry that all members have agreed on,
    /// because a C log of 0.1.4 was applied without them. Call it before the first poll.
    #[doc(hidden)]
    pub fn ask_for_deadline_context(&mut self) {
        self.applier.await_context_mark();
    }

    /// Estimates the cluster time at `now` for the C library; `None` until it has started.
    #[doc(hidden)]
    pub fn cluster_time(&self, now: Instant) -> Option<Timestamp> {
        self.raft().cluster_time(now)
    }
}
