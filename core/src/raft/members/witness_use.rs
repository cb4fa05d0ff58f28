//! The state of a leader or a candidate about its witness.

use crate::base::node_set::NodeSet;
use crate::base::types::{LogIndex, NodeId};

/// The state of a leader or a candidate about its witness.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default)]
pub(crate) struct WitnessUse {
    /// The entry that a peer must acknowledge before a leader with the vote of the witness
    /// hands over to it.
    pub(super) handover_index: LogIndex,
    /// The peers that have confirmed this leader since it began to adopt a blank witness.
    pub(super) confirmed: NodeSet,
    pub(super) sponsor: Option<NodeId>,
}

impl WitnessUse {
    /// Names each of these voters as the sponsor in turn, and then none.
    pub(crate) fn next_sponsor(&mut self, voters: NodeSet) {
        self.sponsor = voters.iter().find(|&voter| Some(voter) > self.sponsor);
    }

    /// Returns the node that the next vote request names as its sponsor, if that node has voted.
    pub(crate) const fn sponsor(&self) -> Option<NodeId> {
        self.sponsor
    }

    /// Lets a leader hand over at any entry, for the explorer.
    #[cfg(feature = "planted-faults")]
    pub(crate) const fn normalize(&mut self) {
        self.handover_index = LogIndex::ZERO;
    }
}
