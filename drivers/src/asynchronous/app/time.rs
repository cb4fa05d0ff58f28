//! Cluster time and the application's timer.

use quoring_core::Timestamp;

use super::{Committed, Entry};
use crate::asynchronous::Platform;
use crate::asynchronous::client::Node;
use crate::engine::applier::{CommandContext, TimeError, check_time};

impl<P: Platform> Committed<'_, P> {
    /// Sets the time for [`Step::Timer`](super::Step::Timer); `None` for no timer. Call this after
    /// each step with the earliest deadline in your state: then all nodes set the same timer, also
    /// after a restart. Needs [`Config::time_stamps`](crate::Config::time_stamps).
    ///
    /// A time in the past fires as the next step, up to [a limit](crate::guide::cluster_time) for
    /// each entry. After a restore, it fires before the next entry. If cluster time is not running,
    /// the node reports [`Event::TimerWithoutTime`](crate::Event::TimerWithoutTime).
    pub fn set_timer(&mut self, at: Option<Timestamp>) {
        self.applier.set_timer(&mut self.shared, at);
    }

    /// Returns the index, the time and the version for the [`Step::Timer`](super::Step::Timer) that
    /// has just fired. They are the same on all nodes. A step borrows this handle, so call this
    /// after the `match` on the step.
    pub const fn deadline_context(&self) -> CommandContext {
        self.applier.deadline_context()
    }
}

impl<P: Platform> Node<'_, P> {
    /// Checks whether cluster time is running, according to the entries that this node has applied.
    /// [`watch`](Self::watch) reports when that changes.
    ///
    /// # Errors
    /// See [`TimeError`].
    pub fn check_time(&self) -> Result<(), TimeError> {
        self.shared.with(|state| check_time(&state.raft))
    }
}

impl<P: Platform> Entry<'_, '_, P> {
    /// Returns the time at which the leader appended the entry, to about a millisecond. All nodes
    /// see the same time, and it never goes back. It is 0 while cluster time is not running; in the
    /// [`context`](Self::context), that is an error.
    pub const fn time(&self) -> Timestamp {
        self.committed.applier.time()
    }
}
