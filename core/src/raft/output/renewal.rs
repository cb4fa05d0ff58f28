//! Term renewal: the active node starts the next term itself, and keeps driving the output.
//!
//! A witness's vote counts for one term, in which entries may exist on the leader only. So the
//! leader needs another term when the silent node is back: see `raft/members/witness.rs`. No other
//! node can drive before the old term's lease expires, so the lease holder may use all of it:
//!
//! 1. The leader has waited for earlier leases, and the other nodes' promises cover its own lease:
//!    see `promise.rs`. It locks its votes until the end of that lease, and asks for votes as its
//!    own successor.
//! 2. Its output lease continues until then. It serves no reads with the old lease, because a node
//!    that the witness elects commits entries without waiting.
//! 3. If it wins, it need not wait. Its handovers wait for the leases of both terms to expire.
//!
//! If it does not win, its lease expires as usual. `Lease.lean` calls this `renewal`.

use crate::planted::Planted;
use crate::raft::Raft;

impl Raft<'_> {
    /// Returns whether this leader may renew its term now.
    pub(crate) fn can_renew_term(&mut self) -> bool {
        let is_waiting = self.config.lease_drift.is_some() && self.waits_for_earlier_lease();
        !is_waiting && self.transfer_target().is_none() && self.can_campaign()
    }

    /// Starts an election in which this leader is its own successor, and keeps its output lease.
    /// Does nothing while that lease depends on the witness.
    pub(crate) fn renew_term(&mut self) {
        if self.now < self.state.output.lease.end() && !self.is_lease_promised() {
            return;
        }
        self.lock_votes_for_lease();
        if self.has_fault(Planted::EndLeaseInRenewal) {
            return self.succeed_itself();
        }
        self.state.output.lease.carry_over();
        self.resign();
        self.forget_waiting_batches();
        // Only the timer of this node may be driving, so there is nothing to wait for.
        self.succeed_leader(true);
    }
}
