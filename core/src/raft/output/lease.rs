//! The output lease: the part of a leader's lease in which its application may drive outputs.
//!
//! The leader publishes its end in the ring. The application writes that time to a timer, so an
//! output may be on until the latest end that was ever published, whatever the node says later.

use crate::base::division::divide;
use crate::base::node_set::NodeSet;
use crate::base::types::{Duration, Instant};
use crate::planted::Planted;
use crate::raft::Raft;
use crate::report::event::{Role, count};

impl Raft<'_> {
    /// Returns the end of the leader's lease on its own clock, or `None` if it has no lease. No
    /// other leader is elected before that time.
    pub fn lease_end(&self) -> Option<Instant> {
        let end = self.state.read_rounds.lease_end;
        let is_leased =
            self.state.role == Role::Leader && end > Instant(0) && self.committed() >= self.state.leading.first_index();
        is_leased.then_some(end)
    }

    /// Forgets the promises of earlier terms when this node starts to lead. With leases, it also
    /// requests a round, which starts as soon as its first entry is committed.
    pub(crate) const fn prepare_lease(&mut self) {
        self.state.read_rounds.is_requested = self.config.lease_drift.is_some();
        self.state.read_rounds.lease_voters = NodeSet::EMPTY.with(self.config.id);
    }

    pub(crate) fn extend_lease(&mut self, end: Instant) {
        self.state.read_rounds.lease_end = self.state.read_rounds.lease_end.max(end);
        self.publish_output();
    }

    /// Gives up the lease. Call it before anything is sent that lets another node lead.
    pub(crate) fn end_lease(&mut self) {
        // A timer of this node may drive an output until the lease would have ended. Until then,
        // the node votes only for the successor in a transfer, which waits for that timer.
        self.lock_votes(self.state.read_rounds.lease_end);
        self.state.read_rounds.lease_end = Instant(0);
        self.publish_output();
    }

    /// Returns whether the lease is valid.
    pub(crate) fn has_lease(&self) -> bool {
        if self.has_fault(Planted::StaleLease) && self.state.read_rounds.lease_end > Instant(0) {
            return true;
        }
        self.lease_end().is_some_and(|end| self.now < end)
    }

    /// Returns the length of a lease, counted from the start of its round.
    pub(crate) fn lease(&self) -> Option<Duration> {
        const MILLION: u32 = 1_000_000;
        let drift = self.config.lease_drift?;
        let shortened = self.config.election_timeout.times(MILLION.saturating_sub(drift));
        let (safe, _) = divide(shortened.0, MILLION.saturating_add(drift).into());
        if self.has_fault(Planted::LongLease) {
            return Some(Duration(safe + 1));
        }
        Some(Duration(safe.saturating_sub(self.config.heartbeat_interval.0)))
    }

    /// Returns how often the output lease of this node has ended since its start, other than in a
    /// planned handover. The number wraps on overflow.
    pub fn lease_drops(&self, now: Instant) -> u32 {
        self.lease_drops.wrapping_add(self.has_output_dropped(now).into())
    }

    /// Publishes until when the application may drive outputs.
    #[inline(never)]
    pub(crate) fn publish_output(&mut self) {
        self.state.leading.awaits_application = self.applied() < self.state.leading.first_index();
        let end = self.output_end();
        // A lease that is given up counts as a drop, even if its end is still ahead.
        if self.has_output_dropped(if end == Instant(0) { Instant(u64::MAX) } else { self.now }) {
            count(&mut self.lease_drops);
            if self.has_output_dropped(self.now) || self.now >= self.state.fitness.until() {
                self.note_lapse();
            }
        }
        self.state.leading.drive_until(end);
        self.ring.set_lease(end.0);
    }

    /// Returns until when the application may drive outputs; 0 if it may not drive now.
    #[inline(never)]
    fn output_end(&self) -> Instant {
        let leading = &self.state.leading;
        // The application must first apply all entries of earlier leaders, and their timers must
        // have run out.
        if leading.awaits_application || self.now < leading.outputs_from() {
            return Instant(0);
        }
        let mut end = self.state.read_rounds.lease_end.min(self.state.fitness.until());
        if leading.plan().is_some() || !self.state.fitness.is_fit() {
            end = end.min(leading.driven_until());
        }
        if self.now < end { end } else { Instant(0) }
    }

    /// Returns whether the published lease is over at the time `at`, although no handover is
    /// planned.
    fn has_output_dropped(&self, at: Instant) -> bool {
        (1..=at.0).contains(&self.ring.reader().lease()) && self.state.leading.plan().is_none()
    }
}
