//! The limit on calls of a deadline handler that keeps its deadline.
//!
//! The timer has two *turns* for each entry: one when the time has advanced to that of the entry,
//! and one when the entry is applied. In a turn, the handler is called while its deadline is due.
//! A call whose deadline is no later than that of the call before is a *repeat*. After too many
//! repeats, the turn ends although the deadline is due, so that commands still take effect.
//!
//! # Why all nodes stay equal
//! The calls of a turn depend only on the state and the time, and on whether the deadline was still
//! due before the entry. That is a function of the state and the time too. No turn remembers an
//! earlier one, so a node that replays the log makes the same calls. A snapshot is saved only after
//! the second turn of its last entry, so a node that restores it continues with the next entry.
//!
//! A handler that moves its deadline forward is never limited, however small its steps are, because
//! it catches up by itself.

use quoring_core::Timestamp;

/// The limit for repeats. It is high, because a handler may clear equal deadlines one by one.
const REPEATS: u16 = 4096;

/// The limit once a turn has ended with a due deadline. Each entry then costs twice as many calls.
const RETRIES: u16 = 256;

/// The calls of the handler in the current turn.
#[derive(Debug)]
pub(super) struct TimerTurn {
    /// The number of repeats that end the turn.
    limit: u16,
    /// The number of repeats since the handler has reached `latest`.
    repeats: u16,
    /// The latest deadline of any call.
    latest: Option<Timestamp>,
    /// The deadline of the last call.
    last: Timestamp,
}

impl TimerTurn {
    /// The turn before the first entry.
    pub(super) const FIRST: Self = Self { limit: REPEATS, repeats: 0, latest: None, last: Timestamp(0) };

    /// Begins the turn before an entry. `kept` is the deadline, if it is still due.
    pub(super) const fn begin_before_entry(&mut self, kept: Option<Timestamp>) {
        self.limit = if kept.is_some() { RETRIES } else { REPEATS };
        self.begin_after_entry();
    }

    /// Begins the turn after that entry.
    pub(super) const fn begin_after_entry(&mut self) {
        (self.repeats, self.latest) = (0, None);
    }

    pub(super) const fn end(&mut self) {
        self.repeats = self.limit;
    }

    pub(super) fn count_call(&mut self, deadline: Timestamp) {
        if Some(deadline) > self.latest {
            (self.repeats, self.latest) = (0, Some(deadline));
        } else if deadline <= self.last {
            self.repeats += 1;
        }
        self.last = deadline;
    }

    pub(super) const fn has_ended(&self) -> bool {
        self.repeats >= self.limit
    }

    /// Returns whether the last call or one before it was a repeat.
    pub(super) const fn has_repeated(&self) -> bool {
        self.repeats > 0
    }
}
