//! Outdated logs: logs that lack a committed voter change.
//!
//! A change needs a majority of the outgoing voters, so a node with an outdated log normally gets
//! no quorum. But a factory-provisioned spare, an old board or a copy of a log can replace a voter
//! that had the change. If such a log lists two voters, a blank board with the other id is all that
//! it needs. No leader corrects it if its node was removed.
//!
//! ```text
//!   the voters were 0, 1     the voters are 0, 2     node 1 starts from an old log
//!
//!   node 1: "voters 0, 1"  <---  blank board with id 0  --->  node 2: "voters 0, 2"
//! ```
//!
//! Only the blank board hears from both nodes, so it must not help to elect node 1.
//!
//! # The rules
//! 1. A recovering board waits for a response that counts from every node with a log that it hears.
//!    Meanwhile it helps no candidate. No response counts while its sender hears another board with
//!    the same id. Without this rule, only an outdated node, which hears no such board, would be
//!    trusted. A board that has no response yet helps nobody, because it has not listened.
//! 2. A board without a seat helps a candidate only if the candidate has the newest log that the
//!    board knows of, or has responded with voters that are not outdated.
//!
//! # Why the cluster stays live
//! The board stops waiting for a node that goes silent. A candidate with an outdated log lacks a
//! committed entry, so it must not win in any case. All other candidates get the board's help as
//! soon as they have responded.
//!
//! The rules only withhold votes, so the proofs hold with them. They cannot protect a board that
//! hears no newer log: to that board, the outdated node looks like the partner in a correct repair.

use crate::base::members::CAN_CHANGE;
use crate::base::node_set::NodeSet;
use crate::base::types::{EntryId, LogIndex, NodeId};
use crate::planted::Planted;
use crate::raft::Raft;
use crate::wire::Recover;

/// What the responses to a recovering node have revealed about the logs of their senders.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default)]
pub(crate) struct PeerLogs {
    /// The nodes whose last response showed a log of this cluster, whether it counted or not.
    holders: NodeSet,
    /// The nodes whose last response that counted showed a log that is not outdated.
    current: NodeSet,
}

impl PeerLogs {
    /// Forgets which logs are not outdated, because a newer one names other voters.
    pub(super) const fn forget_voters(&mut self) {
        self.current = NodeSet::EMPTY;
    }
}

impl Raft<'_> {
    /// Records whether the sender of any response has a log of this cluster.
    pub(super) fn note_responding_log(&mut self, from: NodeId, response: &Recover) {
        if !CAN_CHANGE {
            return;
        }
        let own = self.state.envelope.bootstrap_id;
        let is_of_cluster = (own == 0 || own == response.bootstrap_id) && self.knows_all(&response.members);
        let has_log = is_of_cluster && response.last.index > LogIndex::ZERO;
        self.state.recovering.logs.holders.set(from, has_log);
    }

    /// Records whether a response that counts shows an outdated log.
    pub(super) fn note_voters(&mut self, from: NodeId, response: &Recover) {
        if !CAN_CHANGE {
            return;
        }
        let is_current = self.is_newest(response.last) || response.members.shares_voters_with(self.recovery_members());
        self.state.recovering.logs.current.set(from, is_current);
    }

    /// Returns the nodes that this board waits for by rule 1.
    pub(super) fn awaited_logs(&self) -> NodeSet {
        if !CAN_CHANGE || self.has_fault(Planted::RecoverBesideLog) {
            return NodeSet::EMPTY;
        }
        let heard = self.state.recovering.logs.holders.intersection(self.alive());
        heard.difference(self.state.recovering.answered)
    }

    /// Returns whether this board, which has no seat, may report that to a candidate with this last
    /// entry.
    pub(crate) fn may_help_without_seat(&self, candidate: NodeId, last: EntryId) -> bool {
        let mut is_current = self.is_newest(last) || self.state.recovering.logs.current.contains(candidate);
        if self.has_fault(Planted::HelpOutdatedCandidate) {
            is_current = true;
        }
        let has_asked = !self.state.recovering.answered.is_empty();
        !CAN_CHANGE || is_current && has_asked && self.awaited_logs().is_empty()
    }

    /// Returns whether neither this log nor that of a response is newer than one with this last
    /// entry.
    fn is_newest(&self, last: EntryId) -> bool {
        !last.is_older_than(&self.last_entry()) && !last.is_older_than(&self.state.recovering.newest)
    }
}
