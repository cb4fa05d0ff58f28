//! Probation: the cluster remembers which nodes have failed at the output, and prefers the others.
//!
//! 1. A *lapse* is a drop of the output that the node has not asked for, or a loss of its link
//!    while it leads or is on probation. A node is on probation for 60 election timeouts after a
//!    lapse, and after it has handed over by itself. It tells its leader. Other nodes are *clean*.
//! 2. A leader that has had a lapse in its term hands over to a clean node, even if it is fit
//!    again.
//! 3. All nodes may have the same fault, such as a broken actuator. So a node on probation gets the
//!    leadership only from an unfit leader that has led for three election timeouts.
//! 4. A program that never sets its fitness may lack the code for a handover. Its leader steps down
//!    for a clean node if it keeps losing its link. It stays after other lapses, which may be those
//!    of its followers, because nobody drives for an election timeout when it steps down.
//! 5. A node that keeps failing campaigns as late as an unfit one. Otherwise, two such nodes could
//!    take turns beside a healthy one.
//!
//! These rules only choose among leaders, so safety does not depend on them.

use crate::base::capabilities::Capabilities;
use crate::base::types::{Instant, NodeId};
use crate::planted::Planted;
use crate::raft::Raft;
use crate::raft::replication::progress::Progress;
use crate::report::event::{Role, StepDownReason};

/// For how many election timeouts a node is on probation.
const PROBATION: u32 = 60;
/// For how many election timeouts a node leads before it hands over to one on probation.
const SHORTEST_OFFICE: u32 = 3;
/// A node keeps failing if it has had this many lapses in one probation.
const REPEATED_LAPSES: u8 = 3;

/// What a node remembers of its own lapses.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default)]
pub(super) struct Record {
    /// Whether the program has a job for the leader, if it says so.
    has_job: Option<bool>,
    /// The number of lapses in the last probation.
    lapses: u8,
    /// Whether this node has had a lapse since its election.
    pub(super) has_lapsed: bool,
    probation_end: Instant,
}

impl Record {
    /// Returns whether the probation after the last lapse or handover still runs.
    fn remembers_lapse(&self, now: Instant) -> bool {
        now < self.probation_end
    }

    /// Returns until when the node counts as one that keeps failing.
    pub(super) const fn keeps_failing_until(&self) -> Instant {
        if self.lapses >= REPEATED_LAPSES { self.probation_end } else { Instant(0) }
    }
}

impl Raft<'_> {
    /// Tells this node that errors have taken it off its link, or nearly so. That is a lapse if it
    /// leads or is on probation.
    pub fn handle_link_loss(&mut self, now: Instant) {
        if self.has_fault(Planted::IgnoreLinkLoss) {
            return;
        }
        self.now = now;
        let leads = self.state.role == Role::Leader;
        // The errors that a follower sees may all be those of its leader.
        if !leads && !self.state.output.record.remembers_lapse(now) {
            return;
        }
        self.note_lapse();
        let cannot_hand_over = leads && !self.state.output.fitness.is_used();
        if cannot_hand_over && self.keeps_failing(now) && self.has_fit_follower(Capabilities::ON_PROBATION) {
            self.step_down(StepDownReason::LinkLost);
        }
    }

    /// Says whether the program has a job for the leader. From now on, this node is on probation
    /// exactly while it has none, and then hands over to a node that has one.
    pub fn set_has_job(&mut self, has_job: bool) {
        self.state.output.record.has_job = Some(has_job);
        self.use_fitness();
    }

    /// Records a lapse.
    #[inline(never)]
    pub(super) fn note_lapse(&mut self) {
        let record = &mut self.state.output.record;
        record.lapses = if record.remembers_lapse(self.now) { record.lapses.saturating_add(1) } else { 1 };
        self.state.output.record.has_lapsed = true;
        self.begin_probation();
    }

    pub(super) fn begin_probation(&mut self) {
        self.state.output.record.probation_end = self.now + self.config.election_timeout.times(PROBATION);
    }

    pub(super) fn is_on_probation(&self) -> bool {
        if self.has_fault(Planted::ForgetLapses) {
            return false;
        }
        self.state.output.record.has_job.map_or(self.state.output.record.remembers_lapse(self.now), |has_job| !has_job)
    }

    /// Returns whether this node has had one lapse after the other until lately.
    pub(crate) fn keeps_failing(&self, now: Instant) -> bool {
        now < self.state.output.record.keeps_failing_until()
    }

    /// Returns whether this leader would rather have a clean node lead, although it is fit.
    pub(super) fn prefers_clean_node(&self) -> bool {
        if self.has_fault(Planted::StayAfterLapse) {
            return false;
        }
        self.state.output.record.has_job.map_or(self.state.output.record.has_lapsed, |has_job| !has_job)
    }

    /// Returns whether the record of this successor lets the leader hand over by itself now.
    pub(super) fn may_hand_over_to(&mut self, successor: NodeId) -> bool {
        let mut is_clean = self.peer(successor).is_some_and(|peer| peer.is_clean());
        if self.has_fault(Planted::PauseForCleanNode) {
            is_clean = false;
        }
        let office = self.config.heartbeat_interval.times(self.state.leading.ticks_in_office());
        is_clean || !self.state.output.fitness.is_fit() && office >= self.config.election_timeout.times(SHORTEST_OFFICE)
    }
}

impl Progress {
    /// Returns whether the peer has reported to this leader that it is not on probation.
    pub(crate) fn is_clean(&self) -> bool {
        self.capabilities.is_some_and(|reported| !reported.has_any(Capabilities::ON_PROBATION))
    }
}
