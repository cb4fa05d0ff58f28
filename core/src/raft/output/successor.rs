//! The choice of a successor.

use crate::base::node_set::NodeSet;
use crate::base::types::{Duration, NodeId};
use crate::planted::Planted;
use crate::raft::Raft;
use crate::raft::replication::progress::{Progress, ReplicationMode};

impl Raft<'_> {
    /// Returns the peer that [`transfer`](Self::transfer) would choose now.
    pub(super) fn next_successor(&self) -> Option<NodeId> {
        self.successor_for_plan(None).or_else(|| self.best_successor(self.candidates(None)))
    }

    /// Returns the best peer in `nodes` that can take over: a clean one, and among those the one
    /// with the most complete log. Among equals it is the next one after this node, so that two
    /// faulty nodes do not pass the output back and forth.
    #[inline(never)]
    pub(crate) fn best_successor(&self, nodes: NodeSet) -> Option<NodeId> {
        let mut own = self.config.id.get();
        if self.has_fault(Planted::ForgetLapses) {
            own = u8::MAX;
        }
        let rank = |peer: &Progress| (peer.is_clean(), peer.matched, peer.node.get() > own);
        let mut best: Option<&Progress> = None;
        for peer in self.peers.iter().filter(|peer| nodes.contains(peer.node) && self.can_succeed(peer)) {
            if best.is_none_or(|best| rank(peer) > rank(best)) {
                best = Some(peer);
            }
        }
        best.map(|peer| peer.node)
    }

    /// Returns the successor for a plan. A peer that has just failed would leave the output without
    /// a driver, so peers that have responded very recently come first.
    pub(super) fn successor_for_plan(&self, wanted: Option<NodeId>) -> Option<NodeId> {
        self.ready_successor(wanted, self.config.heartbeat_interval.times(2))
            .or_else(|| self.ready_successor(wanted, Duration(self.config.election_timeout.0 / 2)))
    }

    /// Returns the best successor that could drive the output at once, and has responded `within`
    /// this time.
    #[inline(never)]
    fn ready_successor(&self, wanted: Option<NodeId>, within: Duration) -> Option<NodeId> {
        let is_ready =
            |peer: &Progress| self.has_responded(peer, within) && !self.lags(peer) && self.can_release_to(peer);
        self.best_successor(self.nodes_where(is_ready, false).intersection(self.candidates(wanted)))
    }

    /// Returns whether a peer needs a snapshot, or lacks more committed entries than fit the ring.
    fn lags(&self, peer: &Progress) -> bool {
        peer.mode == ReplicationMode::Snapshot || self.committed().since(peer.matched) > self.ring.slots() as u64
    }

    /// Returns the possible successors: the node that a client wants, or else all peers.
    pub(crate) fn candidates(&self, wanted: Option<NodeId>) -> NodeSet {
        wanted.map_or(self.config.peers(), |node| NodeSet::EMPTY.with(node))
    }

    /// Returns whether a peer can take over: it is a fit voter, it is not the witness, and it
    /// responds.
    #[inline(never)]
    pub(super) fn can_succeed(&self, peer: &Progress) -> bool {
        self.has_responded(peer, self.config.election_timeout)
            && self.config.without_witness(self.members().voters).contains(peer.node)
            && !peer.is_unfit()
    }

    fn has_responded(&self, peer: &Progress, within: Duration) -> bool {
        self.now - peer.responded_at <= within
    }
}
