//! The deadline of the caller's state, in a library that has the time.

use core::cell::Cell;

use quoring::{Capabilities, Config, Instant, LocalTimer, Timestamp, UpdateError};

use super::RawTime;
use crate::additions::Kind;
use crate::application::{AfterPoll, Application};
use crate::border::{Addition, Extensible, Handle, In, TimerFunctions};
use crate::code::{Code, require};
use crate::config::{RawAdditions, RawApp};
use crate::node::Node;

/// `QUORING_NEVER`
const NEVER: u64 = u64::MAX;

/// What a node knows about the deadline.
pub struct Timer {
    pub functions: TimerFunctions,
    /// Whether `on_deadline` has left the deadline as it was, in the last poll.
    pub is_stuck: Cell<bool>,
    local: Cell<LocalTimer>,
    local_end: Cell<Instant>,
}

pub fn add(config: Extensible, time: In<Addition<RawTime>>) -> Result<(), Code> {
    config.extend(Kind::Time, |additions| {
        let time = time.get()?;
        require(time.functions.has_both_or_none(), Code::E_CALLBACK)?;
        let is_local = time.functions.has_deadline() && time.without_local_deadline == 0;
        let after_poll: AfterPoll = if is_local { follow_locally } else { note_error };
        additions.time_code = Some(after_poll);
        additions.timer = time.functions;
        Ok(())
    })
}

pub fn local_deadline(node: Handle) -> u64 {
    node.get().map_or(0, |node| node.app.timer.local_end.get().0)
}

pub const fn tune(additions: &RawAdditions, config: &mut Config) {
    config.time_stamps = additions.time_code.is_some();
    if !config.time_stamps {
        // The library knows the time, but this firmware would miss the deadlines of the others.
        config.capabilities = Capabilities::from_bits(config.capabilities.bits() & !Capabilities::TIME.bits());
    }
}

fn note_error(_: &mut Node, app: &Application, error: Option<&UpdateError>) {
    app.timer.is_stuck.set(matches!(error, Some(UpdateError::DeadlineKept)));
}

fn follow_locally(node: &mut Node, app: &Application, error: Option<&UpdateError>) {
    note_error(node, app, error);
    if node.is_restoring() {
        return;
    }
    let timer = &app.timer;
    let mut local = timer.local.get();
    timer.local_end.set(node.update_local_timer(&mut local, timer.deadline(&app.raw)));
    timer.local.set(local);
}

impl Timer {
    pub fn new(functions: TimerFunctions) -> Self {
        Self { functions, is_stuck: Cell::new(false), local: Cell::default(), local_end: Cell::default() }
    }

    pub fn deadline(&self, app: &RawApp) -> Option<Timestamp> {
        match self.functions.deadline(app) {
            // A state begins with zeros.
            0 | NEVER => None,
            time => Some(Timestamp(time)),
        }
    }
}
