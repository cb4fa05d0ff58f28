//! The time of the cluster and local timers, for a plain node.

use quoring_core::{Instant, Timestamp};
use quoring_ports::{Clock, Link, PolledStore};

use super::PlainNode;
use super::front_end::Front;
use crate::engine::applier::{LocalTimer, TimeError, check_time};
use crate::engine::clients::Read;

/// The reads that tell local timers how old the applied commands are.
pub(super) struct LocalTimers {
    /// When the next read begins; `None` if there are none.
    next_at: Option<Instant>,
    /// The current read, and when it began.
    read: Option<(Read, Instant)>,
    /// When the last successful read began.
    confirmed_at: Option<Instant>,
    /// That time as of the beginning of this poll. The program updates its timers only after the
    /// poll, so the time must hold for all commands that the poll applies.
    up_to_date_at: Option<Instant>,
}

impl LocalTimers {
    pub(super) const OFF: Self = Self { next_at: None, read: None, confirmed_at: None, up_to_date_at: None };

    pub(super) const fn begin_poll(&mut self) {
        self.up_to_date_at = self.confirmed_at;
    }

    pub(super) const fn up_to_date_at(&self) -> Option<Instant> {
        self.up_to_date_at
    }

    pub(super) fn deadline(&self) -> Option<Instant> {
        self.next_at.filter(|_| self.read.is_none())
    }
}

impl<C: Clock> Front<'_, C> {
    pub(super) fn advance_local_timers(&mut self, now: Instant) {
        let timers = &mut self.local_timers;
        if timers.deadline().is_some_and(|deadline| deadline <= now) {
            timers.next_at = Some(now + self.raft.config().heartbeat_interval);
            timers.read = Some((Read::Begin, now));
        }
        let Some((read, began_at)) = &mut timers.read else { return };
        if let Some(result) = read.poll(&mut self.raft, now) {
            if result.is_ok() {
                timers.confirmed_at = Some(*began_at);
            }
            timers.read = None;
        }
        self.take_changes();
    }
}

impl<S: PolledStore, L: Link + ?Sized, C: Clock> PlainNode<'_, S, L, C> {
    /// See [`crate::Node::check_time`].
    ///
    /// # Errors
    /// See [`TimeError`].
    pub fn check_time(&self) -> Result<(), TimeError> {
        check_time(&self.front.raft)
    }

    /// Does what [`LocalTimer::update`] does for an asynchronous node. Call it after each poll.
    ///
    /// From the next poll on, the node makes one read in each heartbeat interval, to find out how
    /// old the commands are that it applies.
    #[must_use]
    pub fn update_local_timer(&mut self, timer: &mut LocalTimer, deadline: Option<Timestamp>) -> Instant {
        self.front.local_timers.next_at.get_or_insert(Instant(0));
        self.applier.update_local_timer(timer, deadline)
    }
}
