//! Sets of nodes, and quorums.

use core::fmt;
use core::num::NonZeroU32;

use super::types::NodeId;

/// A set of nodes: one bit for each of the 32 ids.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Default)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
#[cfg_attr(feature = "typed", derive(serde::Serialize, serde::Deserialize))]
pub struct NodeSet(u32);

impl fmt::Debug for NodeSet {
    /// Writes the ids, as in `{0, 1, 4}`.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{{{self}}}")
    }
}

impl fmt::Display for NodeSet {
    /// Writes the ids, as in `0, 1, 4`.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (number, node) in self.iter().enumerate() {
            write!(f, "{}{node}", if number > 0 { ", " } else { "" })?;
        }
        Ok(())
    }
}

impl NodeSet {
    /// The empty set.
    pub const EMPTY: Self = Self(0);

    /// Returns the set in which bit `n` stands for node `n`.
    pub const fn from_bits(bits: u32) -> Self {
        Self(bits)
    }

    /// Returns the set of the nodes 0 to `count - 1`; all 32 nodes for a larger count.
    pub const fn first(count: u32) -> Self {
        if count >= u32::BITS { Self(u32::MAX) } else { Self((1 << count) - 1) }
    }

    /// Returns the set as bits. Bit `n` stands for node `n`.
    pub const fn bits(self) -> u32 {
        self.0
    }

    /// Returns the number of nodes.
    #[cfg_attr(target_pointer_width = "32", inline(never))]
    pub const fn len(self) -> u32 {
        self.0.count_ones()
    }

    /// Returns whether the set is empty.
    pub const fn is_empty(self) -> bool {
        self.0 == 0
    }

    /// Returns whether the set contains `node`.
    pub const fn contains(self, node: NodeId) -> bool {
        self.0 & bit(node) != 0
    }

    /// Adds `node`.
    // Inlined, it costs six instructions in a dozen places.
    #[cfg_attr(target_pointer_width = "32", inline(never))]
    pub const fn insert(&mut self, node: NodeId) {
        self.0 |= bit(node);
    }

    /// Removes `node`.
    pub const fn remove(&mut self, node: NodeId) {
        self.0 &= !bit(node);
    }

    /// Adds `node` if it `belongs` to this set, and otherwise removes it.
    pub(crate) const fn set(&mut self, node: NodeId, belongs: bool) {
        *self = if belongs { self.with(node) } else { self.without(node) };
    }

    /// Returns this set with `node` added.
    #[must_use]
    pub const fn with(self, node: NodeId) -> Self {
        Self(self.0 | bit(node))
    }

    /// Returns this set without `node`.
    #[must_use]
    pub const fn without(self, node: NodeId) -> Self {
        Self(self.0 & !bit(node))
    }

    /// Returns the nodes that are in one of the sets.
    #[must_use]
    pub const fn union(self, other: Self) -> Self {
        Self(self.0 | other.0)
    }

    /// Returns the nodes of this set that are not in `other`.
    #[must_use]
    pub const fn difference(self, other: Self) -> Self {
        Self(self.0 & !other.0)
    }

    /// Returns the nodes that are in both sets.
    #[must_use]
    pub const fn intersection(self, other: Self) -> Self {
        Self(self.0 & other.0)
    }

    /// Returns the number of members with a smaller id. It is the index of `node` in an array with
    /// one element for each member.
    pub const fn rank(self, node: NodeId) -> usize {
        Self(self.0 & (bit(node) - 1)).len() as usize
    }

    /// Returns the members in ascending order.
    pub fn iter(self) -> impl Iterator<Item = NodeId> {
        Ids(self)
    }

    /// Returns whether these nodes include a majority of `voters`.
    #[cfg_attr(target_pointer_width = "32", inline(never))]
    pub const fn is_quorum_of(self, voters: Self) -> bool {
        // Pairs of opposite votes cancel each other. That is faster on a chip without an
        // instruction that counts bits.
        let (mut yes, mut no) = (voters.0 & self.0, voters.0 & !self.0);
        while yes != 0 && no != 0 {
            (yes, no) = (yes & (yes - 1), no & (no - 1));
        }
        yes != 0
    }
}

/// An iterator over the remaining ids.
struct Ids(NodeSet);

impl Iterator for Ids {
    type Item = NodeId;

    // Inlined, it costs a dozen instructions in a dozen places.
    #[cfg_attr(target_pointer_width = "32", inline(never))]
    fn next(&mut self) -> Option<NodeId> {
        let rest = self.0.0;
        let lowest = NodeId::new(NonZeroU32::new(rest)?.trailing_zeros() as u8)?;
        self.0 = NodeSet(rest & (rest - 1));
        Some(lowest)
    }
}

const fn bit(node: NodeId) -> u32 {
    1 << node.get()
}

impl FromIterator<NodeId> for NodeSet {
    fn from_iter<I: IntoIterator<Item = NodeId>>(nodes: I) -> Self {
        nodes.into_iter().fold(Self::EMPTY, Self::with)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn node(id: u8) -> NodeId {
        NodeId::new(id).unwrap()
    }

    #[test]
    fn members_are_sorted_and_ranked() {
        let set = NodeSet::from_bits(0x8000_0005);
        assert!(set.iter().eq([node(0), node(2), node(31)]));
        assert!(set.iter().map(|n| set.rank(n)).eq(0..3));
        assert_eq!(set.iter().collect::<NodeSet>(), set);
    }

    #[test]
    fn a_quorum_is_more_than_half_of_the_voters() {
        let voters = NodeSet::first(4);
        assert!(!NodeSet::first(2).is_quorum_of(voters));
        assert!(NodeSet::first(3).is_quorum_of(voters));
        assert!(!NodeSet::from_bits(0xFF03).is_quorum_of(voters));
        assert!(!NodeSet::EMPTY.is_quorum_of(NodeSet::EMPTY));
        assert_eq!(NodeSet::first(32), NodeSet::first(99));
    }

    #[test]
    fn quorums_are_those_that_counting_finds() {
        let sets = || (0..64).chain([u32::MAX, u32::MAX << 16, u32::MAX << 15]).map(NodeSet);
        for (nodes, voters) in sets().flat_map(|nodes| sets().map(move |voters| (nodes, voters))) {
            let is_majority = nodes.intersection(voters).len() * 2 > voters.len();
            assert_eq!(nodes.is_quorum_of(voters), is_majority, "{nodes:?} of {voters:?}");
        }
    }
}
