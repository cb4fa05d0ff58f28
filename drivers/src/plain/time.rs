//! The time of the cluster and local timers, for a plain node.

use quoring_core::{Instant, Timestamp};
use quoring_ports::{Clock, Link, PolledStore};

use super::PlainNode;
use super::front_end::Front;
use crate::engine::Core;
use crate::engine::applier::{LocalTimer, TimeError, check_time};
use crate::engine::clients::Read;

/// The reads that tell local timers how old the applied commands are.
pub(super) struct LocalTimers {
    /// Only a program with a local timer names this function, and so links the code of reads.
    advance: Option<fn(&mut Self, &mut Core<'_>, Instant)>,
    /// When the next read begins; `None` during a read, and if there are none.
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
    pub(super) const OFF: Self =
        Self { advance: None, next_at: None, read: None, confirmed_at: None, up_to_date_at: None };

    pub(super) const fn begin_poll(&mut self) {
        self.up_to_date_at = self.confirmed_at;
    }

    pub(super) const fn up_to_date_at(&self) -> Option<Instant> {
        self.up_to_date_at
    }

    pub(super) const fn deadline(&self) -> Option<Instant> {
        self.next_at
    }

    fn advance(&mut self, raft: &mut Core<'_>, now: Instant) {
        if self.next_at.take_if(|next_at| *next_at <= now).is_some() {
            self.read = Some((Read::Begin, now));
        }
        let Some((read, began_at)) = &mut self.read else { return };
        if let Some(result) = read.poll(raft, now) {
            if result.is_ok() {
                self.confirmed_at = Some(*began_at);
            }
            self.next_at = Some(*began_at + raft.config().heartbeat_interval);
            self.read = None;
        }
    }
}

impl<C: Clock> Front<'_, C> {
    pub(super) fn advance_local_timers(&mut self, now: Instant) {
        if let Some(advance) = self.local_timers.advance {
            advance(&mut self.local_timers, &mut self.raft, now);
            self.take_changes();
        }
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
        let timers = &mut self.front.local_timers;
        if timers.advance.replace(LocalTimers::advance).is_none() {
            timers.next_at = Some(Instant(0));
        }
        self.applier.update_local_timer(timer, deadline)
    }
}
