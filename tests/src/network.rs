//! The network of a test cluster: the messages in flight, and how scripts select and show them.

use std::collections::BTreeSet;
use std::fmt;

use quoring_core::wire::{Envelope, Frame, Items, Message};
use quoring_ring::{DEFAULT_CRC32C, Records};

use crate::{CLUSTER, Id};

/// The messages in flight and the cut links of a cluster.
#[derive(Default)]
pub struct Network {
    /// The oldest message is the first.
    pub messages: Vec<InFlight>,
    /// The links that lose all messages. Those in flight are not affected.
    pub cut: BTreeSet<(Id, Id)>,
    last_number: u32,
}

impl Network {
    /// Gives a message the next number and sends it. Returns whether the link was not cut.
    pub fn send(&mut self, message: &mut InFlight) -> bool {
        self.last_number += 1;
        message.number = self.last_number;
        let is_open = !self.cut.contains(&(message.from, message.to));
        self.messages.extend(is_open.then(|| message.clone()));
        is_open
    }

    /// Adds a copy of a message behind all others, and returns it.
    pub fn duplicate(&mut self, message: &InFlight) -> &InFlight {
        self.last_number += 1;
        self.messages.push(InFlight { number: self.last_number, ..message.clone() });
        &self.messages[self.messages.len() - 1]
    }

    pub fn take(&mut self, number: u32) -> Option<InFlight> {
        let place = self.messages.iter().position(|message| message.number == number)?;
        Some(self.messages.remove(place))
    }
}

/// Whether a word names a link: `1>2`, `*>2`, `1<>2` for both directions, or `1` for all links of
/// that node.
pub(crate) fn names_link(word: &str, from: Id, to: Id) -> bool {
    let is = |word: &str, id| word == "*" || word.parse() == Ok(id);
    match (word.split_once("<>"), word.split_once('>')) {
        (Some((one, other)), _) => is(one, from) && is(other, to) || is(one, to) && is(other, from),
        (_, Some((sender, receiver))) => is(sender, from) && is(receiver, to),
        _ => is(word, from) || is(word, to),
    }
}

/// A message that a node has sent.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct InFlight {
    /// Its number in scripts: `f7`.
    pub number: u32,
    pub from: Id,
    pub to: Id,
    /// Its kind, as scripts name it.
    pub kind: &'static str,
    pub bytes: Vec<u8>,
}

impl InFlight {
    pub fn new(from: Id, to: Id, bytes: Vec<u8>) -> Self {
        let message = Self { number: 0, from, to, kind: "", bytes };
        Self { kind: kind(&message.decode().message), ..message }
    }

    pub fn decode(&self) -> Frame<'_> {
        let envelope = Envelope::for_receiver(CLUSTER, DEFAULT_CRC32C, &self.bytes).expect("a header");
        envelope.decode(&self.bytes).expect("a node sends an unreadable message")
    }

    /// Whether each of the words names its link, its kind or its number.
    pub fn is(&self, words: &str) -> bool {
        let is_number = |word: &str| word.strip_prefix('f').is_some_and(|number| number.parse() == Ok(self.number));
        words.split(' ').all(|word| word == self.kind || is_number(word) || names_link(word, self.from, self.to))
    }

    /// Returns its line in scripts: `f7 1>2 term 3: append 3-5 3-6 after 1-4, commit 4`.
    pub fn line(&self) -> String {
        format!("f{} {self}", self.number)
    }
}

impl fmt::Display for InFlight {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Frame { term, message, .. } = self.decode();
        write!(f, "{}>{} term {term}: {}", self.from, self.to, self.kind)?;
        match message {
            Message::PreVote(request) | Message::Vote(request) | Message::TransferVote(request) => {
                write!(f, " for term {}, last entry {}-{}", request.term, request.last_term, request.last)
            }
            Message::PreVoteResponse(vote) | Message::VoteResponse(vote) => write!(f, " for term {}", vote.term),
            Message::Append(append) if self.kind == "commit" => {
                write!(f, " up to {}, after {}-{}", append.commit, append.prev_fingerprint.term, append.prev)
            }
            Message::Append(append) => {
                for (index, record) in (append.prev.0 + 1..).zip(Records::new(append.records).flatten()) {
                    write!(f, " {}-{index}", record.header.term)?;
                }
                let respond = if append.respond && append.bytes > 0 { ", response requested" } else { "" };
                write!(f, " after {}-{}, commit {}{respond}", append.prev_fingerprint.term, append.prev, append.commit)
            }
            Message::AppendResponse(ok) if ok.matched == ok.received => write!(f, " up to {}", ok.matched),
            Message::AppendResponse(ok) => write!(f, " up to {}, received up to {}", ok.matched, ok.received),
            Message::AppendRefusal(no) => write!(f, " at {}, hint {}-{}", no.refused, no.hint_term, no.hint),
            Message::InstallSnapshot(chunk) => {
                let (last, end) = (chunk.snapshot.last, chunk.offset + chunk.data.len() as u64);
                write!(
                    f,
                    " up to {}-{}, bytes {}..{end} of {}",
                    last.term, last.index, chunk.offset, chunk.snapshot.length
                )
            }
            Message::SnapshotResponse(ok) => write!(f, " up to {}, received {} bytes", ok.last, ok.received),
            Message::ConfirmLeadership(it) | Message::ConfirmLeadershipResponse(it) => write!(f, " round {}", it.round),
            Message::ReadIndex(read) => write!(f, " round {} of incarnation {}", read.round, read.incarnation),
            Message::ReadIndexResponse(ok) => {
                write!(f, " round {} of incarnation {}: {}", ok.read.round, ok.read.incarnation, ok.index)
            }
            Message::TimeoutNow(transfer) => write!(f, " with last entry {}", transfer.last_entry()),
            Message::Forward(it) => {
                write!(f, " {} commands from number {}, client {}", Items::new(it.items).count(), it.first, it.client)
            }
            Message::ForwardResponse(ok) => write!(f, " next number {}, client {}, {:?}", ok.next, ok.client, ok.state),
            Message::Recover(state) | Message::RecoverResponse(state) => {
                let role = if state.is_recovering { "recovering node" } else { "voter" };
                write!(f, " from a {role}, last entry {}-{}", state.last.term, state.last.index)
            }
            Message::DuplicateId(instance) => write!(f, " to the node with instance number {instance}"),
            Message::WitnessRequest(request) => write!(f, " adopts {}", request.adopted),
            Message::WitnessResponse(response) => match response.vote {
                Some(node) => write!(f, " voted for {node} in term {}", response.term),
                None => write!(f, " is blank"),
            },
        }
    }
}

const fn kind(message: &Message<'_>) -> &'static str {
    match message {
        Message::PreVote(_) => "request-pre-vote",
        Message::Vote(_) => "request-vote",
        Message::PreVoteResponse(response) if response.granted => "pre-vote-granted",
        Message::PreVoteResponse(_) => "pre-vote-refused",
        Message::VoteResponse(response) if response.granted => "vote-granted",
        Message::VoteResponse(_) => "vote-refused",
        Message::Append(append) if append.bytes > 0 => "append",
        Message::Append(append) if append.respond => "heartbeat",
        Message::Append(_) => "commit",
        Message::AppendResponse(_) => "append-ok",
        Message::AppendRefusal(_) => "append-refused",
        Message::InstallSnapshot(_) => "install-snapshot",
        Message::SnapshotResponse(_) => "snapshot-ok",
        Message::ConfirmLeadership(_) => "confirm-leadership",
        Message::ConfirmLeadershipResponse(_) => "leadership-confirmed",
        Message::ReadIndex(_) => "read-index",
        Message::ReadIndexResponse(_) => "read-index-response",
        Message::TimeoutNow(_) => "timeout-now",
        Message::TransferVote(_) => "request-transfer-vote",
        Message::Forward(_) => "forward",
        Message::ForwardResponse(_) => "forward-response",
        Message::Recover(_) => "recover",
        Message::RecoverResponse(_) => "recover-response",
        Message::DuplicateId(_) => "duplicate-id",
        Message::WitnessRequest(_) => "witness-request",
        Message::WitnessResponse(_) => "witness-response",
    }
}
