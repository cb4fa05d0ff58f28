//! The pages of flash after the program, which hold the log and the identity of the node.

use quoring::{NodeId, NodeSet};

// The last page.
quoring_mmio::registers! {
    NODE = 0x3_FC00,
    VOTERS = 0x3_FC04,
    WITNESS = 0x3_FC08,
}

/// The pages 247 to 254, which hold the log.
pub type Flash = quoring_nvmc::Flash<0x3_DC00, { 8 << 10 }>;

/// The place of a board in its cluster. The last page of the flash holds it, one word for each
/// field. It is written when the board is produced.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Identity {
    /// The id of this node.
    pub node: NodeId,
    /// The voters of the cluster.
    pub voters: NodeSet,
    /// The voter that is a witness, if the cluster has one.
    pub witness: Option<NodeId>,
}

impl Identity {
    /// Reads the identity. If its page is erased, the result is a node without a cluster.
    pub(crate) fn read() -> Self {
        let [node, voters, witness] = [NODE.read(), VOTERS.read(), WITNESS.read()];
        let id = |word: u32| NodeId::new(word as u8);
        match id(node) {
            Some(node) => Self { node, voters: NodeSet::from_bits(voters), witness: id(witness) },
            None => Self { node: NodeId::default(), voters: NodeSet::EMPTY, witness: None },
        }
    }
}
