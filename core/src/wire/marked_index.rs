//! The last index in a vote request to a witness. The witness only echoes the index, and no log
//! reaches its highest bits. So these bits identify the sender.
//!
//! ```text
//!   bit   63 .. 56     55  54 .. 48  47 .. 40         39 .. 0
//!        +------------+---+----------------------------------+
//!        | generation | 0 | index                            |
//!        +------------+---+---------+----------------+-------+
//!        | generation | 1 | sponsor | its generation | index |
//!        +------------+---+---------+----------------+-------+
//! ```
//!
//! A vote counts only if it names the true index. That excludes the vote of a witness without
//! generations, which repeats all bits. If the index has more than 40 bits, only the vote for the
//! next request without a sponsor counts.

use crate::base::types::{LogIndex, NodeId};

const SPONSORED: u8 = 0x80;

/// The contents of that field.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct MarkedIndex {
    pub(crate) index: LogIndex,
    /// The sender's generation.
    pub(crate) generation: u8,
    /// A node that has voted for the sender, and its generation.
    pub(crate) sponsor: Option<(NodeId, u8)>,
}

impl MarkedIndex {
    pub(crate) const fn encode(self) -> LogIndex {
        let mut bytes = self.index.0.to_be_bytes();
        bytes[0] = self.generation;
        if let Some((node, generation)) = self.sponsor {
            bytes[1] = SPONSORED | node.get();
            bytes[2] = generation;
        }
        LogIndex(u64::from_be_bytes(bytes))
    }

    pub(crate) fn decode(field: LogIndex) -> Self {
        let [generation, node, sponsor_generation, ..] = field.0.to_be_bytes();
        let sponsor = NodeId::new(node ^ SPONSORED).map(|node| (node, sponsor_generation));
        let mask = if sponsor.is_some() { u64::MAX >> 24 } else { u64::MAX >> 8 };
        Self { index: LogIndex(field.0 & mask), generation, sponsor }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn both_forms_have_the_documented_bits() {
        let alone = MarkedIndex { index: LogIndex(0x12_3456_789A), generation: 7, sponsor: None };
        let sponsored = MarkedIndex { sponsor: NodeId::new(3).zip(Some(9)), ..alone };
        for (marked, bits) in [(alone, 0x0700_0012_3456_789A), (sponsored, 0x0783_0912_3456_789A)] {
            assert_eq!(marked.encode(), LogIndex(bits));
            assert_eq!(MarkedIndex::decode(LogIndex(bits)), marked);
        }
    }
}
