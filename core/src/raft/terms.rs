//! The rules for terms, which apply to each message (Raft paper, figure 2 and section 5.1).

use super::Raft;
use super::pending::Pending;
use crate::base::types::{NodeId, Term};
use crate::report::event::{Role, count};
use crate::wire::{Message, VoteResponse};

impl Raft<'_> {
    /// Refuses a message of an earlier term, and enters a later term as a follower. Returns whether
    /// to process the message.
    pub(super) fn check_term(&mut self, from: NodeId, term: Term, message: &Message<'_>) -> bool {
        let own = self.state.hard.term;
        if term == own || is_of_any_term(message) {
            true
        } else if term < own {
            self.handle_earlier_term(from, message)
        } else {
            self.handle_later_term(from, term, message)
        }
    }

    /// Tells a leader or a candidate of an earlier term about the current one. Other senders need
    /// not learn of it. Returns whether to process the message.
    fn handle_earlier_term(&mut self, from: NodeId, message: &Message<'_>) -> bool {
        // A recovering node needs the responses of all nodes, whatever their terms are.
        if message.responds_to_recovery() {
            return true;
        }
        count(&mut self.refusals.stale_term);
        if is_of_leader_or_candidate(message) {
            self.schedule(from, Pending::HIGHER_TERM);
        }
        false
    }

    /// Enters the later term of a message. Returns whether to process the message.
    fn handle_later_term(&mut self, from: NodeId, term: Term, message: &Message<'_>) -> bool {
        match message {
            // A pre-vote asks about a term that may never start.
            Message::PreVote(_) => true,
            // The message is forged, or the peer's memory is damaged. A node that lost its log has
            // no term to compare with.
            _ if term.is_implausible(self.state.hard.term) && self.state.hard.is_voter => {
                self.count_invalid();
                false
            }
            // The leader is alive, so this candidate would only disturb the cluster (Raft paper,
            // section 6).
            Message::Vote(_) if self.has_live_leader() && self.state.leader != Some(from) => {
                count(&mut self.refusals.disruptive);
                false
            }
            _ => {
                self.enter_term(term);
                true
            }
        }
    }

    /// Enters a later term as a follower without a known leader.
    fn enter_term(&mut self, term: Term) {
        self.state.hard.enter_term(term);
        // Votes of an earlier term must not be sent any more.
        self.cancel(Pending::VOTE_RESPONSE);
        self.forget_pre_votes();
        let was_pre_candidate = self.state.role == Role::PreCandidate;
        self.become_follower(None);
        if was_pre_candidate {
            // The term may be that of a candidate that cannot win.
            self.pause_campaign(self.config.heartbeat_interval.times(2));
        }
    }
}

/// Returns whether a message does not depend on the term of its sender.
const fn is_of_any_term(message: &Message<'_>) -> bool {
    matches!(
        message,
        Message::PreVoteResponse(VoteResponse { granted: true, .. }) | Message::Recover(_) | Message::DuplicateId(_)
    )
}

const fn is_of_leader_or_candidate(message: &Message<'_>) -> bool {
    matches!(
        message,
        Message::Append(_)
            | Message::InstallSnapshot(_)
            | Message::ConfirmLeadership(_)
            | Message::Vote(_)
            | Message::TransferVote(_)
            | Message::PreVote(_)
    )
}
