//! The *core*: a quorum of nodes that have been healthy, connected and caught up for two election
//! timeouts. It follows from the injected faults and from the contents of the media, never from
//! whether the cluster has a leader or makes progress.

use quoring_core::{NodeId, NodeSet};

use crate::sim::node::id_of;
use crate::sim::world::Micros;

/// When each node and each link was last faulty. At time 0, all are.
pub(crate) struct Health {
    nodes: Vec<NodeHealth>,
    /// For how long a node must be free of faults to belong to the core.
    pub(crate) settling_time: Micros,
}

#[derive(Clone)]
struct NodeHealth {
    faulty_at: Micros,
    erasing_at: Micros,
    /// For each peer, when the link between the two last lost messages in either direction.
    cut_at: Vec<Micros>,
}

/// Whether a node whose store erases in the background can belong to the core.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Erases {
    /// It cannot: commands and elections need writes.
    Count,
    /// It can: a lease is renewed without writes.
    Ignore,
}

impl Health {
    pub(crate) fn new(nodes: usize, settling_time: Micros) -> Self {
        Self { nodes: vec![NodeHealth { faulty_at: 0, erasing_at: 0, cut_at: vec![0; nodes] }; nodes], settling_time }
    }

    /// The node has a fault, or is behind.
    pub(crate) fn on_fault(&mut self, node: usize, now: Micros) {
        self.nodes[node].faulty_at = now;
    }

    pub(crate) fn on_erase(&mut self, node: usize, now: Micros) {
        self.nodes[node].erasing_at = now;
    }

    /// Messages from one node to another are lost.
    pub(crate) fn on_cut(&mut self, from: usize, to: usize, now: Micros) {
        self.nodes[from].cut_at[to] = now;
        self.nodes[to].cut_at[from] = now;
    }

    /// Whether something that last happened at this time no longer counts.
    pub(crate) const fn has_settled(&self, at: Micros, now: Micros) -> bool {
        now >= at + self.settling_time
    }

    /// Returns the core, or no node if there is none. A partial partition can leave several cores;
    /// then the one with the node `first` is preferred.
    pub(crate) fn core(
        &self,
        now: Micros,
        erases: Erases,
        first: usize,
        is_quorum: impl Fn(NodeSet) -> bool,
    ) -> NodeSet {
        let is_healthy = |&node: &usize| {
            let NodeHealth { faulty_at, erasing_at, .. } = self.nodes[node];
            self.has_settled(faulty_at, now) && (erases == Erases::Ignore || self.has_settled(erasing_at, now))
        };
        let healthy_from = |start: usize| (start..self.nodes.len()).chain(0..start).filter(is_healthy);
        let join = |core: NodeSet, node: usize| {
            let reaches = |peer: NodeId| self.has_settled(self.nodes[node].cut_at[usize::from(peer.get())], now);
            if core.iter().all(reaches) { core.with(id_of(node)) } else { core }
        };
        let mut connected = healthy_from(first).map(|start| healthy_from(start).fold(NodeSet::EMPTY, join));
        connected.find(|&nodes| is_quorum(nodes)).unwrap_or(NodeSet::EMPTY)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn core(health: &Health, now: Micros, erases: Erases, first: usize) -> u32 {
        health.core(now, erases, first, |nodes| nodes.is_quorum_of(NodeSet::first(3))).bits()
    }

    #[test]
    fn the_core_is_a_majority_that_has_been_healthy_for_the_settling_time() {
        let mut health = Health::new(3, 400);
        assert_eq!([399, 400].map(|now| core(&health, now, Erases::Count, 0)), [0, 0b111]);
        health.on_fault(0, 500);
        assert_eq!(core(&health, 500, Erases::Count, 0), 0b110);
        health.on_fault(1, 600);
        assert_eq!([600, 899, 900, 1000].map(|now| core(&health, now, Erases::Count, 0)), [0, 0, 0b101, 0b111]);
    }

    #[test]
    fn the_nodes_of_a_core_reach_each_other_in_both_directions() {
        let mut health = Health::new(3, 400);
        health.on_cut(0, 1, 500);
        assert_eq!([0, 1].map(|first| core(&health, 500, Erases::Count, first)), [0b101, 0b110]);
        health.on_cut(2, 0, 500);
        assert_eq!(core(&health, 500, Erases::Count, 0), 0b110);
        health.on_cut(1, 2, 500);
        assert_eq!(core(&health, 500, Erases::Count, 0), 0);
    }

    #[test]
    fn a_node_that_erases_counts_only_for_the_lease() {
        let mut health = Health::new(3, 400);
        health.on_erase(0, 500);
        health.on_erase(1, 500);
        assert_eq!([Erases::Count, Erases::Ignore].map(|erases| core(&health, 500, erases, 0)), [0, 0b111]);
    }
}
