//! The reasons why a request is refused, and why the outcome of an accepted request is unknown.

use core::fmt;

use crate::base::node_set::NodeSet;
use crate::base::types::{NodeId, Rejection};

/// Why a node refuses a request. Nothing of the request was stored.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
#[non_exhaustive]
#[repr(u32)] // With a one-byte tag, a microcontroller would copy the error byte by byte.
pub enum Refused {
    /// Another node leads. Send the request to that node.
    NotLeader {
        /// The leader.
        leader: NodeId,
    },
    /// No leader is known. Try again after the election.
    NoLeader,
    /// The leader does not respond. Try again.
    NoResponse,
    /// The command or the batch is too large for a message or for the log.
    TooLarge {
        /// The maximum size of one command in bytes.
        limit: usize,
    },
    /// The application rejected the command ([`Config::admit`](crate::Config::admit)).
    Rejected(Rejection),
    /// A cluster node is built or configured without this feature.
    Unsupported,
    /// The node cannot accept the request yet: the log or a buffer is full, leadership is being
    /// transferred, or a new leader waits for responses of its peers. Try again later.
    Busy,
    /// Too many requests are waiting for their responses. Try again when one has completed.
    TooManyPending,
    /// The node has a stream already. Drop it first.
    InUse,
    /// The node is recovering. Send the request to another node.
    Recovering,
    /// The node does not lead in the requested term any more.
    TermEnded,
    /// The node has stopped.
    Halted,
    /// The last change of members in the node's log has removed it. Send the request to a member.
    ///
    /// A node that was not added yet refuses with [`NoLeader`](Self::NoLeader) or
    /// [`Recovering`](Self::Recovering) instead, so that its clients wait for it.
    NotMember,
    /// The command has not reached the log before its deadline. Send it again if it is still valid.
    Expired,
    /// The client canceled the command before it left the node.
    Canceled,
}

impl fmt::Display for Refused {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::NotLeader { leader } => return write!(f, "this node does not lead; ask node {leader}"),
            Self::TooLarge { limit: 0 } => "no command fits; build the node with a larger `RING`, `FRAME` or `FORWARD`",
            Self::TooLarge { limit } => return write!(f, "the command is too large; at most {limit} bytes fit"),
            Self::Rejected(Rejection(code)) => {
                return write!(f, "the application rejects the command with code {code}");
            }
            Self::NoLeader => "no leader is known; try again after the election",
            Self::NoResponse => "the leader does not respond; try again",
            Self::Unsupported => "a node of the cluster has a version or a configuration without this feature",
            Self::Busy => "the node is busy, for example because its log is full; try again",
            Self::TooManyPending => "too many requests are waiting; try again",
            Self::InUse => "this node has a stream already; drop it first",
            Self::Recovering => {
                "this node is new or recovers its log, and waits for the others; try again, or ask another node"
            }
            Self::TermEnded => "another term has begun; decide again with the current state",
            Self::Halted => "the node has stopped",
            Self::NotMember => "this node is not a member of the cluster, because it was removed; ask a member",
            Self::Expired => "the command has expired without effect; decide again",
            Self::Canceled => "the command was canceled",
        })
    }
}

impl core::error::Error for Refused {}

/// Why leadership was not transferred.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
#[non_exhaustive]
pub enum TransferError {
    /// This node does not lead, or has stopped.
    Refused(Refused),
    /// The peer does not exist, is unhealthy, or has not responded within an election timeout. Or
    /// it lags, so that the output would be off for a while.
    NoSuccessor,
    /// The successor did not take over within an election timeout. This node still leads and
    /// accepts commands again. It refuses another transfer for one more election timeout. With the
    /// output lease, this is also the result if this node has stepped down and no other node leads.
    TimedOut,
}

impl fmt::Display for TransferError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Refused(refused) => refused.fmt(f),
            Self::NoSuccessor => f.write_str("there is no such peer, or it is unfit, lags or has not responded lately"),
            Self::TimedOut => f.write_str("the successor did not take over in time; keep this node running"),
        }
    }
}

impl core::error::Error for TransferError {}

/// Why the cluster members were not changed.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
#[non_exhaustive]
pub enum MembersError {
    /// This node does not lead, or cannot accept the request yet. After a leadership change, the
    /// change may be complete or not. Ask the new leader for the same members.
    Refused(Refused),
    /// The configuration of the leader does not list these nodes. Add them to it on all nodes.
    UnknownNodes(NodeSet),
    /// The new members contain no voters, or outgoing ones, or a witness with only one other voter.
    NoVoters,
    /// A majority of the new voters does not respond, so nothing could be committed.
    NoQuorum,
    /// Voters are being exchanged for others. Try again when that is complete.
    InProgress,
    /// Another request replaced this one before voters were exchanged.
    Replaced,
}

impl fmt::Display for MembersError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Refused(refused) => return refused.fmt(f),
            Self::UnknownNodes(nodes) => {
                return write!(f, "the configuration does not list {nodes}; add them on all nodes");
            }
            Self::NoVoters => "the new members need voters, two of them besides a witness, and no outgoing ones",
            Self::NoQuorum => "a majority of the new voters does not respond",
            Self::InProgress => "another change of the voters is in progress; try again",
            Self::Replaced => "another request has replaced this one",
        })
    }
}

impl core::error::Error for MembersError {}

/// Why the outcome of an accepted proposal is unknown, or why it was not applied.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
#[repr(u8)]
pub enum Lost {
    /// Leadership changed, or the leader does not respond. The command may or may not be committed.
    LeadershipLost,
    /// The node has stopped. The command may or may not be committed.
    Halted,
    /// The session has expired; open a new one. This attempt was not applied. An earlier attempt
    /// may have been.
    SessionExpired,
    /// The stream closed before the command was stored. The command will not be applied.
    NotStored,
    /// A snapshot or a later request of the session arrived before the response. The command may or
    /// may not have been applied.
    Superseded,
}

impl fmt::Display for Lost {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::LeadershipLost => {
                "leadership was lost before the command was applied; it may or may not be committed"
            }
            Self::Halted => "the node has stopped; the command may or may not be committed",
            Self::SessionExpired => "the session has expired; open another one",
            Self::NotStored => "the stream ended before the command was stored; send it again",
            Self::Superseded => {
                "a snapshot or a later command of the session came before the response; the command may or may not have been applied"
            }
        })
    }
}

impl core::error::Error for Lost {}

/// Why a node refuses a commission. It does not remember the call.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
#[non_exhaustive]
pub enum CommissionError {
    /// The node does not wait for a commission: the cluster has started, a node has not responded
    /// yet, or none is required. `waits_for` returns what it waits for.
    NotWaiting,
    /// The cluster waits for a commission, but another node must receive the call.
    OtherNode {
        /// The node to call.
        node: NodeId,
    },
}

impl fmt::Display for CommissionError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::NotWaiting => f.write_str("this node does not wait for a commission"),
            Self::OtherNode { node } => write!(f, "another node begins the cluster; commission node {node}"),
        }
    }
}

impl core::error::Error for CommissionError {}
