//! What a node reports about itself: events for its diagnostic log, its status, and counters of
//! refused messages.

#![allow(deprecated)] // The deprecated variants still have texts.

use core::fmt;

use quoring_ring::Position;

use crate::base::members::Members;
use crate::base::node_set::NodeSet;
use crate::base::types::{Duration, LogIndex, NodeId, Term};
use crate::wire::FrameError;

/// The role of a node in its term (Raft paper, figure 4).
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
#[cfg_attr(feature = "recording", derive(serde::Serialize, serde::Deserialize))]
pub enum Role {
    /// Follows a leader, or waits for one.
    #[default]
    Follower,
    /// Asks for pre-votes (Raft thesis, section 9.6).
    PreCandidate,
    /// Asks for votes.
    Candidate,
    /// Leads the cluster.
    Leader,
    /// Has stopped permanently, for example because its store failed.
    Halted,
}

/// An event worth logging.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
#[non_exhaustive]
pub enum Event {
    /// The node became a follower, or learned who leads its term.
    BecameFollower {
        /// The term.
        term: Term,
        /// The leader of the term, if it is known.
        leader: Option<NodeId>,
    },
    /// The node asks for pre-votes.
    PreVoteStarted {
        /// The term in which it would be a candidate.
        term: Term,
    },
    /// The node became a candidate and asks for votes.
    ElectionStarted {
        /// The term.
        term: Term,
    },
    /// The node granted its vote.
    VoteGranted {
        /// The term.
        term: Term,
        /// The candidate.
        candidate: NodeId,
    },
    /// The node won the election.
    BecameLeader {
        /// The term.
        term: Term,
    },
    /// The leader stepped down without having heard of a later term.
    SteppedDown {
        /// The term that it led.
        term: Term,
        /// The reason.
        reason: StepDownReason,
    },
    /// The node replaces entries that conflict with the leader's log.
    LogTruncated {
        /// The first entry that is replaced.
        from: LogIndex,
    },
    /// A snapshot of this node's application became durable.
    SnapshotSaved {
        /// The last entry that it covers.
        last: LogIndex,
    },
    /// A snapshot from the leader replaced the log.
    SnapshotInstalled {
        /// The last entry that it covers.
        last: LogIndex,
    },
    /// The log contains a new configuration. It is in force, but not committed yet.
    MembersChanged {
        /// The members.
        members: Members,
    },
    /// The cluster continues the log of one that had lost a majority of its voters. Commands that
    /// were committed before may be missing.
    ContinuesAfterLoss,
    /// The leader commits with the witness's vote, because other nodes are silent. The newest
    /// entries may exist on this node only.
    #[cfg(feature = "witness")]
    ReliesOnWitness {
        /// The term that it leads.
        term: Term,
    },
    /// The node recovers: it may have lost entries that it acknowledged, or its vote (Viewstamped
    /// Replication Revisited, section 4.3). Its votes and acknowledgments do not count until it has
    /// recovered.
    Recovering {
        /// The nodes that have not responded yet.
        unanswered: NodeSet,
        /// The other nodes that are recovering. If they and this node are a majority, committed
        /// entries may be lost, and recovery does not finish.
        recovering: NodeSet,
    },
    /// The node has recovered and votes again, also after a power loss.
    Recovered,
    /// This leader has appended an entry that gives a node id to a new board.
    NewGeneration {
        /// The id.
        node: NodeId,
        /// Its generation from now on.
        generation: u8,
    },
    /// Another board has taken the id of this one. This one recovers like a new board if the other
    /// one is gone.
    Replaced,
    /// Two running nodes have the same id. The one that started later is told to stop.
    DuplicateId {
        /// The id.
        node: NodeId,
    },
    /// A node's application state differs from that of other nodes, although it has applied the
    /// same entries. Its code is not deterministic, or its memory was corrupted.
    #[cfg(feature = "digests")]
    StateDiffers {
        /// The node.
        node: NodeId,
        /// The last entry that both have applied.
        index: LogIndex,
        /// The nodes with the same state: most of them, or this node if no majority agrees.
        same: NodeSet,
    },
    /// The node stopped. It sends no more messages.
    Halted,
    /// The application has set a timer, but the cluster time is not running. It starts when
    /// [`Config::time_stamps`](crate::Config::time_stamps) is set and all members are running.
    #[cfg(feature = "time")]
    TimerWithoutTime,
    /// The ring or the message size is so small that no command of a session or a stream fits.
    /// Enlarge them, or build the node without sessions.
    NoSpaceForSessions,
    /// The node's clock stalled during an erase. A leader then has no lease until a majority
    /// confirms it again. Read a hardware counter, not a tick that an interrupt counts.
    ClockStood,
}

/// Why a leader stepped down without having heard of a later term.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
#[non_exhaustive]
pub enum StepDownReason {
    /// No quorum has responded for an election timeout, or too late to restore a lost lease. Or a
    /// leader that has lost the output, or is being removed, has failed to reach a successor.
    NoQuorum,
    /// The leader's store has written nothing for an election timeout and at least 2 s, and a peer
    /// has more durable entries. Beside a witness and without leases, one timeout can suffice.
    StoreStalled,
    /// The no-op entry of the new term did not fit into the log.
    LogFull,
    /// A quorum responds, but nothing was committed for eight election timeouts and at least 2 s.
    NoCommit,
}

/// Writes the event as the end of a sentence whose subject is the node, as in `leads term 3`.
impl fmt::Display for Event {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::BecameFollower { term, leader: Some(leader) } => write!(f, "follows node {leader} in term {term}"),
            Self::BecameFollower { term, leader: None } => write!(f, "becomes a follower in term {term}"),
            Self::PreVoteStarted { term } => write!(f, "asks for pre-votes for term {term}"),
            Self::ElectionStarted { term } => write!(f, "becomes a candidate in term {term}"),
            Self::VoteGranted { term, candidate } => write!(f, "votes for node {candidate} in term {term}"),
            Self::BecameLeader { term } => write!(f, "leads term {term}"),
            Self::SteppedDown { term, reason } => write!(f, "steps down in term {term}: {reason}"),
            Self::LogTruncated { from } => write!(f, "truncates its log from {from}"),
            Self::SnapshotSaved { last } => write!(f, "saves a snapshot up to {last}"),
            Self::SnapshotInstalled { last } => write!(f, "installs the snapshot up to {last}"),
            Self::MembersChanged { members } => write!(f, "has new members: {members}"),
            Self::ContinuesAfterLoss => {
                f.write_str("continues a cluster that had lost its majority; committed commands may be missing")
            }
            #[cfg(feature = "witness")]
            Self::ReliesOnWitness { term } => write!(f, "commits with the vote of the witness in term {term}"),
            Self::Recovering { unanswered, recovering } => {
                if unanswered.is_empty() {
                    f.write_str("is recovering, has responses from all nodes")?;
                } else {
                    write!(f, "is recovering, waits for responses from {unanswered}")?;
                }
                if recovering.is_empty() { Ok(()) } else { write!(f, "; recovering too: {recovering}") }
            }
            Self::Recovered => f.write_str("has recovered"),
            Self::NewGeneration { node, generation } => write!(f, "begins generation {generation} of node {node}"),
            Self::ClockStood => f.write_str("has a clock that stands still during an erase: read a hardware counter"),
            Self::Replaced => f.write_str("was replaced by another board, and no longer counts"),
            Self::DuplicateId { node } => {
                write!(f, "has found two nodes with id {node}: stop the one that started later")
            }
            #[cfg(feature = "digests")]
            Self::StateDiffers { node, index, same } => {
                write!(f, "finds that the state of node {node} after entry {index} differs from that of {same}")
            }
            Self::Halted => f.write_str("halts"),
            Self::NoSpaceForSessions => {
                f.write_str("cannot fit a session command: use a larger `RING` and `FRAME`, or set `SESSIONS` to 0")
            }
            #[cfg(feature = "time")]
            Self::TimerWithoutTime => {
                f.write_str("has a timer, but the time does not run: set Config::time_stamps, and start all members")
            }
        }
    }
}

impl fmt::Display for StepDownReason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::NoQuorum => "no quorum responds",
            Self::StoreStalled => "its store has stopped writing",
            Self::LogFull => "its log is full",
            Self::NoCommit => "nothing is committed",
        })
    }
}

/// The state of a node at one moment.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
pub struct Status {
    /// The node's id.
    pub id: NodeId,
    /// Its role.
    pub role: Role,
    /// Its term.
    pub term: Term,
    /// The leader of the term, if it is known.
    pub leader: Option<NodeId>,
    /// The cluster members according to the log.
    pub members: Members,
    /// The last entry of the log.
    pub last: LogIndex,
    /// The last entry that is known to be committed.
    pub committed: LogIndex,
    /// The last entry that the application has applied.
    pub applied: LogIndex,
    /// The last entry that is durable on this node.
    pub durable: LogIndex,
    /// The last entry that the newest durable snapshot covers; 0 without a snapshot.
    pub snapshot: LogIndex,
    /// The last entry that was removed from the log. The log starts after it.
    pub start: LogIndex,
    /// The end of the records in the ring.
    pub accepted: Position,
    /// The end of the durable records in the ring.
    pub flushed: Position,
    /// Whether the node is recovering. This ends with [`Event::Recovered`].
    pub is_recovering: bool,
    /// The nodes whose responses are missing before this node has recovered or a new cluster can
    /// start.
    pub unanswered: NodeSet,
    /// The other nodes that are recovering. If they and this node are a majority, committed entries
    /// may be lost, and recovery does not finish.
    pub recovering: NodeSet,
}

/// What a node knows about a peer.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
pub struct PeerStatus {
    /// The peer's id.
    pub id: NodeId,
    /// The time since the last valid message from the peer; `None` if none came since this node
    /// started. A follower normally hears only its leader.
    pub silence: Option<Duration>,
    /// The last entry that is known to be durable on the peer. Only a leader knows it; otherwise 0.
    pub matched: LogIndex,
    /// Whether the peer is recovering. Only a leader knows it.
    pub is_recovering: bool,
    /// The number of messages to the peer that the transport failed to send. Wraps on overflow.
    pub send_failures: u32,
}

/// Counters of refused and ignored messages, by reason. They wrap on overflow.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
pub struct Refusals {
    /// Messages that were damaged, truncated, or not of this protocol.
    pub damaged: u32,
    /// Messages of another protocol version.
    pub version: u32,
    /// Messages of another cluster, or of an earlier cluster with the same id. A blank node counts
    /// only recovery messages: it cannot tell of which cluster the others are.
    pub cluster: u32,
    /// Messages for another node or from this node itself. This is normal on links that send each
    /// message to all nodes. On others, addresses may be swapped.
    pub receiver: u32,
    /// Messages from nodes that are not members of the cluster.
    pub sender: u32,
    /// Messages of an earlier term.
    pub stale_term: u32,
    /// Responses that came too late to be used, and appends of an earlier pipeline.
    pub stale_response: u32,
    /// Messages that no correct node sends, such as an acknowledgment of entries that the leader
    /// does not have.
    pub invalid: u32,
    /// Appends with a damaged record.
    pub record: u32,
    /// Vote requests that were refused because a leader is alive (Raft thesis, section 4.2.3).
    pub disruptive: u32,
    /// Snapshot chunks that were out of order, or of a snapshot that the store cannot keep.
    pub chunk: u32,
    /// Appends that did not fit into the log, in whole or in part.
    pub ring_full: u32,
    /// Proposals that were refused because the log was full.
    pub busy: u32,
    /// Elections that this node did not start: it was recovering, had no space in its log, or was
    /// in the last possible term.
    pub election: u32,
    /// Events that were dropped because [`Raft::poll_event`](crate::Raft::poll_event) was not
    /// called in time.
    pub lost_events: u32,
    /// Recovery messages from nodes with other voters, or of another cluster with the same id.
    pub voters: u32,
}

impl Refusals {
    /// Counts a message that could not be decoded.
    #[cfg_attr(target_pointer_width = "32", inline(never))]
    pub(crate) fn refuse(&mut self, error: &FrameError) {
        count(match error {
            FrameError::Version(_) => &mut self.version,
            FrameError::Cluster(_) => &mut self.cluster,
            FrameError::Address => &mut self.receiver,
            FrameError::Length | FrameError::Checksum | FrameError::Malformed => &mut self.damaged,
        });
    }

    /// Returns the name and the value of each counter, in the order of the fields. Printing them
    /// takes a tenth of the code that `Debug` takes.
    pub fn iter(&self) -> impl Iterator<Item = (&'static str, u32)> {
        [
            ("damaged", self.damaged),
            ("version", self.version),
            ("cluster", self.cluster),
            ("receiver", self.receiver),
            ("sender", self.sender),
            ("stale_term", self.stale_term),
            ("stale_response", self.stale_response),
            ("invalid", self.invalid),
            ("record", self.record),
            ("disruptive", self.disruptive),
            ("chunk", self.chunk),
            ("ring_full", self.ring_full),
            ("busy", self.busy),
            ("election", self.election),
            ("lost_events", self.lost_events),
            ("voters", self.voters),
        ]
        .into_iter()
    }
}

/// Increments a counter.
pub(crate) fn count(counter: &mut u32) {
    *counter = counter.wrapping_add(1);
}

#[cfg(test)]
mod tests {
    use std::format;
    use std::string::String;

    use super::*;

    #[test]
    fn every_counter_is_listed_by_its_name() {
        let refusals = Refusals {
            damaged: 1,
            version: 2,
            cluster: 3,
            receiver: 4,
            sender: 5,
            stale_term: 6,
            stale_response: 7,
            invalid: 8,
            record: 9,
            disruptive: 10,
            chunk: 11,
            ring_full: 12,
            busy: 13,
            election: 14,
            lost_events: 15,
            voters: 16,
        };
        let listed: String = refusals.iter().map(|(reason, count)| format!("{reason}: {count}, ")).collect();
        assert_eq!(format!("{refusals:?}"), format!("Refusals {{ {} }}", listed.trim_end_matches(", ")));
    }
}
