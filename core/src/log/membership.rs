//! The newest configurations of the log.

use crate::base::members::Members;
use crate::base::types::{LogIndex, NodeId};

/// A configuration: the members from entry `index` on.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default)]
#[cfg_attr(feature = "recording", derive(serde::Serialize, serde::Deserialize))]
struct Configuration {
    index: LogIndex,
    members: Members,
}

/// The two newest configurations of the log.
///
/// Two are enough. A leader appends a configuration only after the one before it was committed, so
/// at most the newest one can be truncated.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default)]
#[cfg_attr(feature = "recording", derive(serde::Serialize, serde::Deserialize))]
pub struct Membership {
    /// The configuration in force, committed or not.
    newest: Configuration,
    /// The configuration before it.
    previous: Configuration,
}

impl Membership {
    /// Returns the membership of a log whose entries up to `index` are covered by a snapshot or do
    /// not exist.
    pub(crate) const fn after(index: LogIndex, members: Members) -> Self {
        let newest = Configuration { index, members };
        Self { newest, previous: newest }
    }

    /// Returns this membership with `first` as the members before the log's first configuration.
    pub(crate) const fn or_first(mut self, first: Members) -> Self {
        if self.previous.members.voters.is_empty() {
            self.previous.members = first;
        }
        if self.newest.members.voters.is_empty() {
            self.newest = self.previous;
        }
        self
    }

    /// Returns the members of the newest configuration.
    pub(crate) const fn members(&self) -> &Members {
        &self.newest.members
    }

    /// Returns the index of the newest configuration.
    pub(crate) const fn index(&self) -> LogIndex {
        self.newest.index
    }

    /// Returns the index of the configuration before it.
    pub(crate) const fn previous_index(&self) -> LogIndex {
        self.previous.index
    }

    /// Returns whether the newest configuration ends a voter change: the one before it is joint.
    pub(crate) const fn ends_change(&self) -> bool {
        self.previous.members.is_joint() && !self.newest.members.is_joint()
    }

    /// Returns whether the newest configuration has removed a node that the log named before it.
    pub(crate) fn has_removed(&self, node: NodeId) -> bool {
        let was_member = self.previous.index > LogIndex::ZERO && self.previous.members.all().contains(node);
        was_member && !self.newest.members.all().contains(node)
    }

    /// Adds the configuration entry `index`, the last of the log.
    pub(crate) fn append(&mut self, index: LogIndex, members: Members) {
        self.truncate(index);
        self.previous = self.newest;
        self.newest = Configuration { index, members };
    }

    /// Removes the entries from `index` on.
    pub(crate) fn truncate(&mut self, index: LogIndex) {
        if self.newest.index >= index {
            self.newest = self.previous;
        }
    }

    /// Returns the members as of entry `index`, or `None` if two later configurations exist.
    pub(crate) fn at(&self, index: LogIndex) -> Option<Members> {
        let found = [&self.newest, &self.previous].into_iter().find(|configuration| configuration.index <= index);
        found.map(|configuration| configuration.members)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::base::node_set::NodeSet;

    fn members(count: u32) -> Members {
        Members::voters(NodeSet::first(count))
    }

    #[test]
    fn only_a_node_that_the_log_named_counts_as_removed() {
        let node = NodeId::new(3).unwrap();
        let mut membership = Membership::after(LogIndex::ZERO, members(4));
        membership.append(LogIndex(1), members(3));
        assert!(!membership.has_removed(node), "only its own settings named it");
        membership.append(LogIndex(4), members(4));
        assert!(!membership.has_removed(node));
        membership.append(LogIndex(7), members(3));
        assert!(membership.has_removed(node));
    }

    #[test]
    fn truncation_of_the_only_stored_configuration_brings_the_first_voters_back() {
        let mut stored = Membership::default();
        stored.append(LogIndex(2), members(4));
        let mut membership = stored.or_first(members(3));
        assert_eq!(*membership.members(), members(4));
        membership.truncate(LogIndex(2));
        assert_eq!(*membership.members(), members(3));
    }

    #[test]
    fn truncation_brings_the_previous_configuration_back() {
        let mut membership = Membership::after(LogIndex::ZERO, members(3));
        membership.append(LogIndex(4), members(4));
        membership.append(LogIndex(7), members(5));
        let newest = [3, 4, 6, 7].map(|index| membership.at(LogIndex(index)));
        assert_eq!(newest, [None, Some(members(4)), Some(members(4)), Some(members(5))]);
        membership.truncate(LogIndex(8));
        assert_eq!(membership.newest.members, members(5));
        membership.truncate(LogIndex(6));
        assert_eq!(membership.newest.members, members(4));
        membership.append(LogIndex(6), members(2));
        assert_eq!((membership.newest.members, membership.previous.members), (members(2), members(4)));
    }
}
