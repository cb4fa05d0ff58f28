//! The error frames of the adapter. They name no sender, but a controller repeats a destroyed frame
//! at once, so the next frame is likely that of the culprit.

use quoring::NodeId;
use quoring::transport::can::Heard;

use super::{Attendance, NORMAL, PerNode, Series, all_nodes};
use crate::sim::Micros;
use crate::watch::finding::Symptom;
use crate::watch::journal::Journal;

/// So many errors are more than an accident. As many make a controller error passive.
const ERRORS: u32 = 16;

/// After how many timeouts without an error they are forgotten.
const MEMORY: u64 = 10;

/// A node is blamed if errors precede so many times more of its frames than of the others'.
const CONTRAST: u64 = 8;

#[derive(Default)]
pub(crate) struct BusErrors {
    pub(crate) total: u64,
    errors: Series,
    /// Whether there was an error since the last frame of the cluster.
    is_pending: bool,
    /// The frames of each node since these errors began.
    nodes: PerNode<Attempts>,
}

#[derive(Clone, Copy, Default)]
struct Attempts {
    frames: u64,
    after_error: u64,
}

impl BusErrors {
    pub(crate) fn add(&mut self, journal: &mut Journal) {
        self.total += 1;
        self.is_pending = true;
        if self.errors.add(MEMORY, journal) == 1 {
            self.nodes = PerNode::default();
        }
    }

    pub(crate) fn hear(&mut self, heard: &Heard) {
        let attempts = &mut self.nodes[heard.sender];
        attempts.frames += 1;
        attempts.after_error += u64::from(std::mem::take(&mut self.is_pending));
    }

    pub(crate) fn look(&self, attendance: &Attendance, journal: &mut Journal) {
        let Series { count, first, last } = self.errors;
        if count < ERRORS || journal.has_passed(1, last) {
            return;
        }
        let has_vanished = |node: &NodeId| {
            let presence = &attendance.nodes[*node];
            presence.is_silent && is_near(presence.silent_since(), first, journal)
        };
        // A node that no longer gets a frame through is missed only after a while.
        let stands_out = |node: &NodeId| journal.has_passed(NORMAL, first) && self.stands_out(*node);
        let culprit = all_nodes().find(has_vanished).or_else(|| all_nodes().find(stands_out));
        journal.find(culprit.map_or(Symptom::BusErrors.of_bus(), |node| Symptom::Destroyed.of(node)), first);
    }

    fn stands_out(&self, node: NodeId) -> bool {
        let own = self.nodes[node];
        let of_others = |count: fn(&Attempts) -> u64| self.nodes.0.iter().map(count).sum::<u64>() - count(&own);
        let (frames, after_error) = (of_others(|it| it.frames), of_others(|it| it.after_error));
        let share = |part: u64, whole: u64| part as f64 / whole.max(1) as f64;
        own.after_error.min(frames) >= u64::from(ERRORS / 2)
            && share(own.after_error, own.frames) > CONTRAST as f64 * share(after_error + 1, frames)
    }
}

const fn is_near(one: Micros, other: Micros, journal: &Journal) -> bool {
    one.abs_diff(other) < NORMAL * journal.timeout
}
