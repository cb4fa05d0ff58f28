//! Recovery of a node that may have lost its vote and acknowledged entries.

use super::Rule;
use super::replica::{Configuration, Ids, Last, Replica, Responses};
use super::system::{Message, System};

/// What a response to a recovery request says.
#[derive(Clone, Copy, Debug)]
pub(super) enum Answer {
    Log { last: Last, configuration: Configuration },
    Witness { vote: Option<usize> },
    NotVoter { committed: u8 },
}

impl System {
    /// Returns whether a node may vote for a candidate with this last entry, whose log is as new as
    /// its own.
    pub(super) fn can_vote(&self, id: usize, last: Last) -> bool {
        let replica = &self.replicas[id];
        let has_all = || self.has_all_responses(id) && last >= replica.recovery.target;
        !replica.is_recovering || !self.has(Rule::NoVote) || has_all()
    }

    /// On a leader: tells a recovering node that it is no voter, and the commit index that it needs
    /// then. The confirmation of the leader takes no time here.
    pub(super) fn confirm_not_voter(&self, leader: usize, node: usize, nonce: u8) -> Option<Message> {
        let replica @ &Replica { term, committed, newest: (index, configuration), .. } = &self.replicas[leader];
        let is_settled = index <= committed || !self.has(Rule::CommittedConfiguration);
        let is_confirmed = configuration.is_quorum(self.confirming(leader)) || !self.has(Rule::ConfirmedLeader);
        let tells = replica.is_leader() && !configuration.electorate().has(node) && is_settled && is_confirmed;
        tells.then_some(Message::Response { nonce, term, is_recovering: false, answer: Answer::NotVoter { committed } })
    }

    /// Handles a response to a recovery request.
    pub(super) fn receive_response(&mut self, from: usize, to: usize, term: u8, is_recovering: bool, answer: Answer) {
        let spends_vote = self.has(Rule::SpentVote);
        let replica = &mut self.replicas[to];
        let responses = &mut replica.recovery;
        match answer {
            Answer::NotVoter { committed } => responses.confirmed = responses.confirmed.max(Some(committed)),
            Answer::Witness { vote } => responses.witness_vote = vote.map(|node| (term, node)),
            // Later responses do not count: under load, the logs of the others keep growing.
            Answer::Log { .. } if responses.from.has(from) && !responses.recovering.has(from) => {}
            Answer::Log { last, configuration } if last > responses.target => {
                (responses.target, responses.newest) = (last, configuration)
            }
            Answer::Log { .. } => {}
        }
        if !matches!(answer, Answer::NotVoter { .. }) {
            responses.from = responses.from.with([from]);
            responses.recovering = responses.recovering.without(from).with(is_recovering.then_some(from));
        }
        if spends_vote {
            // The node votes for itself, so that it cannot vote twice in this term.
            replica.enter(term);
            replica.vote = replica.vote.or((replica.term > 0).then_some(to));
        }
        self.finish_recovery(to);
    }

    /// Returns the newest configuration that the node knows of.
    fn recovery_configuration(&self, id: usize) -> Configuration {
        let replica = &self.replicas[id];
        match replica.last() < replica.recovery.target {
            true if self.has(Rule::NewestInResponses) => replica.recovery.newest,
            false if self.has(Rule::NewestInLog) => replica.newest.1,
            _ => self.first,
        }
    }

    /// Returns whether all other voters have responded and no quorum is recovering.
    fn has_all_responses(&self, id: usize) -> bool {
        let replica = &self.replicas[id];
        let responses = &replica.recovery;
        let configuration = self.recovery_configuration(id);
        let has_entry = !replica.log.is_empty() || responses.target.1 > 0 || responses.witness_vote.is_some();
        let is_new = !has_entry && self.has(Rule::NewCluster);
        let needed = if is_new { Ids::first(self.replicas.len()) } else { configuration.electorate() };
        let from = responses.from.with([id]).with(self.witness.filter(|_| !self.has(Rule::WitnessResponse)));
        // The node that the witness voted for may have committed entries that no response has
        // shown, unless one has an entry of a later term. The log of the witness is lost with its.
        let voted_for = responses.witness_vote.filter(|&(term, _)| responses.target.0 <= term).map(|(_, node)| node);
        let has_all = from.contains(needed.with(voted_for.filter(|_| self.has(Rule::VotedForResponse))));
        let has_quorum = configuration.is_quorum(from) && !self.has(Rule::AllResponses);
        let lost = responses.recovering.with([id]);
        let witness =
            self.witness.filter(|_| voted_for.is_some_and(|node| lost.has(node)) && self.has(Rule::WitnessLost));
        let is_lost = configuration.has_lost_majority(lost.with(witness)) && self.has(Rule::NoQuorumLost);
        (has_all || has_quorum) && !(has_entry && is_lost)
    }

    /// Ends the recovery if the rules allow it.
    pub(super) fn finish_recovery(&mut self, id: usize) {
        let replica = &self.replicas[id];
        let has_caught_up = replica.last() >= replica.recovery.target || !self.has(Rule::CatchUp);
        let is_voter = self.recovery_configuration(id).electorate().has(id);
        let is_confirmed = replica.recovery.confirmed.is_some_and(|index| {
            let has_committed = replica.committed >= index || !self.has(Rule::LearnerCommitted);
            has_committed && replica.last().1 >= index || !self.has(Rule::LearnerCatchUp)
        });
        if replica.is_recovering && (is_confirmed || is_voter && has_caught_up && self.has_all_responses(id)) {
            let none = Responses { nonce: replica.recovery.nonce, ..Responses::default() };
            (self.replicas[id].is_recovering, self.replicas[id].recovery) = (false, none);
        }
    }
}
