//! What a node waits for, and what an operator can do about it.

#![allow(deprecated)] // The deprecated variants still have texts.

use core::fmt;

use super::cause::{Cause, Trouble};
use crate::base::node_set::NodeSet;
use crate::base::types::NodeId;

/// What a node waits for. Each wait is normal for a few election timeouts. If it lasts longer, an
/// operator must act: the text of `Display` describes how.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
#[non_exhaustive]
pub enum Wait {
    /// The log of this node is empty, and no node that it hears has one. A new cluster starts when
    /// all its nodes have responded.
    NewCluster {
        /// The nodes that have not responded.
        unanswered: NodeSet,
    },
    /// The node is recovering, and needs a response from all other voters.
    Responses {
        /// The nodes that have not responded.
        unanswered: NodeSet,
    },
    /// The node is recovering, and needs the log from a leader or still writes it.
    Log,
    /// A majority has lost its logs. The cluster does not continue by itself.
    ///
    /// A node that has kept its log returns this while it hears the recovering nodes, and never
    /// because it is cut off. Let firmware rescue that log only if the node has no leader and
    /// `recovering` names all other nodes: any other node may have a newer log.
    LostLogs {
        /// The nodes without a log, or with only a part of one.
        recovering: NodeSet,
    },
    /// The node is not a member of the cluster: it was removed, or was not added yet.
    Membership,
    /// No leader is known.
    Leader {
        /// The voters that this node does not hear.
        silent: NodeSet,
    },
    /// The log is full. The application must apply its entries and save a snapshot.
    Snapshot,
    /// The leader cannot complete a membership change.
    NewVoters {
        /// The new voters that do not respond.
        silent: NodeSet,
    },
    /// The cluster works without some of its members.
    Members {
        /// The members that do not respond to the leader.
        silent: NodeSet,
    },
    /// The leader sends the log or a snapshot to members that lack committed entries.
    Followers {
        /// These members.
        behind: NodeSet,
    },
    /// The witness cannot yet substitute for every node: it is blank, or the leader relies on its
    /// vote.
    Witness {
        /// The witness.
        witness: NodeId,
    },
    /// The node has stopped.
    Restart,
    /// The node is blank, and hears a cluster with a node that its configuration does not list. It
    /// starts no second cluster.
    Configuration {
        /// One of the missing nodes.
        unlisted: NodeId,
    },
    /// The last snapshot was too large for the store, so the log is filling up. Commands can
    /// still make the state smaller. The wait ends with the next snapshot that fits.
    SmallerState,
    /// The medium failed to store the last snapshot. The wait ends with the next successful one.
    SnapshotRetry,
    /// The application has had an entry to apply for three election timeouts, or for its own
    /// timeout if that is shorter.
    Application,
    /// These nodes cannot drive the output: their control loops have not reported that they are
    /// healthy, or their applications hang or are behind.
    Fitness {
        /// The nodes. A follower knows only of itself.
        unfit: NodeSet,
    },
    /// All nodes have responded that their logs are empty. A new cluster starts when an operator
    /// confirms that with `commission`.
    Commission {
        /// The node that must receive the call.
        node: NodeId,
    },
    /// The missing nodes are on the link, but their log belongs to another cluster. One of the
    /// boards has run elsewhere, as a used spare has, and must be erased.
    OtherCluster {
        /// The nodes whose messages it has refused.
        nodes: NodeSet,
    },
    /// The missing nodes are on the link, but have another cluster id or other voters.
    OtherSettings {
        /// The nodes whose messages it has refused.
        nodes: NodeSet,
    },
}

impl From<Wait> for Trouble {
    fn from(wait: Wait) -> Self {
        let (none, only) = (NodeSet::EMPTY, |node| NodeSet::EMPTY.with(node));
        let (cause, nodes) = match wait {
            Wait::NewCluster { unanswered } if unanswered.is_empty() => (Cause::NEW_CLUSTER, none),
            Wait::NewCluster { unanswered } => (Cause::EMPTY_LOG, unanswered),
            Wait::Responses { unanswered } => (Cause::MISSING_RESPONSES, unanswered),
            Wait::Log => (Cause::RECOVERING, none),
            Wait::LostLogs { recovering } => (Cause::LOST_LOGS, recovering),
            Wait::Membership => (Cause::NOT_MEMBER, none),
            Wait::Leader { silent } if silent.is_empty() => (Cause::LEADER_UNHEARD, none),
            Wait::Leader { silent } => (Cause::NO_LEADER, silent),
            Wait::Snapshot => (Cause::FULL_LOG, none),
            Wait::NewVoters { silent } => (Cause::MISSING_NEW_VOTERS, silent),
            Wait::Members { silent } => (Cause::MISSING_MEMBERS, silent),
            Wait::Followers { behind } => (Cause::CATCHING_UP, behind),
            Wait::Witness { witness } => (Cause::WITNESS, only(witness)),
            Wait::Restart => (Cause::STOPPED, none),
            Wait::Configuration { unlisted } => (Cause::UNLISTED_NODE, only(unlisted)),
            Wait::SmallerState => (Cause::LARGE_STATE, none),
            Wait::SnapshotRetry => (Cause::SNAPSHOT_FAILED, none),
            Wait::Application => (Cause::SLOW_APPLICATION, none),
            Wait::Fitness { unfit } => (Cause::UNFIT, unfit),
            Wait::Commission { node } => (Cause::COMMISSION, only(node)),
            Wait::OtherCluster { nodes } => (Cause::OTHER_LOG, nodes),
            Wait::OtherSettings { nodes } => (Cause::OTHER_SETTINGS, nodes),
        };
        Self { nodes, cause }
    }
}

/// Writes the wait as the end of a sentence whose subject is the node, including the remedy.
impl fmt::Display for Wait {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        Trouble::from(*self).write(f)
    }
}
