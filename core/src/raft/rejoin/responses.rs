//! The responses to a recovery request show the newest log, the nodes that have yet to respond, and
//! whether too many logs are lost. A board needs none of this for its seat. It uses them to choose
//! whom to ask again, and to report its status.

use super::recover::Recovering;
use crate::base::members::{CAN_CHANGE, Members};
use crate::base::node_set::NodeSet;
use crate::base::types::{NodeId, Term};
use crate::raft::Raft;
use crate::wire::Recover;

impl Raft<'_> {
    /// Records the log that a response shows: its last entry and its members, if it is the newest.
    pub(super) fn record_last_entry(&mut self, from: NodeId, response: &Recover) {
        let Recovering { answered, others, newest, members, logs, .. } = &mut self.state.recovering;
        // The last entry in the first response is enough. Under load, the logs of the others keep
        // growing.
        let is_first_response = !answered.contains(from);
        let is_relevant = is_first_response || others.contains(from);
        if is_relevant && newest.is_older_than(&response.last) {
            let voters = |members: &Members| (members.voters, members.outgoing());
            if CAN_CHANGE && voters(members) != voters(&response.members) {
                // The new voters may have responded before they had the entries of the old ones.
                *answered = NodeSet::EMPTY;
                *others = NodeSet::EMPTY;
                logs.forget_voters();
            }
            *newest = response.last;
            *members = response.members;
        }
    }

    /// Returns the nodes whose responses are missing: voters, the leader, and all others that are
    /// known to have a log.
    pub(crate) fn unanswered(&self) -> NodeSet {
        if !CAN_CHANGE {
            return self.config.peers().difference(self.state.recovering.answered);
        }
        // While no node has an entry, the cluster seems to be new. But its first voters may also
        // have been replaced one after the other, so that only others know its log. And if a quorum
        // of the voters is recovering, it may have changed the members.
        let (members, lost) = (self.recovery_members(), self.state.recovering.others.with(self.config.id));
        let knows_members = self.knows_entry() && !lost.is_quorum_of(members.voters);
        let voters = if knows_members { members.electorate() } else { self.config.nodes() };
        let asked = self.with_leader(voters);
        asked.difference(self.state.recovering.answered).without(self.config.id).union(self.awaited_logs())
    }

    /// Returns the node that the witness voted for last, if the two may have committed entries that
    /// no response has shown. They have not if a response or this node's log has an entry of a
    /// later term.
    fn log_of_witness(&self) -> Option<NodeId> {
        let Recovering { witness_vote, witness_term, newest, .. } = self.state.recovering;
        let newest = newest.term.max(self.state.terms.last_term());
        (witness_term > Term::ZERO && newest <= witness_term).then_some(witness_vote)
    }

    /// Returns whether committed entries may be lost, because too many voters have lost their logs.
    /// The log of a witness is lost with that of the node it counts for.
    pub(super) fn has_lost_quorum(&self) -> bool {
        let (members, lost) = (self.recovery_members(), self.state.recovering.others.with(self.config.id));
        let Some(witness) = self.config.witness() else { return lost.is_quorum_of(members.decisive()) };
        let is_lost = self.log_of_witness().is_some_and(|node| lost.contains(node));
        let lost = if is_lost { lost.with(witness) } else { lost };
        // If the witness is one of the new voters, they may have committed entries that no response
        // shows.
        let is_decisive = members.voters.contains(witness);
        lost.is_quorum_of(members.decisive()) || is_decisive && lost.is_quorum_of(members.voters)
    }
}
