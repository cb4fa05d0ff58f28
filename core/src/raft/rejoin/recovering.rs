//! The state of a node's recovery; see `recover.rs`.

use super::support::PeerSupport;
use crate::base::members::Members;
use crate::base::node_set::NodeSet;
use crate::base::types::{EntryId, Instant, LogIndex, NodeId, Term};

/// The responses that a recovering node has received.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default)]
pub(crate) struct Recovering {
    /// The number of this node's recovery request; 0 if it has sent none since it started.
    pub(crate) nonce: u32,
    /// Whether this request asks for the second time: all nodes have responded to the previous one,
    /// and none has restarted since.
    pub(super) is_second: bool,
    /// Whether the node that `log_heard_at` is about has the same bootstrap id as this one.
    pub(super) has_found_log: bool,
    /// A node that the configuration does not list, and that takes this one for a member.
    pub(super) unlisted: Option<NodeId>,
    /// When a node of this cluster last said that it has a log; 0 if none has for a long time.
    pub(super) log_heard_at: Instant,
    /// The nodes that have responded.
    pub(super) answered: NodeSet,
    /// The other nodes that are recovering.
    pub(crate) others: NodeSet,
    /// What the responses have said about generations. It outlasts a request.
    pub(crate) support: PeerSupport,
    /// The newest last entry in all responses.
    pub(super) newest: EntryId,
    /// The members according to the response with that entry.
    pub(super) members: Members,
    /// Whether the joint configuration before them may still be in force.
    pub(super) may_be_joint: bool,
    /// The newest last entry in the responses of voters among these members.
    pub(super) target: EntryId,
    /// The node that got the last vote of the witness.
    pub(super) witness_vote: NodeId,
    /// The term of that vote; 0 if none is known.
    pub(super) witness_term: Term,
    /// The commit index that a leader confirmed to this node as a learner; 0 if none has.
    pub(super) confirmed: LogIndex,
}

impl Recovering {
    /// Forgets the response of a node, which must be asked again.
    pub(crate) fn forget_response(&mut self, node: NodeId) {
        self.answered.remove(node);
    }

    /// Forgets all responses, and the log that was heard: they came from another cluster.
    pub(super) fn forget_cluster(&mut self) {
        *self = Self { nonce: self.nonce, ..Self::default() };
    }

    /// Records that a node has a log, and whether it has the bootstrap id of this node.
    pub(super) const fn hear_log(&mut self, now: Instant, is_own: bool) {
        self.log_heard_at = now;
        self.has_found_log = is_own;
    }

    /// Records that a node which the configuration does not list seems to have a log.
    pub(super) const fn hear_unlisted(&mut self, now: Instant, node: NodeId) {
        self.log_heard_at = now;
        self.unlisted = Some(node);
    }

    /// Forgets when a log was heard.
    pub(super) const fn forget_log(&mut self) {
        self.log_heard_at = Instant(0);
        self.unlisted = None;
    }

    /// Records the last vote of the witness; `None` if it is blank.
    #[cfg(feature = "witness")]
    pub(crate) fn record_witness_vote(&mut self, vote: Option<NodeId>, term: Term) {
        (self.witness_vote, self.witness_term) = vote.map_or((NodeId::ZERO, Term::ZERO), |vote| (vote, term));
    }
}
