//! A leader's state about changes of the members.

use crate::base::members::Members;
use crate::base::node_set::NodeSet;

/// A leader's state about changes of the members.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default)]
pub(crate) struct MemberChange {
    pub(super) target: Option<Members>,
    pub(super) receivers: NodeSet,
    pub(super) is_ending: bool,
}

impl MemberChange {
    pub(crate) const fn new(members: NodeSet) -> Self {
        Self { target: None, receivers: members, is_ending: false }
    }

    /// Returns the members that a client wants.
    pub(crate) const fn target(&self) -> Option<Members> {
        self.target
    }

    /// Returns the nodes that get entries: the members, and removed ones that do not know it yet.
    pub(crate) const fn receivers(&self) -> NodeSet {
        self.receivers
    }

    /// Returns whether a change of voters ends once all entries are committed. Clients must wait.
    pub(crate) const fn is_ending(&self) -> bool {
        self.is_ending
    }
}
