//! The lease of a leader (Raft thesis, section 6.4.1), and the *output lease*: the part of it in
//! which the application may drive outputs.
//!
//! The leader publishes the end of the output lease in the ring. The application writes that time
//! to a hardware timer, so an output may be on until the latest end that was ever published, even
//! if the node later withdraws it.

use crate::base::division::divide;
use crate::base::node_set::NodeSet;
use crate::base::types::{Duration, Instant, NodeId};
use crate::planted::Planted;
use crate::raft::Raft;
use crate::report::event::{Role, count};

/// The lease of a leader.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default)]
pub(super) struct Lease {
    /// The nodes whose last confirmation in this term promised enough for a lease.
    voters: NodeSet,
    /// Whether the output lease waits for the application to apply the first entry of the term.
    awaits_application: bool,
    /// Whether the lease is from the term before a renewal. It then serves the output only.
    is_carried_over: bool,
    end: Instant,
    /// Until when an earlier leader's timer may drive an output.
    outputs_from: Instant,
    driven_until: Instant,
}

impl Lease {
    pub(super) const fn voters(&self) -> NodeSet {
        self.voters
    }

    pub(super) const fn awaits_application(&self) -> bool {
        self.awaits_application
    }

    /// Keeps the lease for the output while the leader renews its term.
    #[cfg(feature = "witness")]
    pub(super) const fn carry_over(&mut self) {
        self.is_carried_over = true;
    }

    /// Returns the time before which no other node drives; 0 without a lease.
    pub(super) const fn end(&self) -> Instant {
        self.end
    }

    /// Returns until when a timer of this leader or an earlier one may drive an output.
    pub(super) const fn driven_until(&self) -> Instant {
        self.driven_until
    }
}

impl Raft<'_> {
    /// Returns the end of the leader's lease on its own clock, or `None` if it has no lease. No
    /// other leader is elected before that time.
    pub fn lease_end(&self) -> Option<Instant> {
        let Lease { end, is_carried_over, .. } = self.state.output.lease;
        let knows_commits = self.state.role == Role::Leader && self.committed() >= self.state.leading.first_index();
        (knows_commits && end > Instant(0) && !is_carried_over).then_some(end)
    }

    /// Returns how often the output lease of this node has ended since startup, other than in a
    /// planned handover. The number wraps on overflow.
    pub fn lease_drops(&self, now: Instant) -> u32 {
        self.lease_drops.wrapping_add(self.has_output_dropped(now).into())
    }

    /// Returns whether this leader may serve reads without a round.
    pub(crate) fn has_lease(&self) -> bool {
        if self.has_fault(Planted::StaleLease) && self.state.output.lease.end > Instant(0) {
            return true;
        }
        self.lease_end().is_some_and(|end| self.now < end)
    }

    /// Returns whether an earlier leader's timer may still drive an output.
    pub(crate) fn waits_for_earlier_lease(&self) -> bool {
        self.now < self.state.output.lease.outputs_from
    }

    /// Returns whether this node has started a renewal, and has neither won nor abandoned it yet.
    pub(crate) fn is_renewing_term(&self) -> bool {
        let is_carried_over = cfg!(feature = "witness") && self.state.output.lease.is_carried_over;
        is_carried_over && self.state.election.is_successor() && self.state.role != Role::Halted
    }

    /// Returns whether the lease is late: a third of the time from the due extension to its end has
    /// passed. It is never late because of short promises.
    pub(crate) fn is_lease_late(&self) -> bool {
        let (end, has_promises) = (self.state.output.lease.end, self.voters_without_promise().is_empty());
        let length = self.lease_length().filter(|_| end > Instant(0) && has_promises);
        let reserve = length.map(|length| length - self.config.heartbeat_interval);
        reserve.is_some_and(|reserve| (end - self.now).times(3) <= reserve.times(2))
    }

    /// Returns whether the lease outlasts the next two heartbeat intervals.
    #[cfg(feature = "witness")]
    pub(crate) fn can_skip_round(&self) -> bool {
        self.state.output.lease.end - self.now > self.config.heartbeat_interval.times(2)
    }

    /// Starts a term in which no node has promised anything yet. An earlier leader's lease may last
    /// until `outputs_from`.
    pub(super) fn begin_lease(&mut self, outputs_from: Instant) {
        self.state.output.lease.voters = NodeSet::EMPTY.with(self.config.id);
        if self.is_renewing_term() {
            return;
        }
        if self.config.lease_drift.is_some() {
            // The winner of the next election would not know of the earlier lease, so this node
            // does not vote meanwhile.
            self.lock_votes(outputs_from);
        }
        self.state.output.gate.begin_term();
        let lease = &mut self.state.output.lease;
        lease.awaits_application = true;
        lease.outputs_from = outputs_from;
        lease.driven_until = lease.driven_until.max(outputs_from);
    }

    /// Records the promise of a peer, in microseconds. A lease is as long as this leader's election
    /// timeout, so a shorter promise does not support it.
    pub(crate) fn note_promise(&mut self, peer: NodeId, promise: u32) {
        self.state.output.lease.voters.set(peer, Duration(promise.into()) >= self.config.election_timeout);
        if let Some(peer) = self.peer(peer) {
            peer.has_confirmed = true;
        }
    }

    /// Extends the lease if the nodes that have confirmed a round have promised enough.
    pub(crate) fn extend_lease(&mut self, confirmed: NodeSet, round_start: Instant) {
        // After a transfer has started, its successor can win despite the promises. So they support
        // no lease in this term.
        if self.state.leading.has_allowed_election() && !self.has_fault(Planted::KeepLease) {
            return;
        }
        let voters = self.with_witness_vote(self.state.output.lease.voters.intersection(confirmed));
        if let Some(length) = self.lease_length().filter(|_| self.members().is_quorum(voters)) {
            self.check_output();
            let lease = &mut self.state.output.lease;
            lease.end = lease.end.max(round_start + length);
            lease.is_carried_over = false;
            self.drive_or_offer();
        }
    }

    /// Drops the lease. Call it before anything is sent that lets another node lead.
    pub(crate) fn end_lease(&mut self) {
        // A timer of this node may drive an output until the lease would have ended. Until then,
        // the node votes only for the successor in a transfer, which waits for that timer.
        self.lock_votes_for_lease();
        self.state.output.lease.end = Instant(0);
        self.state.output.lease.is_carried_over = false;
        self.publish_output();
    }

    /// Drops the lease because the leader changes, unless this node renews its own term.
    #[inline(never)]
    pub(crate) fn end_lease_unless_renewing(&mut self) {
        if !self.has_fault(Planted::StaleLease) && !self.is_renewing_term() {
            self.end_lease();
        }
    }

    /// Locks the votes of this leader until the present end of its lease.
    pub(crate) fn lock_votes_for_lease(&mut self) {
        self.lock_votes(self.state.output.lease.end);
    }

    /// Returns the length of a lease, counted from the start of its round: the election timeout,
    /// minus the drift of two clocks, and minus one heartbeat interval for their resolution.
    fn lease_length(&self) -> Option<Duration> {
        const MILLION: u32 = 1_000_000;
        let drift = self.config.lease_drift?;
        let shortened = self.config.election_timeout.times(MILLION.saturating_sub(drift));
        let (safe, _) = divide(shortened.0, MILLION.saturating_add(drift).into());
        if self.has_fault(Planted::LongLease) {
            return Some(Duration(safe + 1));
        }
        Some(Duration(safe.saturating_sub(self.config.heartbeat_interval.0)))
    }

    /// Extends the output lease. If it has already expired, first offers the output to a ready
    /// node.
    #[inline(never)]
    pub(super) fn drive_or_offer(&mut self) {
        self.check_output();
        self.offer_output();
        self.publish_output();
    }

    /// Notes a lapse if the published lease has expired.
    #[inline(never)]
    pub(super) fn check_output(&mut self) {
        if self.has_output_dropped(self.now) {
            count(&mut self.lease_drops);
            self.ring.set_lease(0);
            self.state.output.gate.close();
            // The first leases of a term are short if the election has congested the link.
            if self.now < self.state.output.lease.end || self.is_past_early_window() {
                self.note_lapse();
            }
        }
    }

    /// Publishes until when the application may drive outputs.
    #[inline(never)]
    pub(super) fn publish_output(&mut self) {
        self.check_output();
        self.state.output.lease.awaits_application &= self.applied() < self.state.leading.first_index();
        let end = self.ungated_end();
        if end == Instant(0) {
            self.state.output.gate.close();
        }
        let end = if self.state.output.gate.withholds_lease() { Instant(0) } else { end };
        // A lease that is withdrawn counts as a drop, even if its end is still ahead.
        if end == Instant(0) && self.has_output_dropped(Instant(u64::MAX)) {
            count(&mut self.lease_drops);
        }
        let lease = &mut self.state.output.lease;
        lease.driven_until = lease.driven_until.max(end);
        self.ring.set_lease(end.0);
    }

    /// Returns until when an open gate lets the application drive outputs; 0 if not now.
    #[inline(never)]
    pub(super) fn ungated_end(&self) -> Instant {
        let lease = &self.state.output.lease;
        // The application must first apply all entries of earlier leaders, and their timers must
        // have expired.
        if lease.awaits_application || self.waits_for_earlier_lease() {
            return Instant(0);
        }
        let mut end = lease.end.min(self.fit_until());
        if self.planned_successor().is_some() || !self.can_drive() {
            end = end.min(lease.driven_until);
        }
        if self.now < end { end } else { Instant(0) }
    }

    /// Returns whether the published lease is over at the time `at`, although no handover is
    /// planned.
    fn has_output_dropped(&self, at: Instant) -> bool {
        let end = Instant(self.ring.reader().lease());
        end != Instant(0) && end <= at && self.planned_successor().is_none()
    }
}
