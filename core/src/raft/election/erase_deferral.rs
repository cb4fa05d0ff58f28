//! Keeps erases out of a failover. The engine's `timing.rs` derives the longest gap from this rule.
//!
//! The same applies while a leader switches to the witness. The shortest lease leaves time for the
//! witness's two erases, but not for an erase of the leader as well.

use quoring_ring::HEADER;

use crate::raft::Raft;

impl Raft<'_> {
    /// Returns whether snapshots and the store's maintenance may wait for the end of an election,
    /// so that their erases do not lengthen the output gap.
    ///
    /// The election must not wait for them in turn. It can if the store lacks space for the largest
    /// entry, or after a provisional no-op.
    #[doc(hidden)]
    #[inline(never)]
    pub fn can_defer_erases(&self) -> bool {
        self.config().lease_drift.is_some()
            && self.fits_commands(self.command_limit() + HEADER)
            && !self.ends_provisionally()
    }

    /// Returns whether the store's maintenance should wait for the first entry of this term, whose
    /// write it would delay, or for the switch to the witness.
    #[doc(hidden)]
    pub fn defers_maintenance(&self) -> bool {
        (self.state.terms.last_term() < self.state.hard.term || self.is_switching_to_witness())
            && self.can_defer_erases()
    }

    /// Returns whether a snapshot should wait for the switch to the witness. The witness's vote
    /// commits a backlog of entries at once, so a snapshot often becomes due just then.
    pub(crate) fn defers_snapshot(&self) -> bool {
        self.is_switching_to_witness() && self.can_defer_erases()
    }
}
