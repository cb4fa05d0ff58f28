//! The turn of a routine.

use quoring_core::Instant;

use crate::engine::Core;
use crate::engine::clients::{NextPoll, Routine};

/// A routine that the program has started.
pub(super) struct StartedRoutine<R> {
    pub(super) routine: R,
    /// The end of its pause. Without one, it is polled in each round.
    pub(super) paused_until: Option<Instant>,
    /// Only the constructor names this function, so a program links the routines that it starts.
    advance: fn(&mut Self, &mut Core<'_>, Instant),
}

impl<R: Routine> StartedRoutine<R> {
    pub(super) const fn new(routine: R) -> Self {
        Self { routine, paused_until: Some(Instant(0)), advance: Self::advance }
    }

    pub(super) fn poll(&mut self, raft: &mut Core<'_>, now: Instant) {
        (self.advance)(self, raft, now);
    }

    fn advance(&mut self, raft: &mut Core<'_>, now: Instant) {
        if self.paused_until.is_none_or(|end| end <= now) {
            self.paused_until = match self.routine.poll(raft, now) {
                NextPoll::At(time) => Some(time),
                NextPoll::AfterProgress | NextPoll::AfterElection => None,
            };
        }
    }
}
