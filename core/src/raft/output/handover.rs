//! A handover: a leadership transfer that leaves the output without a driver only for a moment.
//!
//! A successor cannot know when the timer of the old leader switches the output off. So it waits
//! for an election timeout, unless the output was *released*:
//!
//! 1. A leader first only *plans* the transfer. It leads and drives as before, but does not extend
//!    its output lease. It has told nobody yet, so it can choose another successor, or give up.
//! 2. The leader begins the transfer when no timer can drive the output any more: each lease that
//!    it has published has ended, and so have those of earlier leaders. Its request to the
//!    successor then says that the output is released.
//! 3. The release holds for the next term only, because the leader of that term may drive again.

use crate::base::capabilities::Capabilities;
use crate::base::types::{Instant, NodeId};
use crate::planted::Planted;
use crate::raft::Raft;
use crate::raft::replication::progress::Progress;
use crate::raft::replication::transfer::{Tick, TransferRules};
use crate::report::error::TransferError;
use crate::wire::TimeoutNow;

/// The state of a handover, on both sides.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default)]
pub(super) struct Handover {
    plan: Option<Plan>,
    /// Whether the leader's request to the successor says that it may drive outputs at once.
    releases: bool,
    /// Whether the request that has made this node the successor has said so.
    is_released: bool,
}

/// A transfer that waits for the end of the output lease.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
struct Plan {
    successor: NodeId,
    /// The node that the client has named.
    wanted: Option<NodeId>,
}

impl Raft<'_> {
    /// Transfers the leadership to `to`, or to the best peer that is fit. Returns the successor.
    /// Until the transfer ends, commands are refused as [`Busy`](crate::Refused::Busy).
    ///
    /// With leases, this node first leads on until its output lease has run out, so that the
    /// successor may drive outputs at once. Without `to`, it may choose another one meanwhile. A
    /// peer that lags is no successor then, because nobody would drive while it catches up.
    ///
    /// # Errors
    /// See [`TransferError`].
    pub fn transfer(&mut self, now: Instant, to: Option<NodeId>) -> Result<NodeId, TransferError> {
        self.check_transfer(now)?;
        let may_plan = self.state.leading.successor().is_none() && !self.are_outputs_off();
        match self.successor_for_plan(to) {
            Some(successor) if may_plan => {
                self.begin_plan(Plan { successor, wanted: to });
                Ok(successor)
            }
            None if may_plan && self.should_wait_for(to) => Err(TransferError::NoSuccessor),
            ready => self.transfer_at_once(now, ready.or(to)),
        }
    }

    /// Lets this leader begin another term, as soon as its output lease has run out.
    #[cfg(feature = "witness")]
    pub(crate) fn plan_next_term(&mut self) {
        self.begin_plan(Plan { successor: self.config.id, wanted: None });
    }

    /// Returns whether a transfer should be refused until a successor is ready. It should if this
    /// node is fit, and each possible successor supports the release of the output.
    fn should_wait_for(&self, wanted: Option<NodeId>) -> bool {
        let never_ready = self.nodes_where(|peer| !self.can_release_to(peer), false);
        self.state.output.fitness.is_fit()
            && self.best_successor(self.candidates(wanted).intersection(never_ready)).is_none()
    }

    /// Returns whether leases are used, and this node and the peer both support the release of the
    /// output.
    pub(super) fn can_release_to(&self, peer: &Progress) -> bool {
        self.config.lease_drift.is_some()
            && self.config.capabilities.has(Capabilities::HANDOVER)
            && peer.capabilities.is_some_and(|capabilities| capabilities.has(Capabilities::HANDOVER))
    }

    /// Returns whether no timer of this leader or an earlier one drives an output any more.
    #[inline(never)]
    fn are_outputs_off(&self) -> bool {
        let lease = &self.state.output.lease;
        if self.has_fault(Planted::ReleaseWhileCareful) && self.now < lease.outputs_from() {
            return true;
        }
        if self.has_fault(Planted::ReleaseBeforeTimer)
            && self.now >= lease.outputs_from().max(Instant(self.ring.reader().lease()))
        {
            return true;
        }
        self.now >= lease.driven_until()
    }

    /// Plans a transfer, and lets the ticks advance it.
    fn begin_plan(&mut self, plan: Plan) {
        if !self.state.output.fitness.is_used() {
            self.transfer_rules = Some(&TransferRules::PLANNED);
        }
        self.plan_transfer(plan);
    }

    /// Stores a plan, and schedules a tick for the end of the output lease.
    fn plan_transfer(&mut self, plan: Plan) {
        self.state.output.handover.plan = Some(plan);
        self.tick_no_later_than(self.state.output.lease.driven_until());
        // A client may wait for a transfer to another node, which the plan replaces.
        self.notify_clients();
    }

    /// Starts an election in which this leader is its own successor.
    pub(crate) fn succeed_itself(&mut self) -> Tick {
        self.become_follower(None);
        self.succeed_leader(self.are_outputs_off());
        Tick::Ends
    }

    /// Chooses the successor of the plan again, and begins the transfer when the outputs are off.
    /// If no peer could take over at once, the leader drops the plan and goes on driving.
    pub(crate) fn tick_plan(&mut self) -> Tick {
        let Some(plan) = self.state.output.handover.plan else { return self.tick_transfer() };
        if cfg!(feature = "witness") && plan.successor == self.config.id {
            return self.tick_next_term(plan);
        }
        match self.successor_for_plan(plan.wanted) {
            Some(successor) if self.are_outputs_off() => {
                self.begin_transfer(successor);
                return Tick::Ends;
            }
            Some(successor) => self.plan_transfer(Plan { successor, ..plan }),
            None => self.fail_transfer(),
        }
        Tick::GoesOn
    }

    /// Advances a plan in which this leader is its own successor: it starts an election when the
    /// outputs are off.
    fn tick_next_term(&mut self, plan: Plan) -> Tick {
        if !self.are_outputs_off() {
            self.plan_transfer(plan);
        } else if self.can_campaign() {
            // End the lease before the plan, so that `lease_drops` does not count it.
            self.end_lease();
            self.fail_transfer();
            return self.succeed_itself();
        } else {
            self.fail_transfer();
        }
        Tick::GoesOn
    }

    /// Returns the successor of the handover that is planned.
    pub(crate) fn planned_successor(&self) -> Option<NodeId> {
        self.state.output.handover.plan.map(|plan| plan.successor)
    }

    /// Forgets the plan, because the transfer has begun or failed.
    pub(crate) const fn forget_plan(&mut self) {
        self.state.output.handover.plan = None;
    }

    /// Decides whether the next request to the successor releases the output.
    pub(crate) fn decide_release(&mut self, successor: NodeId) {
        let can_release = self.peers.iter().any(|peer| peer.node == successor && self.can_release_to(peer));
        self.state.output.handover.releases = can_release && self.are_outputs_off();
    }

    /// Adds the release to the request for the successor, if the output is released.
    pub(crate) fn with_release(&self, request: TimeoutNow) -> TimeoutNow {
        if self.state.output.handover.releases { request.with_release() } else { request }
    }

    /// Starts an election as the successor of the leader, which may have released the output.
    pub(crate) fn succeed_leader(&mut self, mut is_released: bool) {
        if self.has_fault(Planted::KeepRelease) {
            is_released |= self.is_released();
        }
        self.state.output.handover.is_released = is_released;
        self.state.is_successor = true;
        self.start_election();
    }

    /// Returns whether this successor may drive outputs at once.
    pub(super) const fn is_released(&self) -> bool {
        self.state.output.handover.is_released
    }
}
