//! The rules for candidates (Raft paper, figure 2): start a term, ask for votes, and count them.
//!
//! # Votes for a forgotten log
//! A vote names the candidate's instance number and its last entry, and counts only if both are
//! still the same. Otherwise, a node that lost its log and is a candidate of the same term again
//! would win with a vote for its old log, which may have been newer, or of a voter that has
//! forgotten it.

use crate::base::node_set::NodeSet;
use crate::base::types::NodeId;
use crate::planted::Planted;
use crate::raft::Raft;
use crate::raft::pending::Pending;
use crate::raft::rejoin::seat::Standing;
use crate::report::event::{Event, Role};
use crate::wire::{self, VoteRequest, VoteResponse};

/// The last election or pre-vote that this node has started.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default)]
pub(crate) struct Election {
    /// The nodes that granted their vote or pre-vote.
    votes: NodeSet,
    /// The nodes that granted it without a seat.
    seatless_votes: NodeSet,
    /// Whether the leader asked this node to take over, for a leadership transfer.
    is_successor: bool,
}

impl Election {
    pub(crate) const fn votes(&self) -> NodeSet {
        self.votes
    }

    /// Adds the vote of a node with a seat.
    pub(crate) const fn add_vote(&mut self, voter: NodeId) {
        self.votes.insert(voter);
    }

    pub(crate) const fn is_successor(&self) -> bool {
        self.is_successor
    }

    /// Makes this node an ordinary one again, because its election as the successor is over.
    pub(crate) const fn end_succession(&mut self) {
        self.is_successor = false;
    }

    /// Forgets the votes without a seat and all but these others, for the explorer.
    #[cfg(feature = "planted-faults")]
    pub(crate) const fn keep_only(&mut self, votes: NodeSet) {
        self.votes = votes;
        self.seatless_votes = NodeSet::EMPTY;
    }
}

impl Raft<'_> {
    /// Becomes a candidate in the next term and votes for itself. Vote requests leave, and the own
    /// vote counts, only after both are durable.
    pub(crate) fn start_election(&mut self) {
        let Some(term) = self.state.hard.term.next() else { return };
        self.reset_election_timer();
        self.set_leader(None);
        self.state.hard.enter_term(term);
        self.forget_pre_votes();
        self.vote_for(self.config.id);
        self.promise_as_candidate();
        self.set_role(Role::Candidate);
        self.cancel(Pending::VOTE_RESPONSE);
        self.report(Event::ElectionStarted { term });
        self.write_hard_state();
        self.request_votes();
    }

    /// Starts an election in which voters do not wait for the end of their promises.
    pub(crate) fn start_election_as_successor(&mut self) {
        self.state.election.is_successor = true;
        self.start_election();
    }

    /// Sends vote requests to all peers and forgets earlier votes.
    pub(super) fn request_votes(&mut self) {
        let asked = self.first_asked();
        self.state.election.votes = NodeSet::EMPTY;
        self.state.election.seatless_votes = NodeSet::EMPTY;
        self.reset_tick();
        self.schedule_all(asked, Pending::VOTE_REQUEST);
    }

    /// Sends the request again to the peers that have not granted their vote.
    pub(super) fn retry_vote_requests(&mut self) {
        let is_candidate = self.state.role == Role::Candidate;
        if self.has_fault(if is_candidate { Planted::RequestVotesOnce } else { Planted::RequestPreVotesOnce }) {
            return;
        }
        let missing = self.asked_again().difference(self.state.election.votes());
        self.choose_next_sponsor();
        self.schedule_all(missing, Pending::VOTE_REQUEST);
    }

    /// Returns the vote request or pre-vote request to send.
    pub(crate) fn vote_request(&self) -> VoteRequest {
        let term = if matches!(self.state.role, Role::PreCandidate | Role::Follower) {
            self.state.hard.term.next().unwrap_or(self.state.hard.term)
        } else {
            self.state.hard.term
        };
        VoteRequest { term, last: self.last(), last_term: self.state.terms.last_term() }
    }

    /// Counts a vote in the current term. Only that of a witness matters after the election.
    pub(crate) fn handle_vote_response(&mut self, from: NodeId, response: &VoteResponse, sender_generation: u8) {
        let standing = self.note_vote_response(from, response, sender_generation);
        if response.granted && response.term == self.state.hard.term {
            match self.state.role {
                Role::Candidate => self.count_vote(from, standing),
                Role::Leader if self.config.witness() == Some(from) && standing == Standing::Seated => {
                    self.count_witness_vote(from)
                }
                _ => {}
            }
        }
    }

    /// Counts the vote or pre-vote of this node.
    pub(super) fn count_own_vote(&mut self) {
        self.count_vote(self.config.id, Standing::Seated);
    }

    /// Counts a vote or a pre-vote, and continues if this node has won. Each voter counts once.
    pub(super) fn count_vote(&mut self, from: NodeId, standing: Standing) {
        match standing {
            Standing::Seated => self.state.election.add_vote(from),
            Standing::Seatless => self.state.election.seatless_votes.insert(from),
            Standing::Void => return self.tell_replaced_board(from),
        }
        if self.has_won() {
            match self.state.role {
                Role::PreCandidate => self.start_election(),
                Role::Candidate => self.become_leader(),
                _ => {}
            }
        }
    }

    /// Returns whether a quorum has voted for this node, and its own vote is durable. Otherwise it
    /// could forget that vote in a crash, and win the same term again with a shorter log.
    fn has_won(&self) -> bool {
        let Election { votes, seatless_votes, .. } = self.state.election;
        if self.has_fault(Planted::ElectByNewVoters) {
            return votes.contains(self.config.id) && votes.is_quorum_of(self.members().voters);
        }
        self.is_quorum_with(votes, seatless_votes) && votes.contains(self.config.id)
    }

    /// Returns whether the vote in this message is for the log that this node has now.
    pub(crate) fn is_vote_for_own_log(&self, bytes: &[u8]) -> bool {
        if self.has_fault(Planted::CountForgottenVote) {
            return true;
        }
        // A leader needs the witness's vote for its term only.
        self.state.role == Role::Leader || wire::is_vote_for(bytes, self.last_entry(), self.state.envelope.instance)
    }
}
