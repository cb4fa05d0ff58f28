//! Pre-vote (Raft thesis, section 9.6): a node becomes a candidate only if a quorum would vote for
//! it. The term does not change before, so a node that cannot win does not disturb the cluster.
//!
//! # Split votes
//! If two nodes became candidates at the same time, both could fail, and the cluster would wait for
//! another election timeout. So only one of them gets the pre-votes. Of two nodes that ask each
//! other, the one with the newer log continues, or else the one with the lower id. The others
//! reserve their pre-vote for the first node that asks, for one heartbeat interval.
//!
//! But nodes whose receivers have failed ask forever. So when a node repeats a request that was
//! granted, every node gets the pre-vote for one interval, and a healthy one needs only one retry.
//! A pre-candidate yields only in every second attempt, and only for two intervals.

use crate::base::types::{Duration, EntryId, Instant, NodeId};
use crate::raft::Raft;
use crate::raft::pending::Pending;
use crate::report::event::{Event, Role};
use crate::wire::{VoteRequest, VoteResponse};

impl Raft<'_> {
    /// Asks the peers whether they would vote for this node.
    pub(crate) fn start_pre_vote(&mut self) {
        self.count_attempt();
        self.reset_election_timer();
        self.state.election.end_succession();
        if self.state.timers.attempts != 1 {
            self.stop_awaiting_successor();
        }
        self.set_leader(None);
        let can_campaign = self.can_campaign();
        let Some(term) = self.state.hard.term.next().filter(|_| can_campaign) else {
            // This node cannot be elected now. Wait as a follower while others try.
            self.set_role(Role::Follower);
            return;
        };
        self.set_role(Role::PreCandidate);
        self.report(Event::PreVoteStarted { term });
        self.request_votes();
        self.count_own_vote();
    }

    /// Counts an attempt to be elected, on which the length of the next timeout depends.
    fn count_attempt(&mut self) {
        if self.state.hard.is_voter {
            let has_heard_peer = self.peers.iter().any(|peer| peer.received_at >= self.state.timers.heard_at);
            self.state.timers.count_attempt(has_heard_peer);
        }
    }

    /// Handles a hint that the leader has failed, for instance from the link: this node does not
    /// wait for the end of the election timeout. It wins only if a quorum has such a hint, too, or
    /// hears no leader any more. A wrong hint does no harm.
    pub fn suspect_leader(&mut self, now: Instant) {
        self.now = now;
        // A lease of the leader must end first, and the timeout is as long.
        if self.state.role == Role::Follower && self.state.leader.is_some() && !self.is_vote_locked() {
            self.check_fitness();
            // A node that lets the others try first only stops refusing its vote.
            if self.campaign_delay() > Duration::ZERO { self.set_leader(None) } else { self.start_pre_vote() }
        }
    }

    /// Tells a node whether it would get this node's vote.
    pub(crate) fn handle_pre_vote(&mut self, from: NodeId, request: &VoteRequest) {
        if self.has_live_leader() || self.is_vote_locked() {
            if self.is_resignation(from, request) {
                return self.accept_resignation();
            }
            return self.refuse_disruptive(from, request, Pending::PRE_VOTE_RESPONSE);
        }
        let is_granted =
            request.term > self.state.hard.term && self.can_vote_for(from, request) && self.gives_way(from, request);
        self.respond_to_candidate(from, request, Pending::PRE_VOTE_RESPONSE, is_granted);
    }

    /// Returns whether this node lets the sender become a candidate, not another node or itself.
    fn gives_way(&mut self, from: NodeId, request: &VoteRequest) -> bool {
        if self.state.role == Role::PreCandidate {
            let last = EntryId { term: request.last_term, index: request.last };
            let is_better = from < self.config.id || self.last_entry().is_older_than(&last);
            let attempts = self.state.timers.attempts;
            // The witness may vote for the other node only.
            let may_be_refused = self.config.witness().is_some() && attempts > 2;
            if (is_better || may_be_refused) && !attempts.is_multiple_of(2) {
                self.set_role(Role::Follower);
                self.reset_election_timer();
                self.retry_pre_vote_soon();
                return true;
            }
            if !is_better {
                return false;
            }
        }
        self.state.timers.grant_pre_vote(self.now, from, self.config.heartbeat_interval)
    }

    /// Lets a node that has broken off its pre-vote ask again after two heartbeat intervals, unless
    /// it votes or hears a leader before.
    pub(crate) fn retry_pre_vote_soon(&mut self) {
        self.shorten_election_timer(2);
    }

    /// Counts a pre-vote for the next term.
    pub(crate) fn handle_pre_vote_response(&mut self, from: NodeId, response: &VoteResponse, sender_generation: u8) {
        let standing = self.note_vote_response(from, response, sender_generation);
        if self.state.role == Role::PreCandidate
            && response.granted
            && Some(response.term) == self.state.hard.term.next()
        {
            self.count_vote(from, standing);
        }
    }
}
