//! The local timers of a product: the deadlines of its state, on the board's clock.

use core::cell::Cell;
use core::mem::replace;

use quoring_core::{Instant, LogIndex, Timestamp};

use super::Board;
use super::node::BoardNode;
use crate::state::{LocalTimer, TimeError};
use crate::typed::{TypedState, for_each_u64};

/// Returns one deadline of a state.
pub(super) type DeadlineOf<S> = fn(&S) -> Option<Timestamp>;

/// One timer for each deadline of the settings.
///
/// If they list none, the first timer follows `next_deadline`. That value also changes when an old
/// deadline becomes the next one, which must not count from then. So the spare timers follow all
/// future timestamps of the state from the moment that they appear.
pub(super) struct Timers<'a> {
    slots: &'a mut [LocalTimer],
    is_listed: bool,
    /// Whether the product has read a timer. A board that lacks a listed or used one ranks last.
    is_used: Cell<bool>,
    /// The last applied entry when the state was searched for timestamps.
    searched: LogIndex,
}

impl<'a> Timers<'a> {
    pub(super) const fn new(slots: &'a mut [LocalTimer]) -> Self {
        Self { slots, is_listed: false, is_used: Cell::new(false), searched: LogIndex::ZERO }
    }

    /// Follows the deadlines. A timer starts when its deadline changes, so every board must do this
    /// in every cycle, whether or not the product asks for the result.
    pub(super) fn update<S: TypedState, B: Board>(
        &mut self,
        node: &mut BoardNode<'_, B>,
        state: &S,
        listed: Option<&[DeadlineOf<S>]>,
    ) {
        let has_time = node.check_time() != Err(TimeError::SwitchedOff);
        self.is_listed = listed.is_some();
        let is_used = self.is_listed || self.is_used.get();
        let first = self.slots.first().copied();
        for (timer, deadline_of) in self.slots.iter_mut().zip(listed.unwrap_or(&[S::next_deadline])) {
            match (has_time, is_used) {
                (false, _) => *timer = LocalTimer::expired(deadline_of(state)),
                (true, false) => _ = node.update_unreported_timer(timer, deadline_of(state)),
                (true, true) => _ = node.update_local_timer(timer, deadline_of(state)),
            }
        }
        // The search shares its code with the type checks.
        if S::TYPE_CHECKS && has_time && !self.is_listed {
            let applied = node.status().applied;
            if replace(&mut self.searched, applied) != applied || self.slots.first() != first.as_ref() {
                self.follow_timestamps(node, state);
            }
        }
    }

    /// Updates the spare timers, and replaces the first one by a spare with its deadline.
    fn follow_timestamps<S: TypedState, B: Board>(&mut self, node: &mut BoardNode<'_, B>, state: &S) {
        let Some((next, spares)) = self.slots.split_first_mut() else { return };
        let now = node.applied_time();
        for timer in spares.iter_mut() {
            let Some(deadline) = timer.deadline() else { continue };
            let mut is_present = false;
            for_each_u64(state, &mut |number| is_present |= number == deadline.0);
            if !is_present || deadline <= now {
                *timer = LocalTimer::default();
            }
        }
        for_each_u64(state, &mut |number| {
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
    pub(super) fn end_of(&self, deadline: Timestamp) -> Option<Instant> {
        self.slots.iter().filter_map(|timer| timer.end_of(deadline)).min()
    }

    /// Does the same, but only for a deadline that the settings list.
    pub(super) fn listed_end_of(&self, deadline: Timestamp) -> Option<Instant> {
        self.end_of(deadline).filter(|_| self.is_listed)
    }

    /// Returns whether the settings list the deadlines.
    pub(super) const fn is_listed(&self) -> bool {
        self.is_listed
    }

    /// Notes that the product reads a timer.
    pub(super) const fn note_use(&self) {
        _ = self.is_used.replace(true);
    }
}
