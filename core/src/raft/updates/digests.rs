//! The digests of the application state that a leader has received.

use crate::base::node_set::NodeSet;
use crate::base::types::{Instant, LogIndex, NodeId};
use crate::wire::StateDigest;

/// For how many entries the digests are kept. A slow node reports later than the others.
const ENTRIES: usize = 4;

/// What a node knows about the states of the others.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default)]
pub(crate) struct Digests {
    /// The last digest of this node.
    pub(super) own: StateDigest,
    /// The majority's digest that this node's state differs from, or that a leader tells the nodes
    /// that differ; or a leader's request for digests.
    pub(super) expected: Option<StateDigest>,
    /// The nodes that must still get a digest.
    pub(super) unsent: NodeSet,
    /// The nodes whose state differs, as far as this leader knows.
    pub(super) different: NodeSet,
    /// How many times this leader has told a node so.
    pub(super) told: u8,
    /// Whether the application should report a digest of its idle state.
    pub(super) is_wanted: bool,
    /// When this leader next compares the states of an idle cluster.
    pub(super) idle_due: Instant,
    comparisons: [Comparison; ENTRIES],
}

/// The digests of the state after one entry.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default)]
pub(crate) struct Comparison {
    index: LogIndex,
    /// The nodes with the first two digests that were received.
    groups: [Group; 2],
    /// The nodes with any other digest.
    others: NodeSet,
}

/// Nodes with the same digest.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default)]
pub(crate) struct Group {
    pub(super) value: u32,
    pub(super) nodes: NodeSet,
}

impl Digests {
    /// Forgets all but the digest of this node.
    pub(super) fn restart(&mut self, idle_due: Instant) {
        *self = Self { own: self.own, idle_due, ..Self::default() };
    }

    /// Adds the digest of a node. Returns all digests after the same entry, or `None` if the entry
    /// is too old.
    pub(super) fn add(&mut self, node: NodeId, digest: StateDigest) -> Option<Comparison> {
        let same = self.comparisons.iter().position(|comparison| comparison.index == digest.index);
        let comparison = match same {
            Some(place) => self.comparisons.get_mut(place)?,
            None => {
                let oldest = self.comparisons.iter_mut().min_by_key(|comparison| comparison.index)?;
                if oldest.index > digest.index {
                    return None;
                }
                *oldest = Comparison { index: digest.index, ..Comparison::default() };
                oldest
            }
        };
        comparison.add(node, digest.value);
        Some(*comparison)
    }
}

impl Comparison {
    fn add(&mut self, node: NodeId, value: u32) {
        // After a restart, a node may report another digest than before.
        self.groups.iter_mut().for_each(|group| group.nodes.remove(node));
        self.others.remove(node);
        let same = self.groups.iter().position(|group| !group.nodes.is_empty() && group.value == value);
        let place = same.or_else(|| self.groups.iter().position(|group| group.nodes.is_empty()));
        match place.and_then(|place| self.groups.get_mut(place)) {
            Some(group) => *group = Group { value, nodes: group.nodes.with(node) },
            None => self.others.insert(node),
        }
    }

    /// Returns the nodes that have reported a digest.
    pub(super) fn reported(&self) -> NodeSet {
        self.groups.iter().fold(self.others, |nodes, group| nodes.union(group.nodes))
    }

    /// Returns the nodes with the same digest that are a majority of `members`.
    pub(super) fn majority(&self, members: NodeSet) -> Option<Group> {
        self.groups.iter().find(|group| group.nodes.is_quorum_of(members)).copied()
    }

    /// Returns the nodes with the same digest as `node`.
    pub(super) fn group_of(&self, node: NodeId) -> NodeSet {
        let group = self.groups.iter().find(|group| group.nodes.contains(node));
        group.map_or(NodeSet::EMPTY.with(node), |group| group.nodes)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn report(digests: &mut Digests, node: u8, index: u64, value: u32) -> Option<Comparison> {
        digests.add(NodeId::new(node).unwrap(), StateDigest { index: LogIndex(index), value })
    }

    #[test]
    fn a_majority_with_the_same_digest_is_found_in_any_order() {
        let (mut digests, members) = (Digests::default(), NodeSet::first(3));
        for (node, value) in [(1, 7), (0, 8)] {
            assert_eq!(report(&mut digests, node, 100, value).unwrap().majority(members), None);
        }
        let comparison = report(&mut digests, 2, 100, 8).unwrap();
        assert_eq!(comparison.majority(members), Some(Group { value: 8, nodes: NodeSet::from_bits(0b101) }));
        assert_eq!(comparison.reported(), members);
    }

    #[test]
    fn only_the_newest_entries_are_compared() {
        let mut digests = Digests::default();
        for index in [100, 400, 200, 300, 500] {
            assert!(report(&mut digests, 0, index, 0).is_some());
        }
        assert_eq!(report(&mut digests, 1, 100, 0), None);
        assert_eq!(report(&mut digests, 1, 200, 0).unwrap().reported().len(), 2);
    }

    #[test]
    fn a_node_that_reports_again_counts_once() {
        let mut digests = Digests::default();
        for (node, value) in [(0, 1), (1, 2), (2, 3), (2, 2), (3, 4), (3, 4)] {
            let _ = report(&mut digests, node, 100, value);
        }
        let comparison = report(&mut digests, 0, 100, 2).unwrap();
        assert_eq!(comparison.majority(NodeSet::first(4)).map(|group| group.nodes), Some(NodeSet::first(3)));
        assert_eq!(comparison.group_of(NodeId::new(3).unwrap()), NodeSet::from_bits(0b1000));
    }
}
