//! Local timers: nodes whose timer is running are preferred as the active node.
//!
//! A node *lacks its timer* while the state has a deadline, and its local timer for that deadline
//! is unknown or has expired. This happens if it restarted, or received the command much later than
//! the others. Such a node stays healthy, because all nodes may lack their timers, and there may be
//! other outputs. It only ranks last among successors and candidates, and as a leader it offers the
//! output.

use crate::base::capabilities::Capabilities;
use crate::base::types::{Instant, NodeId, Timestamp};
use crate::raft::Raft;
use crate::raft::replication::progress::Progress;
use crate::report::changes::Changes;

/// The local timer of this node that ends first.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default)]
pub(super) struct FirstTimer {
    /// Its deadline in the state. There is no timer once the cluster time has reached it.
    deadline: Timestamp,
    /// Its end on the node's clock; 0 if that is unknown.
    end: Instant,
    /// How often this node was elected since the timer was set.
    elections: u8,
    /// Whether this node took over by a handover.
    is_successor: bool,
}

impl Raft<'_> {
    /// Sets the local timer that ends first: its deadline in the state, and its end.
    #[doc(hidden)]
    pub fn set_local_timer(&mut self, deadline: Timestamp, end: Instant) {
        let timer = &mut self.state.output.timer;
        if (timer.deadline, timer.end) != (deadline, end) {
            (timer.deadline, timer.end, timer.elections) = (deadline, end, 0);
            self.state.changes.add(Changes::DEADLINE);
            self.use_planned_offers();
        }
    }

    /// Returns the deadline and the end of that timer, unless the deadline has come.
    #[doc(hidden)]
    pub fn local_timer(&self) -> Option<(Timestamp, Instant)> {
        let timer = &self.state.output.timer;
        (timer.deadline > self.state.log.time).then_some((timer.deadline, timer.end))
    }

    /// Returns whether a handover to `node` would end an output that this leader's timer keeps on.
    #[doc(hidden)]
    pub fn would_lose_timer(&self, node: NodeId) -> bool {
        !self.lacks_timer() && self.peers.iter().any(|peer| peer.node == node && !self.has_timer(peer))
    }

    /// Returns whether this node lacks its timer. Without leases, each node has its own output.
    pub(super) fn lacks_timer(&self) -> bool {
        self.config.lease_drift.is_some()
            && self.uses_time()
            && self.local_timer().is_some_and(|(_, end)| end <= self.now)
    }

    /// Returns whether a peer has not reported that it lacks its timer.
    pub(super) fn has_timer(&self, peer: &Progress) -> bool {
        !self.uses_time() || peer.capabilities.is_none_or(|reported| reported.has_any(Capabilities::TIME))
    }

    /// Adds to the report of a follower whether it lacks its timer.
    pub(super) fn with_timer(&self, reported: Capabilities) -> Capabilities {
        if self.lacks_timer() { reported.without(Capabilities::TIME) } else { reported }
    }

    /// Counts the election that this node has just won, and whether it was a handover.
    pub(super) fn count_election_for_timer(&mut self) {
        let is_successor = self.state.election.is_successor();
        let timer = &mut self.state.output.timer;
        (timer.elections, timer.is_successor) = (timer.elections.saturating_add(1), is_successor);
    }

    /// Returns whether this leader wants to hand over to a node whose timer is running.
    pub(super) fn seeks_timer(&self) -> bool {
        let timer = &self.state.output.timer;
        self.lacks_timer()
            // All timers expire a little early, and not at the same moment.
            && timer.end + self.config.election_timeout <= self.now
            // The peers may have applied a command that sets a new deadline.
            && self.applied() >= self.committed()
            // The transfer to this node must be able to succeed.
            && (!timer.is_successor || self.is_past_early_window())
    }

    /// Returns whether `peer` should replace this leader, which is healthy but seeks a timer or
    /// prefers a node without a penalty.
    pub(super) fn is_better_active_node(&self, peer: &Progress) -> bool {
        if !self.has_timer(peer) {
            return peer.has_no_penalty() && self.lacks_timer() && self.prefers_node_without_penalty();
        }
        // A node that keeps losing the output gets it back at once only the first time.
        peer.has_no_penalty() || self.seeks_timer() && self.state.output.timer.elections <= 1
    }
}
