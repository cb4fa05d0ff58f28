//! The start of a new cluster, in which no node has an entry. A blank board that knows of an entry
//! asks for a seat instead, even if it is only late for the start: see `seat.rs`.
//!
//! ```text
//!   blank node                               each other configured node
//!   Recover(nonce), every heartbeat   -->
//!                                     <--    RecoverResponse(nonce, empty log)
//!   all have responded: another nonce, after an election timeout
//!   Recover(nonce), every heartbeat   -->
//!                                     <--    RecoverResponse(nonce, empty log)
//!   all have responded: it votes, with the seat of generation 0
//! ```
//!
//! No node may restart between its two responses, which its instance number would reveal. So there
//! was a time at which all logs were empty. One response from each is not enough: if nodes are
//! replaced one after the other, each has an empty log at some time, while another node always has
//! the entries.
//!
//! The voter with the lowest id chooses the cluster's bootstrap id, and the first leader writes it
//! to entry 1. A voter that restarts before it has that entry remembers its votes and only asks for
//! the bootstrap id. `commission.rs` defers the choice until an operator confirms it.
//!
//! The first leader is elected by a majority of such voters. They can give a seat to each late
//! board, and to the witness.

use crate::base::instance;
use crate::base::types::NodeId;
use crate::raft::Raft;

impl Raft<'_> {
    /// Returns whether no response to the second request is missing.
    pub(crate) fn has_asked_all(&self) -> bool {
        self.state.recovering.is_second && self.unanswered().is_empty()
    }

    /// Lets a blank node vote once all nodes have responded twice that their logs are empty.
    pub(super) fn join_new_cluster(&mut self) {
        if !self.needs_recovery_responses() || self.knows_entry() || !self.unanswered().is_empty() {
            return;
        }
        if !self.state.recovering.is_second {
            self.new_recovery_request(true);
            self.take_known_instance();
            // Wait for a node with a log that was silent.
            self.lock_votes(self.now + self.config.election_timeout);
        }
        if !self.has_asked_all() || !self.seems_new() || !self.members().electorate().contains(self.config.id) {
            return;
        }
        if self.state.envelope.bootstrap_id == 0
            && self.lowest_voter() == Some(self.config.id)
            && self.config.without_commissioning
        {
            self.choose_bootstrap_id();
        }
        if !self.state.hard.is_voter && self.state.envelope.bootstrap_id > 0 {
            self.end_recovery();
            // The others may wait for the bootstrap id.
            self.retry_recovery_requests();
        }
    }

    /// Switches to an instance number that shows that this node has asked all others, unless it has
    /// one.
    const fn take_known_instance(&mut self) {
        if instance::is_unknown(self.state.envelope.instance) {
            self.state.envelope.instance = instance::of_known(self.state.random.last());
        }
    }

    /// Returns the lowest of the first voters that has a log. It starts a new cluster.
    pub(super) fn lowest_voter(&self) -> Option<NodeId> {
        self.config.without_witness(self.config.voters).iter().next()
    }

    /// Starts a new cluster. Its id is odd, because an even one marks a rescue.
    pub(super) fn choose_bootstrap_id(&mut self) {
        self.state.envelope.bootstrap_id = self.state.random.draw() as u32 | 1;
    }

    /// Returns whether all nodes have responded to the first request, for tests.
    #[cfg(feature = "planted-faults")]
    pub const fn asks_again(&self) -> bool {
        self.state.recovering.is_second
    }
}
