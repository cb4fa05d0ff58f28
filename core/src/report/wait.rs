//! What a node waits for, and what an operator can do about it.

use core::fmt;

use crate::base::node_set::NodeSet;
use crate::base::types::NodeId;

/// What a node waits for. Each wait is normal for a few election timeouts. If it lasts longer, an
/// operator must act: the text of `Display` says how.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
#[non_exhaustive]
pub enum Wait {
    /// The log of this node is empty, and no node that it hears has one. A new cluster begins when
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
    LostLogs {
        /// The nodes without a log.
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
    /// The leader cannot complete a change of the members.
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
    /// These members are blank, and their firmware is too old to replace a board in this cluster.
    NewerFirmware {
        /// The members.
        nodes: NodeSet,
    },
    /// The witness cannot yet stand in for every node: it is blank, or the leader relies on its
    /// vote.
    Witness {
        /// The witness.
        witness: NodeId,
    },
    /// The node has stopped.
    Restart,
    /// The node is blank, and hears a cluster with a node that its configuration does not list. It
    /// begins no second cluster.
    Configuration {
        /// One of the missing nodes.
        unlisted: NodeId,
    },
    /// The last snapshot was larger than the store takes, so the log is filling up. Commands can
    /// still make the state smaller. It ends with the next snapshot that fits.
    SmallerState,
    /// The medium has not taken the last snapshot. It ends with the next one that it takes.
    SnapshotRetry,
    /// The application has had an entry to apply for three election timeouts, or for its own
    /// timeout if that is shorter.
    Application,
    /// These nodes cannot drive the output: their control loops have not said that they are fit, or
    /// their applications hang.
    Fitness {
        /// The nodes. A follower knows only of itself.
        unfit: NodeSet,
    },
    /// All nodes have responded that their logs are empty. A new cluster begins when a person
    /// confirms that with `commission`. Only a node that has called `require_commission` waits so.
    Commission {
        /// The node that takes the call.
        node: NodeId,
    },
    /// This node has lost its link or the output three times, with less than 60 election timeouts
    /// in between. It leaves the output to other nodes if it can. The wait ends when as much time
    /// has passed without such a lapse.
    Lapses,
}

/// Writes the wait as the end of a sentence whose subject is the node, with the way out.
impl fmt::Display for Wait {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        const CHECK: &str = "check power, link, address and key";
        const REPLACE: &str = "replace a node only if it is dead";
        match *self {
            Self::NewCluster { unanswered } if unanswered.is_empty() => f.write_str("begins a new cluster"),
            Self::NewCluster { unanswered } => write!(
                f,
                "has an empty log and waits for {}, to recover or to begin a new cluster: {CHECK}",
                Nodes(unanswered)
            ),
            Self::Responses { unanswered } => {
                write!(f, "is recovering and waits for a response from {}: {CHECK}; {REPLACE}", Nodes(unanswered))
            }
            Self::Log => f.write_str("is recovering and waits for the log from a leader: leave all nodes running"),
            Self::LostLogs { recovering } => write!(
                f,
                "cannot recover the cluster, because {} have lost their logs: bring one of these logs back, or run \
                 `quoring recover` on a node that still has its log; if none has, restart all nodes",
                Nodes(recovering)
            ),
            Self::Membership => f.write_str(
                "is not a member (removed, or not added yet): change the members to add it, or switch it off",
            ),
            Self::Leader { silent } if silent.is_empty() => f.write_str(
                "waits for a leader and hears all voters: check their status, and keep this log; only if they have a \
                 leader, this node was removed",
            ),
            Self::Leader { silent } => write!(f, "waits for a leader and does not hear {}: {CHECK}", Nodes(silent)),
            Self::Snapshot => f.write_str(
                "has a full log and waits for a snapshot: check that the application runs and saves its state, and \
                 that the store has space for it",
            ),
            Self::NewVoters { silent } => write!(
                f,
                "cannot change the members without {}: {CHECK}, or set the previous members to cancel the change",
                Nodes(silent)
            ),
            Self::Members { silent } => {
                write!(f, "works without {}: {CHECK}; {REPLACE}", Nodes(silent))
            }
            Self::Followers { behind } => {
                write!(f, "waits for {} to catch up: stop no other node until then", Nodes(behind))
            }
            Self::NewerFirmware { nodes } => {
                write!(f, "cannot take in {}: install firmware with Quoring 0.1.2 or later there", Nodes(nodes))
            }
            Self::Witness { witness } => write!(
                f,
                "waits until the witness, node {witness}, can stand in for every node: stop no node until then"
            ),
            Self::Configuration { unlisted } => write!(
                f,
                "hears node {unlisted}, which its configuration does not list: install firmware that lists all nodes \
                 of the cluster"
            ),
            Self::SmallerState => f.write_str(
                "had no space for its last snapshot: make the state smaller before the log is full, or give \
                 snapshots more pages",
            ),
            Self::SnapshotRetry => {
                f.write_str("could not write its last snapshot: replace the medium if it has worn pages")
            }
            Self::Application => f.write_str("waits for its application to apply an entry: restart it if it hangs"),
            Self::Fitness { unfit } => write!(f, "waits for {} to become fit: check the control loop", Nodes(unfit)),
            Self::Commission { node } => {
                write!(f, "finds all logs empty: commission node {node} only if the cluster is to begin anew")
            }
            Self::Lapses => {
                f.write_str("keeps losing its link or the output: check transceiver, cable, control loop and timeouts")
            }
            Self::Restart => f.write_str("has stopped: remove the cause, and start it again"),
        }
    }
}

/// Nodes in a sentence, as in `node 3` and `nodes 1, 2`.
struct Nodes(NodeSet);

impl fmt::Display for Nodes {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "node{} {}", if self.0.len() > 1 { "s" } else { "" }, self.0)
    }
}
