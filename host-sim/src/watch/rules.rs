//! The rules that turn frames into a narrative and findings. Each has its own small state.
//!
//! They rely on identifiers and heads, because a healthy cluster may never send a whole message.
//! They blame a node only for what it sends or for its silence, because the adapter loses frames
//! too. They count time in election timeouts.

mod absences;
mod attendance;
mod commands;
mod errors;
mod fitness;
mod health;
mod leadership;
mod load;
mod losses;
mod output;
mod recording;
mod returns;
mod rounds;
mod settings;
mod strangers;

use std::ops::{Index, IndexMut};

use quoring::transport::can::CanListener;
use quoring::{NodeId, NodeSet};

pub(super) use self::absences::Absences;
pub(super) use self::attendance::Attendance;
pub(super) use self::commands::Commands;
pub(super) use self::errors::BusErrors;
use self::fitness::Fitness;
pub(super) use self::health::HealthReports;
pub(super) use self::leadership::Leadership;
pub(super) use self::load::{BusLoad, Meter, Stretch};
pub(super) use self::losses::Losses;
pub(super) use self::output::Output;
pub(super) use self::recording::{Copies, Recording};
pub(super) use self::returns::Returns;
pub(super) use self::settings::NodeSettings;
pub(super) use self::strangers::Strangers;
use super::journal::Journal;
use crate::sim::Micros;

/// For how many timeouts any fault is normal, as in the diagnosis of a node.
pub(super) const NORMAL: u64 = CanListener::NORMAL as u64;

/// A value for each node that a cluster on CAN can have.
#[derive(Clone, Copy, Default)]
pub(super) struct PerNode<T>(pub(super) [T; CanListener::NODES]);

/// Observations of one kind that follow each other closely.
#[derive(Clone, Copy, Default)]
pub(super) struct Series {
    count: u32,
    first: Micros,
    last: Micros,
}

/// The longest time between two events, and when it began.
#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct LongestPause {
    pub(super) length: Micros,
    pub(super) start: Micros,
}

pub(super) fn all_nodes() -> impl Iterator<Item = NodeId> {
    NodeSet::first(CanListener::NODES as u32).iter()
}

impl<T> Index<NodeId> for PerNode<T> {
    type Output = T;

    fn index(&self, node: NodeId) -> &T {
        &self.0[usize::from(node.get())]
    }
}

impl<T> IndexMut<NodeId> for PerNode<T> {
    fn index_mut(&mut self, node: NodeId) -> &mut T {
        &mut self.0[usize::from(node.get())]
    }
}

impl Series {
    /// Adds a sign, and returns their number. The count restarts after a gap of this many timeouts.
    const fn add(&mut self, gap: u64, journal: &Journal) -> u32 {
        if self.count == 0 || journal.has_passed(gap, self.last) {
            self.count = 0;
            self.first = journal.now;
        }
        self.count = self.count.saturating_add(1);
        self.last = journal.now;
        self.count
    }

    /// Returns whether there was a sign within this time.
    const fn is_within(self, time: Micros, journal: &Journal) -> bool {
        self.count > 0 && journal.now < self.last + time
    }
}

impl LongestPause {
    fn add(&mut self, start: Micros, end: Micros) {
        *self = Self { length: end.saturating_sub(start), start }.max(*self);
    }
}
