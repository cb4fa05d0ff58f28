//! Detection of two running nodes with the same id, for instance a spare board with a copied
//! configuration. Two such nodes would vote twice, so two leaders could win one term.
//!
//! Every message carries the instance number of its sender, see `base/instance.rs`. After a
//! restart, the peers receive the new number and no longer the old one. If they keep receiving
//! both, two nodes are running. The peers then report [`Event::DuplicateId`] and tell the node that
//! started later to stop.
//!
//! Detection takes 64 heartbeat intervals. A node with a blank medium does no harm in the meantime:
//! it must recover first, and the response of a peer that still hears the other node does not
//! count. A node with a log can vote at once, so stores refuse a copy from another board. Two nodes
//! with logs have the same number with a probability of 1 in 64, and always if they draw the same
//! random numbers. They are then detected after one of them restarts with another number.

use crate::base::division::divide;
use crate::base::instance::is_unknown;
use crate::base::types::NodeId;
use crate::planted::Planted;
use crate::raft::Raft;
use crate::raft::pending::Pending;
use crate::report::event::Event;

impl Raft<'_> {
    /// Handles a message whose instance number differs from the previous message of this peer.
    pub(crate) fn handle_new_instance(&mut self, from: NodeId, instance: u8) {
        if is_unknown(instance) {
            // It may have had that log between its two responses, so all nodes must be asked again.
            self.state.recovering.is_second = false;
        }
        let current = self.heartbeat_number();
        let Some(peer) = self.peer(from) else { return };
        // This may be another board, which has a log.
        peer.lacks_log = false;
        if peer.instances.observe(instance, current) {
            self.report(Event::DuplicateId { node: from });
            self.schedule(from, Pending::DUPLICATE_ID);
        }
    }

    /// Returns whether no other node with the peer's id was heard in the last heartbeat intervals.
    pub(crate) fn has_unique_id(&mut self, from: NodeId) -> bool {
        if self.has_fault(Planted::RecoverWithDuplicateId) {
            return true;
        }
        let current = self.heartbeat_number();
        self.peer(from).is_some_and(|peer| peer.instances.has_unique_id(current))
    }

    /// Returns the low byte of the number of the current heartbeat interval.
    fn heartbeat_number(&self) -> u8 {
        divide(self.now.0, self.config.heartbeat_interval.0).0 as u8
    }
}
