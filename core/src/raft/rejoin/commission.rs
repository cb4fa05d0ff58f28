//! Commissioning: an operator confirms the first start. Blank boards cannot distinguish a first
//! start from the loss of all logs, or from a second board in place of the only one with a log.
//!
//! No blank board votes without a bootstrap id, and only the lowest voter with a log chooses one:
//! see `new_cluster.rs`. It does so during the operator's call, unless the configuration opts out.
//! The call is not stored, so it cannot start a later cluster.

use crate::base::types::{Instant, NodeId};
use crate::raft::Raft;
use crate::report::error::CommissionError;
use crate::report::event::Role;
use crate::wire::Recover;

impl Raft<'_> {
    /// Starts a new cluster, if this node reports [`Wait::Commission`](crate::Wait::Commission)
    /// with its own id.
    ///
    /// # Errors
    /// See [`CommissionError`]. The node does not remember the call.
    pub fn commission(&mut self, now: Instant) -> Result<(), CommissionError> {
        self.now = now;
        let is_new = self.state.role != Role::Halted && self.seems_new();
        let node = self.node_to_commission().filter(|_| is_new).ok_or(CommissionError::NotWaiting)?;
        if node != self.config.id {
            return Err(CommissionError::OtherNode { node });
        }
        // Without random numbers, the id would otherwise be that of a cluster which was lost.
        self.state.random.add_entropy(now.0);
        self.choose_bootstrap_id();
        self.finish_recovery();
        Ok(())
    }

    /// Returns the node on which an operator must confirm the start of a cluster that seems new, if
    /// nothing else is missing.
    pub(super) fn node_to_commission(&self) -> Option<NodeId> {
        let is_due =
            !self.config.without_commissioning && self.state.envelope.bootstrap_id == 0 && self.has_asked_all();
        self.lowest_voter().filter(|_| is_due)
    }

    /// Returns whether the bootstrap id of a voter without entries shows that its cluster may
    /// start. Commissioning needs a response to this node: a request may come from a cluster that
    /// was lost since.
    pub(super) const fn shows_commission(&self, state: &Recover) -> bool {
        self.config.without_commissioning || state.nonce == self.state.recovering.nonce
    }
}
