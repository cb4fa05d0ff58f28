//! The local timers of a product: the deadlines of its state, on the board's clock.

use core::cell::Cell;

use quoring_core::{Instant, Timestamp};

use super::Board;
use super::node::BoardNode;
use crate::typed::TypedState;
use crate::{LocalTimer, TimeError};

/// Returns one deadline of a state.
pub(super) type DeadlineOf<S> = fn(&S) -> Option<Timestamp>;

/// One timer for each deadline of the settings, or else one for `next_deadline`.
pub(super) struct Timers<'a> {
    slots: &'a mut [LocalTimer],
    is_listed: bool,
    /// Whether the product has read a timer. A board that lacks a listed or used one ranks last.
    is_used: Cell<bool>,
}

impl<'a> Timers<'a> {
    pub(super) const fn new(slots: &'a mut [LocalTimer]) -> Self {
        Self { slots, is_listed: false, is_used: Cell::new(false) }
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
        for (timer, deadline_of) in self.slots.iter_mut().zip(listed.unwrap_or(&[S::next_deadline])) {
            match (has_time, is_used) {
                (false, _) => *timer = LocalTimer::expired(deadline_of(state)),
                (true, false) => _ = node.update_unreported_timer(timer, deadline_of(state)),
                (true, true) => _ = node.update_local_timer(timer, deadline_of(state)),
            }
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

    /// Notes that the product reads a timer.
    pub(super) const fn note_use(&self) {
        _ = self.is_used.replace(true);
    }
}
