//! The state of a leader or a candidate about its witness. `witness.rs` writes it.

use crate::base::node_set::NodeSet;
use crate::base::types::{LogIndex, NodeId};

/// The state of a leader or a candidate about its witness.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default)]
pub(crate) struct WitnessUse {
    handover_index: LogIndex,
    confirmed: NodeSet,
    sponsor: Option<NodeId>,
}

impl WitnessUse {
    pub(crate) const fn hand_over_after(&mut self, index: LogIndex) {
        self.handover_index = index;
    }

    pub(crate) const fn confirm(&mut self, peer: NodeId) {
        self.confirmed.insert(peer);
    }

    pub(crate) const fn forget_confirmations(&mut self) {
        self.confirmed = NodeSet::EMPTY;
    }

    /// Names each of these voters as the sponsor in turn, and then none.
    pub(crate) fn next_sponsor(&mut self, voters: NodeSet) {
        self.sponsor = voters.iter().find(|&voter| Some(voter) > self.sponsor);
    }

    /// Returns the node that the next vote request names as its sponsor, if that node has voted.
    pub(crate) const fn sponsor(&self) -> Option<NodeId> {
        self.sponsor
    }

    /// Returns the entry that a peer must acknowledge before a leader with the vote of the witness
    /// hands over to it.
    pub(crate) const fn handover_index(&self) -> LogIndex {
        self.handover_index
    }

    /// Returns the peers that have confirmed this leader since it began to adopt a blank witness.
    pub(crate) const fn confirmed(&self) -> NodeSet {
        self.confirmed
    }
}
