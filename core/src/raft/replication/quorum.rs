//! Which nodes have an entry, and whether they are a quorum. That is a majority of the voters, as
//! in the paper, unless the voters change (`Members::is_quorum`), a witness has voted
//! (`members/witness.rs`), or a blank board has replaced a voter (`rejoin/seat.rs`).

use super::progress::Progress;
use crate::base::node_set::NodeSet;
use crate::base::types::LogIndex;
use crate::planted::Planted;
use crate::raft::Raft;

impl Raft<'_> {
    /// Returns the last entry up to `index` that a quorum has, or else the commit index.
    pub(super) fn last_on_quorum(&self, index: LogIndex) -> LogIndex {
        if self.is_on_quorum(index) {
            return index;
        }
        let mut best = self.committed();
        for number in 0..self.peers.len() + 1 {
            let end = self.peers.get(number).map_or(self.state.durable, |peer| peer.matched.max(peer.copied()));
            if end > best && self.is_on_quorum(end) {
                best = end;
            }
        }
        best
    }

    /// Returns whether a quorum has `index`.
    fn is_on_quorum(&self, index: LogIndex) -> bool {
        let seated = self.with_counted_witness(self.seated_with_entry(index));
        let seatless = self.seatless_with_entry(index);
        self.is_quorum_of_nodes(seated) || self.is_quorum_with(seated, seatless)
    }

    /// Returns the nodes with a seat on which `index` is durable.
    pub(crate) fn seated_with_entry(&self, index: LogIndex) -> NodeSet {
        self.nodes_where(|peer| peer.matched >= index, self.state.durable >= index)
    }

    /// Returns the peers without a seat on which `index` is durable.
    pub(crate) fn seatless_with_entry(&self, index: LogIndex) -> NodeSet {
        self.nodes_where(|peer| peer.copied() >= index, false)
    }

    /// Returns whether the peers that pass `test`, and this node if `own` is true, are a quorum.
    pub(crate) fn is_quorum(&self, test: impl Fn(&Progress) -> bool, own: bool) -> bool {
        self.is_quorum_of_nodes(self.nodes_where(test, own))
    }

    /// Returns whether these nodes are a quorum. A witness's vote counts only with this node.
    pub(super) fn is_quorum_of_nodes(&self, nodes: NodeSet) -> bool {
        let nodes = self.with_counted_witness(nodes);
        if self.has_fault(Planted::CommitByNewVoters) {
            return nodes.is_quorum_of(self.members().voters);
        }
        self.members().is_quorum(nodes)
    }

    /// Returns the peers that pass `test`, and this node if `own` is true. A witness that voted for
    /// this leader stands for the leader's own log, so it passes together with this node.
    pub(crate) fn nodes_that(&self, test: impl Fn(&Progress) -> bool, own: bool) -> NodeSet {
        self.with_counted_witness(self.nodes_where(test, own))
    }

    /// Returns the peers that pass `test`, and this node if `own` is true.
    pub(crate) fn nodes_where(&self, test: impl Fn(&Progress) -> bool, own: bool) -> NodeSet {
        let mut nodes = if own { NodeSet::EMPTY.with(self.config.id) } else { NodeSet::EMPTY };
        for peer in self.peers.iter() {
            if test(peer) {
                nodes = nodes.with(peer.node);
            }
        }
        nodes
    }
}
