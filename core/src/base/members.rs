//! The members of a cluster (Raft paper, section 6).

use core::fmt;

use super::bytes::u32_at;
use super::node_set::NodeSet;
use super::types::NodeId;

/// Whether this build can change the members of a cluster. If not, the compiler removes the code
/// for it.
pub(crate) const CAN_CHANGE: bool = cfg!(feature = "membership");

/// The members of a cluster: the nodes that receive its log.
///
/// Voters change in two steps. A *joint configuration* contains the new voters and the old ones,
/// and needs a majority of each. It is followed by the final configuration, without the old ones.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
#[cfg_attr(feature = "recording", derive(serde::Serialize, serde::Deserialize))]
pub struct Members {
    /// The nodes that vote.
    pub voters: NodeSet,
    /// In a joint configuration the voters before the change; otherwise empty.
    #[cfg(feature = "membership")]
    pub outgoing: NodeSet,
    /// The nodes that receive entries and do not vote (Raft thesis, section 4.2.1).
    #[cfg(feature = "membership")]
    pub learners: NodeSet,
}

impl Members {
    /// The size in bytes of the longest encoded form.
    pub(crate) const SIZE: usize = 16;

    /// Returns members that all vote.
    pub const fn voters(voters: NodeSet) -> Self {
        Self::from_bits([voters.bits(), 0, 0])
    }

    /// Returns these members with another learner.
    #[must_use]
    pub const fn with_learner(self, node: NodeId) -> Self {
        let [voters, outgoing, learners] = self.bits();
        Self::from_bits([voters, outgoing, NodeSet::from_bits(learners).with(node).bits()])
    }

    /// Returns the members with these voters, outgoing voters and learners, one bit for each node.
    #[cfg(feature = "membership")]
    pub const fn from_bits([voters, outgoing, learners]: [u32; 3]) -> Self {
        Self {
            voters: NodeSet::from_bits(voters),
            outgoing: NodeSet::from_bits(outgoing),
            learners: NodeSet::from_bits(learners),
        }
    }

    /// Returns the members with these voters. This build does not know outgoing voters and
    /// learners. If there are any, it returns members that no configuration lists, so that the node
    /// does not start.
    #[cfg(not(feature = "membership"))]
    pub const fn from_bits([voters, outgoing, learners]: [u32; 3]) -> Self {
        Self { voters: NodeSet::from_bits(if outgoing | learners == 0 { voters } else { u32::MAX }) }
    }

    /// Returns the voters, the outgoing voters and the learners, one bit for each node.
    pub const fn bits(&self) -> [u32; 3] {
        #[cfg(feature = "membership")]
        return [self.voters.bits(), self.outgoing.bits(), self.learners.bits()];
        #[cfg(not(feature = "membership"))]
        return [self.voters.bits(), 0, 0];
    }

    /// Returns the voters before the change in a joint configuration; otherwise none.
    pub(crate) const fn outgoing(&self) -> NodeSet {
        let [_, outgoing, _] = self.bits();
        NodeSet::from_bits(outgoing)
    }

    /// Returns the nodes that receive entries and do not vote.
    pub(crate) const fn learners(&self) -> NodeSet {
        let [_, _, learners] = self.bits();
        NodeSet::from_bits(learners)
    }

    /// Returns these members without the learners that also vote.
    #[must_use]
    pub(crate) const fn normalized(self) -> Self {
        let [voters, outgoing, learners] = self.bits();
        Self::from_bits([voters, outgoing, learners & !voters])
    }

    /// Returns all members.
    pub const fn all(&self) -> NodeSet {
        self.electorate().union(self.learners())
    }

    /// Returns the nodes whose votes count.
    pub const fn electorate(&self) -> NodeSet {
        self.voters.union(self.outgoing())
    }

    /// Returns whether this is a joint configuration.
    pub const fn is_joint(&self) -> bool {
        !self.outgoing().is_empty()
    }

    /// Returns whether `nodes` are a quorum: a majority of the voters, and in a joint configuration
    /// also of the outgoing ones.
    pub const fn is_quorum(&self, nodes: NodeSet) -> bool {
        nodes.is_quorum_of(self.voters) && (!self.is_joint() || nodes.is_quorum_of(self.outgoing()))
    }

    /// Returns whether `seated` are a quorum for a vote or an entry. Exactly half of a set of
    /// voters is enough if all others are `seatless`: they have responded without a seat.
    pub(crate) const fn is_quorum_with(&self, seated: NodeSet, seatless: NodeSet) -> bool {
        const fn suffices(voters: NodeSet, seated: NodeSet, seatless: NodeSet) -> bool {
            let others = voters.difference(seated);
            seated.is_quorum_of(voters) || !others.is_quorum_of(voters) && others.difference(seatless).is_empty()
        }
        suffices(self.voters, seated, seatless) && suffices(self.outgoing(), seated, seatless)
    }

    /// Returns whether a set of voters, new or outgoing, is in both configurations. If none is, a
    /// voter change was committed between them.
    pub(crate) fn shares_voters_with(&self, other: &Self) -> bool {
        let has = |voters: NodeSet| other.voters == voters || other.outgoing() == voters;
        has(self.voters) || self.is_joint() && has(self.outgoing())
    }

    /// Returns voters of which a majority has every committed entry. In a joint configuration these
    /// are the outgoing ones: the new ones alone cannot commit anything.
    pub(crate) const fn decisive(&self) -> NodeSet {
        if self.is_joint() { self.outgoing() } else { self.voters }
    }

    /// Encodes the payload of a configuration entry:
    ///
    /// ```text
    ///  0              4        8          12         16
    ///  +--------------+--------+----------+----------+
    ///  | bootstrap id | voters | outgoing | learners |      little-endian
    ///  +--------------+--------+----------+----------+
    /// ```
    ///
    /// The last two fields are left out if both are empty.
    pub(crate) fn encode<'b>(&self, bootstrap_id: u32, buffer: &'b mut [u8; Self::SIZE]) -> &'b [u8] {
        let [voters, outgoing, learners] = self.bits();
        for (bytes, field) in buffer.as_chunks_mut().0.iter_mut().zip([bootstrap_id, voters, outgoing, learners]) {
            *bytes = field.to_le_bytes();
        }
        let (short, _) = buffer.split_at(Self::SIZE / 2);
        if outgoing | learners == 0 { short } else { buffer }
    }

    /// Decodes the payload of a configuration entry. Returns the bootstrap id and the members, or
    /// `None` if the payload has another length.
    pub fn decode(payload: &[u8]) -> Option<(u32, Self)> {
        let mut fields = [0; Self::SIZE / size_of::<u32>()];
        let (words, rest) = payload.as_chunks();
        if !rest.is_empty() || words.len() != fields.len() && words.len() != fields.len() / 2 {
            return None;
        }
        fields.iter_mut().zip(words).for_each(|(field, word)| *field = u32_at::<0, 4>(word));
        let [bootstrap_id, members @ ..] = fields;
        Some((bootstrap_id, Self::from_bits(members)))
    }
}

impl fmt::Display for Members {
    /// Writes the members as in `voters 0, 1, 3; outgoing 0, 1, 2; learners 4`.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "voters {}", self.voters)?;
        if self.is_joint() {
            write!(f, "; outgoing {}", self.outgoing())?;
        }
        if self.learners().is_empty() { Ok(()) } else { write!(f, "; learners {}", self.learners()) }
    }
}

#[cfg(feature = "membership")]
#[cfg(test)]
mod tests {
    use std::format;

    use super::*;

    const JOINT: Members = Members {
        voters: NodeSet::from_bits(0b01110),
        outgoing: NodeSet::from_bits(0b00111),
        learners: NodeSet::from_bits(0b10000),
    };

    #[test]
    fn a_joint_configuration_needs_both_majorities() {
        for (nodes, is_quorum) in [(0b0110, true), (0b1100, false), (0b0011, false), (0b1101, true), (0b1_0110, true)] {
            assert_eq!(JOINT.is_quorum(NodeSet::from_bits(nodes)), is_quorum, "{nodes:#b}");
        }
        assert!(Members::voters(NodeSet::first(3)).is_quorum(NodeSet::first(2)));
        assert!(!Members::default().is_quorum(NodeSet::first(2)));
    }

    #[test]
    fn configurations_have_the_documented_bytes() {
        let mut buffer = [0; Members::SIZE];
        let voters = Members::voters(NodeSet::first(3));
        assert_eq!(voters.encode(0x0403_0201, &mut buffer), [1, 2, 3, 4, 7, 0, 0, 0]);
        for members in [voters, JOINT, voters.with_learner(NodeId::ZERO)] {
            assert_eq!(Members::decode(members.encode(9, &mut buffer)), Some((9, members)));
        }
        assert_eq!(buffer.len(), Members::SIZE);
        for len in [0, 7, 12, 15, 20] {
            assert_eq!(Members::decode(&[0; 20][..len]), None);
        }
    }

    #[test]
    fn members_are_readable() {
        assert_eq!(format!("{JOINT}"), "voters 1, 2, 3; outgoing 0, 1, 2; learners 4");
        assert_eq!(format!("{}", Members::voters(NodeSet::first(2))), "voters 0, 1");
    }
}
