//! Resignation: a leader that has stepped down releases the nodes that are bound to it.
//!
//! A follower refuses all candidates for an election timeout after it last heard from its leader,
//! and a witness votes for no node that may lack the leader's entries. Both would wait needlessly
//! for a leader that has stepped down. So they treat its pre-vote request as its resignation:
//!
//! 1. A node asks for pre-votes only when its votes are unlocked. By then its own lease has ended,
//!    and so has each earlier one for which it had to wait (`resigns` in `Lease.lean`).
//! 2. It never leads the term again, so the log that its request names contains all the entries
//!    that it has committed (`resign` in `Raft.lean`).
//! 3. A replaced board may ask with the same id. But a follower accepts the request only if that
//!    log ends in the leader's term, of which no other board with that id has an entry.
//!
//! A leader that steps down sends one such request at once, without becoming a candidate. It may
//! be the faulty node, so its followers ask for votes first.

use crate::base::types::{Duration, NodeId};
use crate::planted::Planted;
use crate::raft::Raft;
use crate::raft::pending::Pending;
use crate::wire::VoteRequest;

impl Raft<'_> {
    /// Tells the voters that this node has just stepped down, unless a lease may still run.
    pub(crate) fn announce_resignation(&mut self) {
        if !self.is_vote_locked() || self.has_fault(Planted::ResignDuringLease) {
            self.schedule_all(self.members().electorate(), Pending::VOTE_REQUEST);
        }
    }

    /// Returns whether this pre-vote request is the resignation of this node's leader. A recovering
    /// node keeps its lock, which also stands for the promises of the board that it replaces.
    pub(super) fn is_resignation(&self, from: NodeId, request: &VoteRequest) -> bool {
        let term = self.state.hard.term;
        let has_led = request.last_term == term && request.term.0 == term.0.wrapping_add(1);
        has_led && self.state.leader == Some(from) && self.state.hard.is_voter
    }

    /// Ends the promise to the leader, and skips the fixed part of the election timeout.
    pub(super) fn accept_resignation(&mut self) {
        self.pause_campaign(Duration::ZERO);
        self.end_promise();
    }
}
