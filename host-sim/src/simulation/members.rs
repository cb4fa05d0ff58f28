//! The members of the cluster, and what they mean for faults.
//!
//! One of them may be a witness. It has the faults of links, power, tasks and flash that all nodes
//! have. Faults of clocks, logs and configurations make no sense for it. Its medium is never rolled
//! back: it would vote again, and nobody could notice.

use quoring::{Members, NodeSet};

use super::{Phase, Simulation};
use crate::node::{Response, id_of};

impl Simulation {
    /// Returns the committed members, or those of the new cluster.
    pub(crate) fn members(&self) -> Members {
        let members = self.world.checkers.borrow().commit.configuration().1;
        if members.voters.is_empty() { Members::voters(self.operator.plan.first_voters) } else { members }
    }

    /// Whether the node may lose its log now. Nodes without a full log, or with bit rot, must stay
    /// a minority of the voters in every configuration that may be in force.
    pub(super) fn may_lose_log(&self, node: usize) -> bool {
        let (checkers, nodes) = (self.world.checkers.borrow(), 0..self.options.nodes);
        let lost = self.with_lost_witness(self.without_full_log().with(id_of(node)));
        // The newest configuration of the leader may not be durable anywhere yet.
        let newest = self.newest_leader().map(|leader| leader.members);
        let newer = nodes.filter_map(|node| checkers.newer_members(node)).chain(newest);
        // A blank witness can stop voters that lose another log just before they come into force.
        let wanted = self.operator.target().filter(|_| self.world.witness.is_some());
        newer
            .chain([self.members()])
            .chain(wanted)
            .all(|members| !lost.is_quorum_of(members.voters) && !lost.is_quorum_of(members.outgoing))
    }

    /// Returns the nodes without a full log, or with bit rot.
    fn without_full_log(&self) -> NodeSet {
        let checkers = self.world.checkers.borrow();
        let has_full_log = |node: usize| checkers.has_full_log(node) && !self.world.chips[node].borrow().has_bit_rot;
        (0..self.options.nodes).filter(|&node| !has_full_log(node)).map(id_of).collect()
    }

    /// Returns the voters and the spares in the configuration of a node that starts, and whether a
    /// member is missing that its log names.
    pub(super) fn configured_nodes(&mut self, node: usize) -> (NodeSet, NodeSet, bool) {
        let voters = self.operator.plan.first_voters;
        let spares = NodeSet::first(self.options.nodes as u32).difference(voters);
        let is_wrong = std::mem::take(&mut self.slots[node].is_misconfigured) && matches!(self.phase, Phase::Faults(_));
        let named = self.world.checkers.borrow().logs[node].members_after_restart().unwrap_or_default().all();
        let mut others = (1..self.options.nodes).map(|next| id_of((node + next) % self.options.nodes));
        match others.find(|&other| is_wrong && named.contains(other)) {
            Some(missing) => (voters.without(missing), spares.without(missing), true),
            None => (voters, spares, false),
        }
    }

    pub(super) fn on_operator_timer(&mut self, timer: u32) {
        let leader = self.newest_leader().map(|leader| leader.id.get().into());
        let lost = self.world.witness.map_or(NodeSet::EMPTY, |_| self.with_lost_witness(self.without_full_log()));
        self.operator.act(&self.world, timer, leader, lost);
    }

    /// Handles a response to the operator. After the last change, clients use the members only:
    /// other nodes let them wait for a leader.
    pub(super) fn on_operator_response(&mut self, response: &Response) {
        self.operator.receive(&self.world, response);
        if self.operator.is_done {
            self.clients.use_nodes(self.with_log(self.members().all()));
        }
    }

    /// Returns these nodes without the witness.
    pub(crate) fn with_log(&self, nodes: NodeSet) -> NodeSet {
        self.world.witness.map_or(nodes, |witness| nodes.without(id_of(witness)))
    }

    /// Returns these nodes, which have lost their logs, with the witness if it may count for the
    /// log of one of them.
    pub(super) fn with_lost_witness(&self, lost: NodeSet) -> NodeSet {
        let checkers = self.world.checkers.borrow();
        let is_lost = lost.iter().any(|node| checkers.may_have_only_log(node.get().into()));
        self.world.witness.filter(|_| is_lost).map_or(lost, |witness| lost.with(id_of(witness)))
    }

    /// Whether a second board with this id will be noticed, if there is a witness.
    ///
    /// A witness does not know whether the cluster is new, so another node must have a log. And no
    /// leader may hand over because of the witness: the next one hears other nodes.
    pub(super) fn can_notice_second_board(&self, node: usize) -> bool {
        let checkers = self.world.checkers.borrow();
        let has_log = |other: usize| other != node && checkers.logs[other].last() > 0;
        self.world.witness.is_none() || self.is_witness_ready() && (0..self.options.nodes).any(has_log)
    }

    /// Whether the witness can vote again if it is a voter, and the leader does not need its vote.
    /// While it does, the leader may be the only node with some committed entries.
    pub(super) fn is_witness_ready(&self) -> bool {
        let Some(witness) = self.world.witness else { return true };
        let checkers = self.world.checkers.borrow();
        let is_needed = self
            .newest_leader()
            .is_none_or(|leader| checkers.witness.voter_for(leader.id.get().into(), leader.term.0).is_some());
        !self.members().electorate().contains(id_of(witness)) || checkers.has_full_log(witness) && !is_needed
    }
}
