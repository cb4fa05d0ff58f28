//! The members of the cluster, and what they mean for faults.
//!
//! One of them may be a witness. It has the faults of links, power, tasks and flash that all nodes
//! have. Clock, log and configuration faults do not apply to it. Its medium is never rolled back:
//! it would vote again, and nobody could notice.

use quoring::{Config, Members, NodeSet, Status};

use super::{Phase, Simulation};
use crate::sim::node::{Response, id_of};

impl Simulation {
    /// Returns the committed members, or those of the new cluster.
    pub(crate) fn members(&self) -> Members {
        let members = self.world.checkers.borrow().commit.configuration().1;
        if members.voters.is_empty() { Members::voters(self.operator.plan.first_voters) } else { members }
    }

    /// Returns the members that the node finds in its log when it starts.
    pub(super) fn members_in_log(&self, node: usize) -> NodeSet {
        self.world.checkers.borrow().logs[node].members_after_restart().unwrap_or_default().all()
    }

    /// Whether the node may lose its log now. Nodes without a full log, or with a failing chip,
    /// must stay a minority of the voters in every configuration that may be in force.
    pub(super) fn may_lose_log(&self, node: usize) -> bool {
        let (checkers, nodes) = (self.world.checkers.borrow(), 0..self.options.nodes);
        let are_others_empty = nodes.clone().all(|other| other == node || checkers.logs[other].end() == 0);
        if are_others_empty && checkers.logs[node].end() > 1 {
            // A blank node that has heard of this log starts no new cluster until it restarts.
            return false;
        }
        if nodes.clone().any(|other| other != node && self.has_prepared_spare(other)) {
            return false;
        }
        let lost = self.lost_logs_with(NodeSet::EMPTY.with(id_of(node)));
        // The newest configuration of the leader may not be durable anywhere yet.
        let newest = self.newest_leader().map(|leader| leader.members);
        let newer = nodes.filter_map(|node| checkers.newer_members(node)).chain(newest);
        // The cluster stalls if most new voters lose their logs just before a change takes effect.
        // Known limit: "Most new voters lose their logs during `set_members`".
        let wanted = self.operator.targets();
        // Pages may wear out much later, when the last change has made all nodes voters.
        let all = self.plan.boards.has_wear().then(|| Members::voters((0..self.options.nodes).map(id_of).collect()));
        let goes_on = |members: Members| !lost.is_quorum_of(members.voters) && !lost.is_quorum_of(members.outgoing);
        newer.chain([self.members()]).chain(wanted).chain(all).all(goes_on)
            && !checkers.members_of_old_boards().any(|members| self.could_elect_old_board(members, node))
    }

    /// Whether old boards with these members in their logs could be half of the voters beside blank
    /// ones, if `node` lost its log. No rule can tell that from a correct replacement.
    pub(super) fn could_elect_old_board(&self, members: Members, node: usize) -> bool {
        let lost = self.lost_logs_with(NodeSet::EMPTY.with(id_of(node)));
        let is_lost = |voters: NodeSet| voters.len().is_multiple_of(2) && lost.is_quorum_of(voters);
        is_lost(members.voters) || is_lost(members.outgoing)
    }

    /// Returns the nodes without a full log or with a failing chip. The witness is among them if it
    /// may count for the log of one of them.
    pub(super) fn lost_logs(&self) -> NodeSet {
        self.lost_logs_with(NodeSet::EMPTY)
    }

    /// Returns the same if these `others` lost their logs, too.
    pub(super) fn lost_logs_with(&self, others: NodeSet) -> NodeSet {
        let checkers = self.world.checkers.borrow();
        // A board with only the records of the factory may take itself for a spare, and recover.
        let is_unused = |node: usize| self.world.bootstrap.is_some() && checkers.logs[node].end() == 1;
        let is_failing = |node: usize| self.world.chips[node].borrow().is_failing();
        let may_lose_seat = |node: usize| is_unused(node) || is_failing(node) || checkers.may_lose_seat(node);
        let is_lost = |&node: &usize| !checkers.has_full_log(node) || may_lose_seat(node);
        let lost = others.union((0..self.options.nodes).filter(is_lost).map(id_of).collect());
        let has_only_log = lost.iter().any(|node| checkers.may_have_only_log(node.get().into()));
        self.world.witness.filter(|_| has_only_log).map_or(lost, |witness| lost.with(id_of(witness)))
    }

    /// Sets the voters and the spares in the configuration of a node that starts. Returns whether a
    /// member is missing that its log names.
    pub(super) fn configure_members(&mut self, node: usize, config: &mut Config) -> bool {
        let is_wrong = std::mem::take(&mut self.slots[node].is_misconfigured) && matches!(self.phase, Phase::Faults(_));
        let named = self.members_in_log(node);
        let others = (1..self.options.nodes).map(|next| id_of((node + next) % self.options.nodes));
        let missing: NodeSet = others.filter(|&other| is_wrong && named.contains(other)).take(1).collect();
        config.voters = self.operator.plan.first_voters.difference(missing);
        config.spares = NodeSet::first(self.options.nodes as u32).difference(config.voters.union(missing));
        !missing.is_empty()
    }

    /// Returns the nodes that must not be most of the voters that the operator asks for. The leader
    /// itself waits for blank boards, but it cannot know of a loss that a node has yet to notice.
    pub(super) fn unfit_voters(&self) -> NodeSet {
        let lost = self.lost_logs();
        let checkers = self.world.checkers.borrow();
        let is_hidden = |node: usize| checkers.claims_seat(node) || self.world.chips[node].borrow().is_failing();
        if lost.iter().any(|node| is_hidden(node.get().into())) { lost } else { NodeSet::EMPTY }
    }

    pub(super) fn on_operator_timer(&mut self, timer: u32) {
        let leader = self.newest_leader().map(|leader| leader.id.get().into());
        self.operator.act(&self.world, timer, leader, self.unfit_voters());
    }

    /// Handles a response to the operator. After the last change, clients use the members only:
    /// other nodes let them wait for a leader.
    pub(super) fn inform_operator(&mut self, response: &Response) {
        self.operator.receive(&self.world, response);
        if self.operator.is_done {
            self.direct_clients_to_members();
        }
        self.note_lasting_members();
    }

    /// Lets the clients follow a change that has outlasted the operator's last one.
    pub(super) fn follow_late_change(&self) {
        if self.operator.is_done && self.operator.targets().next().is_some() {
            self.direct_clients_to_members();
        }
    }

    fn direct_clients_to_members(&self) {
        self.clients.use_nodes(self.with_log(self.members().all()));
    }

    /// Tells the clients who the members are, if these cannot change any more.
    pub(super) fn note_lasting_members(&self) {
        if !self.operator.is_done || self.operator.targets().next().is_some() {
            return;
        }
        self.world.lasting_members.set(self.members().all());
    }

    /// Returns a random one of these nodes.
    pub(super) fn pick_one(&mut self, nodes: NodeSet) -> Option<usize> {
        self.prng.pick_bit(nodes.bits().into()).map(|node| node as usize)
    }

    /// Returns these nodes without the witness.
    pub(crate) fn with_log(&self, nodes: NodeSet) -> NodeSet {
        self.world.witness.map_or(nodes, |witness| nodes.without(id_of(witness)))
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
        let needs_vote = |leader: Status| checkers.witness.last == Some((leader.term, leader.id));
        let is_needed = self.newest_leader().is_none_or(needs_vote);
        !self.members().electorate().contains(id_of(witness)) || checkers.has_full_log(witness) && !is_needed
    }
}
