//! The cluster that is explored, and what may happen to it.

use quoring_core::NodeSet;

use super::Transition;
use crate::Id;

/// The limits of an exploration. Within them, all schedules are explored.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Bounds {
    /// The numbers of nodes that vote at first, and of others, which may become voters.
    pub voters: u8,
    pub spares: u8,
    pub witness: Option<Id>,
    /// Whether node 0 leads term 2 at first, and all nodes have its first entry. Otherwise all
    /// nodes are followers in term 1.
    pub has_leader: bool,
    /// Whether all boards are blank at first. There is no leader then.
    pub is_new: bool,
    /// A node whose board is replaced under the first leader before the exploration begins. The new
    /// board counts already, and the old one may return.
    pub replaced: Option<Id>,
    /// The voters to which the first leader then changes, also before the exploration begins.
    pub later_voters: Option<NodeSet>,
    /// The steps with which all schedules begin after that. They count toward the bounds below.
    pub first_steps: &'static [Transition],
    /// A node to which a request from the founding of the cluster is still on its way. That is one
    /// of the two messages that can be delayed.
    pub late_founding: Option<Id>,
    /// The last term in which a node starts an election. A leader may hand over once more.
    pub last_term: u32,
    /// The number of commands in a log.
    pub commands: u8,
    /// The number of messages that are delayed; at most two.
    pub delays: u8,
    pub crashes: u8,
    /// The number of nodes that are replaced by blank ones.
    pub replacements: u8,
    /// How often a replaced board is put back, in exchange for the one that runs with its id.
    pub returns: u8,
    /// The number of membership changes that a leader is asked for.
    pub changes: u8,
}

impl Bounds {
    /// Returns whether the ids of the nodes do not matter. The lowest id starts a new cluster, and
    /// the entries of generations and members name ids.
    pub(super) const fn is_symmetric(&self) -> bool {
        let keeps_boards = self.replacements == 0 && self.replaced.is_none();
        !self.is_new && keeps_boards && self.changes == 0 && self.later_voters.is_none()
    }
}
