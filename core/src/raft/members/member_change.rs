//! A leader's state about changes of the members. `change.rs` writes it, after
//! `become_leader` has reset it.

use crate::base::members::Members;
use crate::base::node_set::NodeSet;

/// A leader's state about changes of the members.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default)]
pub(crate) struct MemberChange {
    target: Option<Members>,
    receivers: NodeSet,
    is_ending: bool,
}

impl MemberChange {
    pub(crate) const fn new(members: NodeSet) -> Self {
        Self { target: None, receivers: members, is_ending: false }
    }

    pub(crate) const fn aim_at(&mut self, target: Option<Members>) {
        self.target = target;
    }

    pub(crate) const fn replicate_to(&mut self, receivers: NodeSet) {
        self.receivers = receivers;
    }

    pub(crate) const fn set_ending(&mut self, is_ending: bool) {
        self.is_ending = is_ending;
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
