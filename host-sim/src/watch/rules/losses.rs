//! Nodes that lose frames. Only a node's own hello shows that: a gap in the log may be the
//! adapter's. Frames get lost between the leader and a follower, so the fault is that follower's,
//! unless others have it, too.

use quoring::transport::can::{Gist, Heard};
use quoring::{NodeId, NodeSet};

use super::{Attendance, PerNode, Series};
use crate::sim::Micros;
use crate::watch::finding::Symptom;
use crate::watch::journal::Journal;

/// This many timeouts with a loss are not a coincidence, if each follows the last within
/// [`MEMORY`].
const LOSSES: u32 = 4;

/// For how many timeouts a loss is remembered.
const MEMORY: u64 = 30;

#[derive(Default)]
pub(crate) struct Losses {
    /// The losses between each follower and this leader.
    followers: PerNode<Series>,
    leader: Option<NodeId>,
    /// When a node last came back to the bus. It has missed frames, and its peers have.
    comeback: Option<Micros>,
}

impl Losses {
    /// Handles a frame. Call it before `Attendance` sees the frame.
    pub(crate) fn hear(
        &mut self,
        heard: &Heard,
        leader: Option<NodeId>,
        attendance: &Attendance,
        journal: &mut Journal,
    ) {
        if attendance.nodes[heard.sender].is_silent || matches!(heard.gist, Gist::Join { .. }) {
            self.comeback = Some(journal.now);
        }
        if leader != self.leader {
            *self = Self { leader, comeback: self.comeback, ..Self::default() };
        }
        let (Gist::Hello { forgotten, .. }, Some(leader)) = (heard.gist, leader) else { return };
        if forgotten.is_empty() || self.comeback.is_some_and(|time| !journal.has_passed(1, time)) {
            return;
        }
        let followers = if heard.sender == leader { forgotten } else { NodeSet::EMPTY.with(heard.sender) };
        for follower in followers.intersection(attendance.known).iter() {
            let losses = &mut self.followers[follower];
            if journal.now >= losses.last + journal.timeout / 2 && losses.add(MEMORY, journal) >= LOSSES {
                let since = losses.first;
                let is_spared = |node: NodeId| node != leader && self.followers[node].last < since;
                let is_own =
                    attendance.known.len() > 2 && attendance.known.iter().filter(|node| !is_spared(*node)).count() == 2;
                journal.find(
                    if is_own { Symptom::LosesFrames.of(follower) } else { Symptom::SharedLosses.of_bus() },
                    since,
                );
            }
        }
    }
}
