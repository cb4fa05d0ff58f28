//! The status and the events of a node, as `quoring.h` declares them.

use core::ffi::CStr;

use quoring::members::Generations;
use quoring::status::Event;
use quoring::{NodeId, NodeSet, Role};

use crate::code::{Code, text};
use crate::node::Node;

/// `QUORING_NO_NODE`
pub const NO_NODE: u8 = 255;

/// `quoring_status_t`
#[repr(C)]
pub struct RawStatus {
    pub last: u64,
    pub committed: u64,
    pub applied: u64,
    pub snapshot: u64,
    pub term: u32,
    pub voters: u32,
    pub learners: u32,
    pub unanswered: u32,
    pub halt: Code,
    pub worn_pages: u16,
    pub role: u8,
    pub leader: u8,
    pub is_recovering: bool,
    pub is_restoring: bool,
    pub tolerates_failure: bool,
    pub uses_generations: bool,
    pub generation: u8,
    pub reserved: [u8; 15],
    pub lease_drops: u32,
}

impl From<&Node> for RawStatus {
    fn from(node: &Node) -> Self {
        let status = node.status();
        let [voters, _, learners] = status.members.bits();
        let generations = node.generations();
        Self {
            last: status.last.0,
            committed: status.committed.0,
            applied: status.applied.0,
            snapshot: status.snapshot.0,
            term: status.term.0,
            voters,
            learners,
            unanswered: status.unanswered.bits(),
            halt: node.halted().map_or(Code::OK, Code::from),
            worn_pages: node.worn_pages(),
            role: match status.role {
                Role::Follower => 0,
                Role::PreCandidate => 1,
                Role::Candidate => 2,
                Role::Leader => 3,
                Role::Halted => 4,
            },
            leader: status.leader.filter(|_| status.role != Role::Halted).map_or(NO_NODE, NodeId::get),
            is_recovering: status.is_recovering,
            is_restoring: node.is_restoring(),
            tolerates_failure: node.tolerates_failure(),
            uses_generations: generations != Generations::FIRST,
            generation: generations.of(status.id),
            reserved: [0; _],
            lease_drops: node.lease_drops(),
        }
    }
}

/// `quoring_peer_t`
#[repr(C)]
pub struct RawPeer {
    pub silence_us: u64,
    pub matched: u64,
    pub send_failures: u32,
    pub is_recovering: bool,
    pub generation: u8,
    pub reserved: [u8; 10],
}

impl RawPeer {
    /// Returns what the node knows about another one, or `None` if no peer has this id.
    pub fn of(node: &Node, id: NodeId) -> Option<Self> {
        let peer = node.peer_status(id)?;
        Some(Self {
            silence_us: peer.silence.map_or(u64::MAX, |silence| silence.0),
            matched: peer.matched.0,
            send_failures: peer.send_failures,
            is_recovering: peer.is_recovering,
            generation: node.generations().of(id),
            reserved: [0; _],
        })
    }
}

/// `quoring_event_t`
#[repr(C)]
pub struct RawEvent {
    pub number: u64,
    pub nodes: u32,
    pub kind: u8,
    pub node: u8,
    pub reserved: [u8; 2],
}

/// The text of each type of event, in the order of the header.
pub const EVENT_TEXTS: [&CStr; 22] = [
    text!(c"other"),
    text!(c"follower"),
    text!(c"pre-vote"),
    text!(c"election"),
    text!(c"voted"),
    text!(c"leader"),
    text!(c"stepped down"),
    text!(c"truncated"),
    text!(c"saved"),
    text!(c"installed"),
    text!(c"members"),
    text!(c"recovering"),
    text!(c"recovered"),
    text!(c"duplicate id"),
    text!(c"after loss"),
    text!(c"halted"),
    text!(c"new generation"),
    text!(c"replaced"),
    text!(c"clock stood"),
    text!(c"state differs"),
    text!(c"timer without time"),
    text!(c"relies on witness"),
];

impl From<Event> for RawEvent {
    fn from(event: Event) -> Self {
        let none = NodeSet::EMPTY;
        let (kind, number, node, nodes) = match event {
            Event::BecameFollower { term, leader } => (1, term.0.into(), leader, none),
            Event::PreVoteStarted { term } => (2, term.0.into(), None, none),
            Event::ElectionStarted { term } => (3, term.0.into(), None, none),
            Event::VoteGranted { term, candidate } => (4, term.0.into(), Some(candidate), none),
            Event::BecameLeader { term } => (5, term.0.into(), None, none),
            Event::SteppedDown { term, .. } => (6, term.0.into(), None, none),
            Event::LogTruncated { from } => (7, from.0, None, none),
            Event::SnapshotSaved { last } => (8, last.0, None, none),
            Event::SnapshotInstalled { last } => (9, last.0, None, none),
            Event::MembersChanged { members } => (10, 0, None, members.voters),
            Event::Recovering { unanswered, .. } => (11, 0, None, unanswered),
            Event::Recovered => (12, 0, None, none),
            Event::DuplicateId { node } => (13, 0, Some(node), none),
            Event::ContinuesAfterLoss => (14, 0, None, none),
            Event::Halted => (15, 0, None, none),
            Event::NewGeneration { node, generation } => (16, generation.into(), Some(node), none),
            Event::Replaced => (17, 0, None, none),
            Event::ClockStood => (18, 0, None, none),
            #[cfg(feature = "digests")]
            Event::StateDiffers { node, index, .. } => (19, index.0, Some(node), none),
            #[cfg(feature = "time")]
            Event::TimerWithoutTime => (20, 0, None, none),
            #[cfg(feature = "witness")]
            Event::ReliesOnWitness { term } => (21, term.0.into(), None, none),
            _ => (0, 0, None, none),
        };
        Self { number, nodes: nodes.bits(), kind, node: node.map_or(NO_NODE, NodeId::get), reserved: [0; _] }
    }
}
