//! From which entry on `on_deadline` in C sees its index and command version.
//!
//! Up to version 0.1.4, it saw 0 for both. A node cannot simply show the true values: in a cluster
//! with version 1, a timer that counts from version 1 on would then count on this node, but not on
//! an old one. Nor is it enough that all nodes are new, because a replay would count the timers
//! that have ended before. So the log determines when the values become visible:
//!
//! 1. A node with such a callback *asks* for that in its confirmations.
//! 2. If all members ask, the leader marks the entry that raises the command version. Without a new
//!    version, nothing changes for a running cluster, and it can go back to 0.1.4.
//! 3. Until it has applied that entry, a node that asks shows 0. Snapshots keep the mark.
//! 4. Old firmware treats the mark as a feature that it lacks, and stops before the next timer.

use crate::base::capabilities::Capabilities;
use crate::base::node_set::NodeSet;
use crate::base::types::NodeId;
use crate::raft::Raft;

impl Raft<'_> {
    /// Declares that the application's deadline handler saw no index and no version with earlier
    /// releases. Call it at startup.
    #[doc(hidden)]
    pub const fn ask_for_deadline_context(&mut self) {
        self.state.clock.asking.insert(self.config.id);
    }

    /// Returns whether that handler must still see 0 for both.
    #[doc(hidden)]
    pub const fn hides_deadline_context(&self) -> bool {
        self.state.clock.asking.contains(self.config.id) && !self.state.log.has_deadline_context()
    }

    /// Adds the request of this node to the capabilities in its confirmation.
    pub(crate) const fn with_context_request(&self, reported: Capabilities) -> Capabilities {
        if self.state.clock.asking.contains(self.config.id) { reported.asking_for_context() } else { reported }
    }

    /// Records whether a peer asks in its confirmation.
    pub(crate) const fn note_context_request(&mut self, peer: NodeId, reported: Capabilities) {
        let others = self.state.clock.asking.without(peer);
        self.state.clock.asking = if reported.asks_for_context() { others.with(peer) } else { others };
    }

    /// Marks the capabilities of a new entry, for which all `members` have just reported.
    pub(super) const fn with_context_mark(&self, common: Capabilities, members: NodeSet) -> Capabilities {
        let is_new_version = common.command_version() > self.state.log.capabilities().command_version();
        let all_ask = members.difference(self.state.clock.asking).is_empty();
        if is_new_version && all_ask { common.with(Capabilities::DEADLINE_CONTEXT) } else { common }
    }
}
