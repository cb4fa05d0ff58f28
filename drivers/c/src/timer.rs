//! The deadline of the caller's state, in a library with cluster time.

use core::cell::Cell;

use quoring::Instant;
use quoring::state::{LocalTimer, Timestamp};

use crate::ffi::{RawApp, TimerFunctions};

/// `QUORING_NEVER`
const NEVER: u64 = u64::MAX;

/// What a node knows about the deadline.
pub struct Timer {
    pub functions: TimerFunctions,
    /// Whether the program has asked for the local deadline since its start.
    pub is_local_used: Cell<bool>,
    pub local: Cell<LocalTimer>,
    pub local_end: Cell<Instant>,
}

impl Timer {
    pub fn new(functions: TimerFunctions) -> Self {
        Self { functions, is_local_used: Cell::new(false), local: Cell::default(), local_end: Cell::default() }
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
