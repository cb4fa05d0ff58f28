//! A passive decoder of a cluster's CAN frames, for `quoring watch`.
//!
//! A healthy cluster may never send a message in full, so a frame is classified by its head alone.
//! A whole message adds details, but only if its check passes.

use quoring_core::wire::{Envelope, Message};
use quoring_core::{ClusterId, NodeId, NodeSet, Term};
use quoring_ring::{Checksum, DEFAULT_CRC32C};

use super::Id;
use super::codec::format::{Content, Greeting, MessageHead, Single};
use super::codec::history::{Checksums, Group, History, ShortForm};
use super::codec::layout::{self, CommonPart};
use super::codec::segments::Reassembly;
use super::codec::tags::{Unsealed, is_sealed_hello};
use super::link::config::{self, NODES, Priority};

/// The longest message that is put together. Longer ones remain [`Gist::Segment`].
const LONGEST_MESSAGE: usize = 4096;

/// The number of values of a sender's count of segments, which is in the high bits of a byte.
const COUNTS: u8 = 32;

/// No node sends one count out of sequence this often. A loss causes it once, and a duplicate
/// twice.
const EQUAL_STRAYS: u8 = 4;

/// No node sends so many segments in a row out of sequence, even if the listener loses many.
const STRAYS_IN_A_ROW: u8 = 12;

/// The decoder for the 32 identifiers of one cluster. It never sends.
#[allow(missing_debug_implementations)]
pub struct CanListener {
    senders: [SenderState; NODES as usize],
}

/// The information decoded from a frame.
#[derive(Clone, Copy, Debug)]
pub struct Heard {
    /// The node that has the frame's identifier.
    pub sender: NodeId,
    /// The nodes that shall react to it.
    pub receivers: NodeSet,
    /// What it is for.
    pub gist: Gist,
    /// The content of the message, if it is known.
    pub details: Option<MessageDetails>,
    /// The check or the tag with which a message ends.
    pub check: Option<u32>,
}

/// The purpose of a frame, or of the message that it completes.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[allow(missing_docs)] // The variants describe their fields.
pub enum Gist {
    /// No node sends such a frame.
    Foreign,
    /// A segment that completes no message.
    Segment,
    /// The hello after a start or after bus-off.
    Join { uses_tags: bool },
    /// Any other hello. It asks its receivers for theirs, and names whose messages were lost.
    Hello { uses_tags: bool, forgotten: NodeSet },
    /// A message of a leader, with the low bits of its round and of its commit index.
    Request { round: Option<u8>, commit: Option<u8> },
    /// The response to one, with the low bits of the round and of the last durable entry.
    Response { round: Option<u8>, matched: Option<u8> },
    /// One of these two that cannot be rebuilt, and whether it belongs to a round.
    RequestOrResponse { is_round: bool },
    /// A request for a vote, or the response.
    Election,
    /// A leader asks its successor to take over, or that one asks for votes.
    Handover,
    /// A node without a log asks what the cluster has.
    Recovery,
    /// The response of a witness to a check, and whether its last vote is for the receiver.
    Witness { has_voted: bool },
    /// The sender has noticed two nodes with the receiver's id.
    DuplicateId,
    /// A hello of an authenticated link, with the id of the sender's key.
    Handshake { key: u32 },
    /// Any other message, also an encrypted one.
    Other,
}

/// The fields of a whole message that tell nodes and clusters apart.
#[derive(Clone, Copy, Debug)]
pub struct MessageDetails {
    /// The sender's term.
    pub term: Term,
    /// The bits of the instance number that are drawn at a start.
    pub instance: u8,
    /// The id of the cluster, XOR its bootstrap id unless `is_before_bootstrap`.
    pub cluster: u32,
    /// Whether nodes without a log can read this kind of message.
    pub is_before_bootstrap: bool,
    /// Whether it is a chunk of a snapshot.
    pub is_chunk: bool,
    /// Whether it has a seal.
    pub is_sealed: bool,
    /// In a round or its response, the microseconds of the lease, or 0 for none.
    pub promise: Option<u32>,
}

/// What is known of the frames with the identifiers of one node.
struct SenderState {
    reassembly: Reassembly,
    incoming: [u8; LONGEST_MESSAGE],
    /// Its last messages to each node, as far as they were heard whole.
    sent: [History; NODES as usize],
    counts: SegmentCounts,
}

/// The counts in the segments with the identifiers of one node.
struct SegmentCounts {
    /// That of the last segment that was in sequence.
    last: u8,
    /// That of the last segment that was not, and how often it has come.
    stray: u8,
    equal_strays: u8,
    strays_in_a_row: u8,
}

impl CanListener {
    /// The number of identifiers of a cluster.
    pub const IDENTIFIERS: u32 = 4 * NODES as u32;

    /// The number of nodes that they tell apart.
    pub const NODES: usize = NODES as usize;

    /// The number of election timeouts for which a node treats any fault as normal.
    pub const NORMAL: u32 = crate::engine::health::NORMAL;

    /// Returns the identifier with this number; `None` if it is too large.
    #[must_use]
    pub fn id(number: u32, is_extended: bool) -> Option<Id> {
        config::id(number, is_extended)
    }

    /// Creates a listener that has heard nothing.
    #[must_use]
    #[allow(clippy::new_without_default)]
    pub const fn new() -> Self {
        Self { senders: [const { SenderState::new() }; NODES as usize] }
    }

    /// Decodes a frame with one of the cluster's identifiers.
    pub fn hear(&mut self, id: u32, data: &[u8]) -> Heard {
        let sender = sender_of(id);
        let state = &mut self.senders[usize::from(sender.get())];
        match Content::decode(data).filter(|content| has_priority(content, id)) {
            Some(Content::Hello(hello)) if data.starts_with(&hello.encode()) => {
                state.reassembly = Reassembly::EMPTY;
                // A node in a reset loop starts with the same count each time.
                state.counts = SegmentCounts::after(state.counts.last);
                Heard::of_hello(sender, hello)
            }
            Some(Content::Single(head, check)) => Heard { check: Some(check), ..Heard::of_single(sender, head) },
            Some(Content::Segment(head, bytes)) => state.hear_segment(id, head, bytes),
            _ => Heard::new(sender, 0, Gist::Foreign),
        }
    }

    /// Returns the sender of a frame, if that is a hello in any block of identifiers.
    #[must_use]
    pub fn sender_of_hello(id: u32, data: &[u8]) -> Option<NodeId> {
        let content = Content::decode(data).filter(|content| has_priority(content, id))?;
        matches!(content, Content::Hello(hello) if data.starts_with(&hello.encode())).then(|| sender_of(id))
    }
}

impl Heard {
    fn new(sender: NodeId, receivers: u8, gist: Gist) -> Self {
        Self { sender, receivers: NodeSet::from_bits(receivers.into()), gist, details: None, check: None }
    }

    fn of_hello(sender: NodeId, Greeting { uses_tags, forgotten, asked, .. }: Greeting) -> Self {
        if forgotten & asked == u8::MAX {
            return Self::new(sender, 0, Gist::Join { uses_tags });
        }
        Self::new(sender, asked, Gist::Hello { uses_tags, forgotten: NodeSet::from_bits(forgotten.into()) })
    }

    fn of_single(sender: NodeId, head: [u8; 4]) -> Self {
        let single = Single::decode(head);
        let has_receivers = single.receivers != 0 && single.receivers & 1 << sender.get() == 0;
        if single.encode() != head || !has_receivers {
            return Self::new(sender, 0, Gist::Foreign);
        }
        let round = single.round.map(|round| round as u8);
        let index = match single.replication {
            Some(ShortForm::Append { commit, .. }) => Some(commit as u8),
            Some(ShortForm::Response { matched, .. } | ShortForm::Durable { matched, .. }) => Some(matched as u8),
            _ => None,
        };
        let gist = if single.is_response {
            Gist::Response { round, matched: index }
        } else {
            Gist::Request { round, commit: index }
        };
        Self::new(sender, single.receivers, gist)
    }

    /// Returns the same with what a whole message tells, unless that is encrypted.
    fn with_message(self, bytes: &[u8]) -> Self {
        if let Some(key) = bytes.first_chunk().filter(|_| is_sealed_hello(bytes)) {
            return Self { gist: Gist::Handshake { key: u32::from_le_bytes(*key) }, ..self };
        }
        let unsealed = || read(Unsealed::of(bytes, true).message);
        let sealed = || unsealed().map(|(gist, details)| (gist, MessageDetails { is_sealed: true, ..details }));
        read(bytes).or_else(sealed).map_or(self, |(gist, details)| Self { gist, details: Some(details), ..self })
    }
}

impl SenderState {
    const fn new() -> Self {
        let sent = [const { History::EMPTY }; NODES as usize];
        Self { reassembly: Reassembly::EMPTY, incoming: [0; LONGEST_MESSAGE], sent, counts: SegmentCounts::after(0) }
    }

    fn hear_segment(&mut self, id: u32, head: u8, bytes: &[u8]) -> Heard {
        let sender = sender_of(id);
        if self.counts.is_foreign(head >> (u8::BITS - COUNTS.ilog2())) {
            return Heard::new(sender, 0, Gist::Foreign);
        }
        let place = self.reassembly.add(&mut self.incoming, head, bytes).message;
        let heard = place.and_then(|place| {
            let (counted, check) = self.incoming.get(place)?.split_last_chunk()?;
            let check = u32::from_le_bytes(*check);
            Some(Heard { check: Some(check), ..hear_message(id, counted, check, &mut self.sent)? })
        });
        heard.unwrap_or(Heard::new(sender, 0, Gist::Segment))
    }
}

impl SegmentCounts {
    const fn after(last: u8) -> Self {
        Self { last, stray: 0, equal_strays: 0, strays_in_a_row: 0 }
    }

    /// Handles the next count. Returns whether neither losses nor doubled frames explain it.
    fn is_foreign(&mut self, count: u8) -> bool {
        let follows = |last: u8| count == (last + 1) % COUNTS;
        if follows(self.last) {
            (self.last, self.strays_in_a_row) = (count, 0);
            return false;
        }
        if self.strays_in_a_row > 0 && follows(self.stray) {
            *self = Self::after(count);
            return false;
        }
        let is_equal = core::mem::replace(&mut self.stray, count) == count;
        self.equal_strays = if is_equal { self.equal_strays.saturating_add(1) } else { 1 };
        self.strays_in_a_row = self.strays_in_a_row.saturating_add(1);
        self.equal_strays >= EQUAL_STRAYS || self.strays_in_a_row >= STRAYS_IN_A_ROW
    }
}

/// Decodes a message whose segments have all arrived. Returns `None` if it is damaged.
fn hear_message(id: u32, counted: &[u8], check: u32, sent: &mut [History]) -> Option<Heard> {
    let sender = sender_of(id);
    let (&head, content) = counted.split_first()?;
    match MessageHead::decode(head)? {
        MessageHead::Full { receiver } if DEFAULT_CRC32C(0, counted) == check => {
            sent.get_mut(usize::from(receiver))?.add(Unsealed::of(content, false));
            Some(Heard::new(sender, 1 << receiver, Gist::Other).with_message(content))
        }
        MessageHead::Full { .. } => None,
        MessageHead::Changes { receiver, group } => {
            let heard = Heard::new(sender, 1 << receiver, gist_of_changes(group, id));
            let (history, buffer) = (sent.get_mut(usize::from(receiver))?, &mut [0; LONGEST_MESSAGE]);
            let sums = Checksums { crc: DEFAULT_CRC32C, records: Checksum::new(0, DEFAULT_CRC32C) };
            let len = history.rebuild(&ShortForm::Changes { group, changes: content }, &sums, buffer);
            let holds = |rebuilt: &&[u8]| CommonPart::of(rebuilt).checksum(sums.crc, (sums.crc)(0, &[head])) == check;
            let Some(rebuilt) = len.and_then(|len| buffer.get(..len)).filter(holds) else { return Some(heard) };
            history.add(Unsealed::of(rebuilt, false));
            Some(heard.with_message(rebuilt))
        }
        MessageHead::Entries { .. } => {
            let &[receivers, _, commit] = content.first_chunk()?;
            Some(Heard::new(sender, receivers, Gist::Request { round: None, commit: Some(commit) }))
        }
    }
}

const fn gist_of_changes(group: Group, id: u32) -> Gist {
    match group {
        Group::Replication => Gist::RequestOrResponse { is_round: false },
        Group::Confirmation => Gist::RequestOrResponse { is_round: true },
        Group::Other if is_of(Priority::Election, id) => Gist::Election,
        Group::Other => Gist::Other,
    }
}

/// Decodes a message without a seal, of any cluster.
fn read(bytes: &[u8]) -> Option<(Gist, MessageDetails)> {
    /// The low bits of an instance number, which change while a node runs.
    const INSTANCE_FLAGS: u32 = 2;
    const CLUSTER_OFFSET: usize = 8;
    // For the cluster 0, the bootstrap id is the whole field, in the messages that have one.
    let envelope = Envelope::for_receiver(ClusterId(0), DEFAULT_CRC32C, bytes)?;
    let field = u32::from_le_bytes(*bytes.get(CLUSTER_OFFSET..)?.first_chunk()?);
    let decoded = Envelope { cluster: ClusterId(field), bootstrap_id: 0, ..envelope }.decode(bytes).ok()?;
    let promise = match decoded.message {
        Message::ConfirmLeadership(round) | Message::ConfirmLeadershipResponse(round) => Some(round.promise),
        _ => None,
    };
    let details = MessageDetails {
        term: decoded.term,
        instance: (layout::INSTANCE.get(bytes) >> INSTANCE_FLAGS) as u8,
        cluster: field,
        is_before_bootstrap: envelope.bootstrap_id != field,
        is_chunk: matches!(decoded.message, Message::InstallSnapshot(_)),
        is_sealed: false,
        promise,
    };
    Some((gist_of(&decoded.message, envelope.node), details))
}

fn gist_of(message: &Message<'_>, receiver: NodeId) -> Gist {
    match message {
        Message::Append(append) => Gist::Request { round: None, commit: Some(append.commit.0 as u8) },
        Message::InstallSnapshot(_) => Gist::Request { round: None, commit: None },
        Message::ConfirmLeadership(request) => Gist::Request { round: Some(request.round as u8), commit: None },
        Message::AppendResponse(_) | Message::AppendRefusal(_) | Message::SnapshotResponse(_) => {
            Gist::Response { round: None, matched: None }
        }
        Message::ConfirmLeadershipResponse(response) => {
            Gist::Response { round: Some(response.round as u8), matched: None }
        }
        Message::PreVote(_) | Message::Vote(_) | Message::PreVoteResponse(_) | Message::VoteResponse(_) => {
            Gist::Election
        }
        Message::TimeoutNow(_) | Message::TransferVote(_) => Gist::Handover,
        Message::Recover(_) => Gist::Recovery,
        Message::WitnessResponse(response) => Gist::Witness { has_voted: response.vote == Some(receiver) },
        Message::DuplicateId(_) => Gist::DuplicateId,
        _ => Gist::Other,
    }
}

/// Returns whether a node sends this type of frame with this identifier.
const fn has_priority(content: &Content<'_>, id: u32) -> bool {
    let is_usual = match content {
        Content::Hello(_) => is_of(Priority::Election, id),
        Content::Single(..) => is_of(Priority::Heartbeat, id),
        Content::Segment(..) => !is_of(Priority::Heartbeat, id),
    };
    // A controller that reorders frames sends all with one priority.
    is_usual || is_of(Priority::Entries, id)
}

const fn is_of(priority: Priority, id: u32) -> bool {
    id % CanListener::IDENTIFIERS / NODES as u32 == priority as u32
}

fn sender_of(id: u32) -> NodeId {
    NodeId::new(id as u8 % NODES).expect("an id below 8")
}
