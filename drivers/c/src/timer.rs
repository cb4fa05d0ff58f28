//! The deadline of the caller's state, in a library with cluster time.

use core::cell::Cell;

use quoring::Instant;
use quoring::state::{LocalTimer, Timestamp};

use crate::ffi::{DeadlineFunction, RawApp, TimerFunctions};

/// `QUORING_NEVER`
const NEVER: u64 = u64::MAX;

/// What a node knows about the deadline.
pub struct Timer {
    pub functions: TimerFunctions,
    pub local_deadline: DeadlineFunction,
    pub local: Cell<LocalTimer>,
    pub local_end: Cell<Instant>,
}

impl Timer {
    pub fn new(functions: TimerFunctions, local_deadline: DeadlineFunction) -> Self {
        Self { functions, local_deadline, local: Cell::new(LocalTimer::for_one_field()), local_end: Cell::default() }
    }

    pub fn deadline(&self, app: &RawApp) -> Option<Timestamp> {
        deadline_at(self.functions.deadline(app))
    }
}

/// Returns the deadline for which a callback has returned this number.
pub const fn deadline_at(time: u64) -> Option<Timestamp> {
    match time {
        // A state begins with zeros.
        0 | NEVER => None,
        time => Some(Timestamp(time)),
    }
}
