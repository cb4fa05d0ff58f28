//! The local timers of a product: the deadlines of its state, on the board's clock.

use core::cell::Cell;
use core::mem::replace;

use quoring_core::{Instant, LogIndex, Timestamp};
use quoring_ports::{Clock, Link, PolledStore};

use crate::plain::PlainNode;
use crate::state::{LocalTimer, TimeError};

/// Calls its argument with each number of the state that may be a timestamp.
type ForEachTimestamp<'s> = &'s dyn Fn(&mut dyn FnMut(u64));

/// Lets a timer follow a deadline that ends an output, and returns its local end. A timer starts
/// when its deadline changes, so every board must do this in every cycle.
pub fn follow_deadline(
    node: &mut PlainNode<'_, impl PolledStore, impl Link + ?Sized, impl Clock>,
    timer: &mut LocalTimer,
    deadline: Option<Timestamp>,
) -> Instant {
    if has_time(node) {
        return node.update_local_timer(timer, deadline);
    }
    *timer = LocalTimer::expired(deadline);
    Instant(0)
}

fn has_time(node: &PlainNode<'_, impl PolledStore, impl Link + ?Sized, impl Clock>) -> bool {
    node.check_time() != Err(TimeError::SwitchedOff)
}

/// One timer for each deadline of the settings.
///
/// If they list none, the first timer follows `next_deadline`. That value also changes when an old
/// deadline becomes the next one, which must not count from then. So the spare timers follow all
/// future timestamps of the state from the moment that they appear.
#[derive(Debug)]
pub struct Timers<'a> {
    slots: &'a mut [LocalTimer],
    is_listed: bool,
    /// Whether the product has read a timer. A board that lacks a listed or used one ranks last.
    is_used: Cell<bool>,
    /// The last applied entry when the state was searched for timestamps.
    searched: LogIndex,
}

impl<'a> Timers<'a> {
    /// Creates timers that follow no deadline yet.
    pub const fn new(slots: &'a mut [LocalTimer]) -> Self {
        Self { slots, is_listed: false, is_used: Cell::new(false), searched: LogIndex::ZERO }
    }

    /// Follows the deadlines that the settings list.
    pub fn follow_listed(
        &mut self,
        node: &mut PlainNode<'_, impl PolledStore, impl Link + ?Sized, impl Clock>,
        deadlines: impl Iterator<Item = Option<Timestamp>>,
    ) {
        self.is_listed = true;
        self.slots.iter_mut().zip(deadlines).for_each(|(timer, deadline)| _ = follow_deadline(node, timer, deadline));
    }

    /// Follows the state's next deadline, whether or not the product asks for it.
    pub fn follow_next(
        &mut self,
        node: &mut PlainNode<'_, impl PolledStore, impl Link + ?Sized, impl Clock>,
        deadline: Option<Timestamp>,
        timestamps: Option<ForEachTimestamp<'_>>,
    ) {
        let Some(first) = self.slots.first_mut() else { return };
        let (before, has_time) = (*first, has_time(node));
        if has_time && !self.is_used.get() {
            node.update_unreported_timer(first, deadline);
        } else {
            follow_deadline(node, first, deadline);
        }
        if let Some(timestamps) = timestamps.filter(|_| has_time) {
            let applied = node.status().applied;
            if replace(&mut self.searched, applied) != applied || *first != before {
                self.follow_timestamps(node, timestamps);
            }
        }
    }

    /// Updates the spare timers, and replaces the first one by a spare with its deadline.
    fn follow_timestamps(
        &mut self,
        node: &mut PlainNode<'_, impl PolledStore, impl Link + ?Sized, impl Clock>,
        timestamps: ForEachTimestamp<'_>,
    ) {
        let Some((next, spares)) = self.slots.split_first_mut() else { return };
        let now = node.applied_time();
        for timer in spares.iter_mut() {
            let Some(deadline) = timer.deadline() else { continue };
            let mut is_present = false;
            timestamps(&mut |number| is_present |= number == deadline.0);
            if !is_present || deadline <= now {
                *timer = LocalTimer::default();
            }
        }
        timestamps(&mut |number| {
            let deadline = Some(Timestamp(number));
            if number > now.0
                && spares.iter().all(|timer| timer.deadline() != deadline)
                && let Some(free) = spares.iter_mut().find(|timer| timer.deadline().is_none())
            {
                node.update_unreported_timer(free, deadline);
            }
        });
        let older = spares.iter().find(|timer| timer.deadline().is_some() && timer.deadline() == next.deadline());
        if older.is_some_and(|older| replace(next, *older) != *older) && self.is_used.get() {
            node.report_only_timer(next);
        }
    }

    /// Returns the local end of a deadline; `None` if no timer follows it.
    pub fn end_of(&self, deadline: Timestamp) -> Option<Instant> {
        self.slots.iter().filter_map(|timer| timer.end_of(deadline)).min()
    }

    /// Does the same, but only for a deadline that the settings list.
    pub fn listed_end_of(&self, deadline: Timestamp) -> Option<Instant> {
        self.end_of(deadline).filter(|_| self.is_listed)
    }

    /// Returns whether the settings list the deadlines.
    pub const fn is_listed(&self) -> bool {
        self.is_listed
    }

    /// Notes that the product reads a timer.
    pub const fn note_use(&self) {
        _ = self.is_used.replace(true);
    }
}
