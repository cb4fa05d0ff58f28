//! The time of the cluster for the application, and its timer.

use core::fmt;

use quoring_core::{Capabilities, Instant, LogIndex, Timestamp};
use quoring_ring::Header;

use super::{Application, Committed, Entry, UpdateError};
use crate::client::Node;
use crate::node::Platform;

/// The reason why the cluster has no time.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
#[non_exhaustive]
pub enum TimeError {
    /// The time has not begun to run. It begins when
    /// [`Config::time_stamps`](crate::Config::time_stamps) is set and all members are on.
    NotRunning,
    /// The time does not run, and this node would not start it. Set
    /// [`Config::time_stamps`](crate::Config::time_stamps).
    SwitchedOff,
}

/// The time up to which the application has come.
#[derive(Debug)]
pub(super) struct Timer {
    /// When the application wants to be called.
    at: Option<Timestamp>,
    /// The entry whose time has come. It is applied after the timer.
    pub(super) reached: LogIndex,
    /// Whether `at` is the deadline of an [`Application`], and was not set by `set_timer`.
    follows_application: bool,
    /// Whether the time is that of a snapshot which the application has not restored yet.
    pub(super) is_restoring: bool,
    /// The copied entries were committed after this time of the node's clock.
    pub(super) committed_after: Option<Instant>,
}

impl Timer {
    pub(super) const NONE: Self = Self {
        at: None,
        reached: LogIndex::ZERO,
        follows_application: false,
        is_restoring: false,
        committed_after: None,
    };
}

impl<P: Platform> Committed<'_, P> {
    /// Sets the time for [`Step::Timer`](super::Step::Timer); `None` for no timer. Call this after
    /// each step with the earliest deadline in your state: then all nodes set the same timer, also
    /// after a restart. Needs [`Config::time_stamps`](crate::Config::time_stamps).
    ///
    /// A time that has passed already is the next step. If the time does not run, the node reports
    /// [`Event::TimerWithoutTime`](crate::Event::TimerWithoutTime).
    pub fn set_timer(&mut self, at: Option<Timestamp>) {
        if at != self.timer.at {
            self.timer.at = at;
            self.shared.step(|state| state.raft.set_timer(at));
        }
    }

    /// Sets the timer to the deadline of the application. Fails once for each deadline that cannot
    /// come.
    pub(super) fn follow_deadline(&mut self, application: &impl Application) -> Result<(), UpdateError> {
        let deadline = application.next_deadline();
        if deadline == self.timer.at || deadline.is_none() && !self.timer.follows_application {
            return Ok(());
        }
        self.timer.follows_application = deadline.is_some();
        self.set_timer(deadline);
        if deadline.is_some() && Node::new(self.shared).check_time() == Err(TimeError::SwitchedOff) {
            return Err(UpdateError::Time(TimeError::SwitchedOff));
        }
        Ok(())
    }

    /// Tells the application that its deadline has come.
    pub(super) fn fire_timer(application: &mut impl Application, now: Timestamp) -> Result<(), UpdateError> {
        let Some(deadline) = application.next_deadline().filter(|deadline| *deadline <= now) else { return Ok(()) };
        application.handle_deadline(now);
        match application.next_deadline() {
            Some(next) if next <= deadline => Err(UpdateError::DeadlineKept),
            _ => Ok(()),
        }
    }

    /// Returns the time if the timer is due, and clears the timer.
    pub(super) fn take_timer(&mut self) -> Option<Timestamp> {
        let is_due = self.is_timer_due();
        self.timer.at.take_if(|_| is_due).map(|_| self.log.time)
    }

    /// Advances the time to that of entry `index`, once. Returns whether the timer goes first.
    pub(super) fn advance_time(&mut self, index: LogIndex, header: &Header) -> bool {
        let before = self.log.time;
        if self.timer.reached < index {
            self.timer.reached = index;
            self.log.advance_time(header, self.copied.payload(self.buffer));
        }
        if self.log.time > before {
            let log = self.log;
            self.shared.step(|state| state.raft.handle_log_state(&log));
        }
        self.is_timer_due()
    }

    /// Returns whether the timer goes before the next entry.
    pub(super) fn is_timer_due(&self) -> bool {
        self.timer.at.is_some_and(|at| at <= self.log.time) && !self.timer.is_restoring
    }
}

impl<P: Platform> Node<'_, P> {
    /// Checks whether the time of the cluster runs, according to the entries that this node has
    /// applied. [`watch`](Self::watch) tells when that changes.
    ///
    /// # Errors
    /// See [`TimeError`].
    pub fn check_time(&self) -> Result<(), TimeError> {
        self.shared.with(|state| {
            if state.raft.log_state().capabilities().has(Capabilities::TIME) {
                return Ok(());
            }
            Err(if state.raft.config().time_stamps { TimeError::NotRunning } else { TimeError::SwitchedOff })
        })
    }
}

impl<P: Platform> Entry<'_, '_, P> {
    /// Returns the time at which the leader appended the entry, to about a millisecond. All nodes
    /// see the same time, and it never goes back. It is 0 while the time does not run; in the
    /// [`context`](Self::context), that is an error.
    pub const fn time(&self) -> Timestamp {
        self.committed.log.time
    }
}

impl fmt::Display for TimeError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::NotRunning => {
                "the time of the cluster does not run yet: set Config::time_stamps, and start all members"
            }
            Self::SwitchedOff => "the time of the cluster is switched off: set Config::time_stamps on all nodes",
        })
    }
}

impl core::error::Error for TimeError {}
