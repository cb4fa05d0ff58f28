//! The trace: one line for each event. Runs with the same options have the same trace.

use std::cell::RefCell;
use std::fmt::{self, Display};
use std::io::{self, Write};
use std::sync::mpsc::Sender;

use quoring::status::EntryId;
use quoring::store::DEFAULT_CRC32C;
use quoring::{ClusterId, Instant, Status};
use quoring_core::wire::{
    Append, AppendRefusal, AppendResponse, Envelope, Forward, ForwardResponse, Frame, FrameError, InstallSnapshot,
    Items, Message, ReadIndexRequest, Recover, SnapshotResponse, VoteRequest, VoteResponse,
};

use super::{World, uncounted};
use crate::sim::faults::Injection;
use crate::{Happening, NodeRole, NodeState, Purpose, RunEvent, SentFrame};

/// The explanation at the beginning of a trace.
const LEGEND: &str = "\
# time    simulated time in seconds
# who     n3: node 3; c0: client 0; op: the operator; net: the links; sim: the simulator
# what    send: a node sends a frame
#         durable: a record is on the medium
#         apply: the application has applied an entry
#         status: role, term, and the indices accepted / flushed / committed / applied
#         witness: the vote of a node without a log
#         core: the healthy majority that must keep the output and answer its clients
#         other words name a fault or an event
#
#       time  who  what         detail
";

/// The node, client or part of the simulator that a line is about.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Source {
    Node(usize),
    Client(u8),
    Operator,
    Network,
    Simulator,
}

impl From<usize> for Source {
    fn from(node: usize) -> Self {
        Self::Node(node)
    }
}

impl fmt::Display for Source {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Node(node) => f.pad(&format!("n{node}")),
            Self::Client(client) => f.pad(&format!("c{client}")),
            Self::Operator => f.pad("op"),
            Self::Network => f.pad("net"),
            Self::Simulator => f.pad("sim"),
        }
    }
}

/// The outputs of a trace, if there are any: a text, and events for pictures.
pub(crate) struct Trace {
    pub(crate) text: Option<RefCell<Box<dyn Write + Send>>>,
    events: Option<Sender<RunEvent>>,
}

impl Trace {
    /// Returns a trace with these outputs, and writes the explanation.
    pub(crate) fn new(mut text: Option<Box<dyn Write + Send>>, events: Option<Sender<RunEvent>>) -> io::Result<Self> {
        text.iter_mut().try_for_each(|text| text.write_all(LEGEND.as_bytes()))?;
        Ok(Self { text: text.map(RefCell::new), events })
    }

    const fn is_on(&self) -> bool {
        self.text.is_some() || self.events.is_some()
    }
}

impl World {
    /// Adds an event of a node, or of another source, to both outputs.
    pub(crate) fn trace(&self, source: impl Into<Source>, name: &str, detail: impl Display) {
        let source = source.into();
        self.trace_line(source, name, &detail);
        self.record(|| {
            let (node, text) = match source {
                Source::Node(node) => (Some(node), detail.to_string()),
                Source::Client(client) => (None, format!("client {client}: {detail}")),
                Source::Operator => (None, format!("operator: {detail}")),
                Source::Network | Source::Simulator => (None, detail.to_string()),
            };
            Happening::Note { node, name: name.into(), text }
        });
    }

    /// Adds an event to the text. The simulation continues if the reader has closed its end.
    pub(crate) fn trace_line(&self, source: Source, name: &str, detail: &dyn Display) {
        let Some(sink) = &self.trace.text else { return };
        let (seconds, micros) = (self.now() / 1_000_000, self.now() % 1_000_000);
        let line = uncounted(|| format!("{seconds:>5}.{micros:06}  {source:<4} {name:<12} {detail}"));
        let _ = uncounted(|| writeln!(sink.borrow_mut(), "{}", line.trim_end()));
    }

    /// Passes an event to the receiver of events, if there is one.
    pub(crate) fn record(&self, what: impl FnOnce() -> Happening) {
        if let Some(events) = &self.trace.events {
            let _ = uncounted(|| events.send(RunEvent { micros: self.now(), what: what() }));
        }
    }

    /// Tells the receiver of events if the output lease of a node has a new `end` on its clock.
    pub(crate) fn trace_output(&self, node: usize, end: Instant) {
        let slot = &self.slots[node];
        if slot.traced_output.replace(end) != end {
            let left = || slot.clock.borrow().world_time(end.0).saturating_sub(self.now());
            self.record(|| Happening::output_lease(node, left()));
        }
    }

    pub(crate) fn trace_fault(&self, node: usize, injection: Injection) {
        let has_node = !matches!(injection, Injection::FailLeader { .. } | Injection::PowerLoss { .. });
        self.trace(if has_node { Source::Node(node) } else { Source::Simulator }, "fault", injection);
    }

    /// Adds a message to the text. Returns it for the receiver of events.
    pub(crate) fn trace_message(&self, from: usize, decoded: &Frame<'_>) -> Option<SentFrame> {
        let message = self.trace.is_on().then(|| SentFrame { from, ..SentFrame::of(decoded) })?;
        self.trace_line(from.into(), "send", &format_args!("to {}, {}", message.to, message.text));
        Some(message)
    }

    /// Passes the state of a node that has not read its log to the receiver of events.
    pub(crate) fn record_without_log(&self, node: usize, role: NodeRole, term: u32) {
        self.record(|| Happening::State { node, state: NodeState::without_log(role, term) });
    }

    pub(crate) fn trace_status(&self, node: usize, before: Option<Status>, status: &Status) {
        let state = NodeState::from(status);
        if self.trace.is_on() && before.as_ref().map(NodeState::from) != Some(state) {
            let NodeState { role, term, accepted, flushed, committed, applied } = state;
            let detail = format_args!("{}, term {term}: {accepted} / {flushed} / {committed} / {applied}", role.name());
            self.trace_line(node.into(), "status", &detail);
            self.record(|| Happening::State { node, state });
        }
    }
}

pub(crate) fn decode_message(cluster: ClusterId, bytes: &[u8]) -> Result<Frame<'_>, FrameError> {
    Envelope::for_receiver(cluster, DEFAULT_CRC32C, bytes).ok_or(FrameError::Length)?.decode(bytes)
}

impl SentFrame {
    pub(crate) fn of(decoded: &Frame<'_>) -> Self {
        let (from, to, (purpose, text)) =
            (decoded.from.get().into(), decoded.to.get().into(), describe(&decoded.message));
        Self { from, to, purpose, text: format!("term {}: {text}", decoded.term), arrival: None, fault: None }
    }
}

impl From<&Message<'_>> for Purpose {
    fn from(message: &Message<'_>) -> Self {
        describe(message).0
    }
}

fn describe(message: &Message<'_>) -> (Purpose, String) {
    use Purpose::{Clients, Election, Recovery, Replication, Snapshot};
    let request = |VoteRequest { term, last, last_term }, occasion| {
        format!("vote request for term {term}{occasion}; last entry {last} of term {last_term}")
    };
    let response =
        |VoteResponse { term, granted }| format!("vote {} in term {term}", if granted { "granted" } else { "refused" });
    let state = |Recover { nonce, bootstrap_id, last: EntryId { index, term }, is_recovering, .. }| {
        let role = if is_recovering { "recovering" } else { "voter" };
        format!("{role} with last entry {index} of term {term}, cluster {bootstrap_id:#x}, nonce {nonce:#x}")
    };
    let round = |ReadIndexRequest { incarnation, round }| format!("round {round} of incarnation {incarnation}");
    match *message {
        Message::PreVote(vote) => (Election, format!("pre-{}", request(vote, ""))),
        Message::TransferVote(vote) => (Election, request(vote, " after a leadership transfer")),
        Message::Vote(vote) => (Election, request(vote, "")),
        Message::PreVoteResponse(vote) => (Election, format!("pre-{}", response(vote))),
        Message::VoteResponse(vote) => (Election, response(vote)),
        Message::TimeoutNow(now) => {
            let release = if now.has_release() { "; the output is released" } else { "" };
            (Election, format!("timeout now: start an election; last entry {}{release}", now.last_entry()))
        }
        Message::Append(Append { prev, prev_fingerprint, commit, pipeline, records, .. }) => {
            let entries = format!("{} bytes after entry {prev} of term {}", records.len(), prev_fingerprint.term);
            (Replication, format!("append {entries}; commit index {commit}, pipeline {pipeline}"))
        }
        Message::AppendResponse(AppendResponse { pipeline, credit, matched, received }) => {
            let indices = format!("matched {matched}, received {received}");
            (Replication, format!("append response: {indices}, credit {credit}, pipeline {pipeline}"))
        }
        Message::AppendRefusal(AppendRefusal { pipeline, refused, hint, hint_term, .. }) => {
            let hint = format!("try entry {hint} of term {hint_term}");
            (Replication, format!("append refused after entry {refused}; {hint}, pipeline {pipeline}"))
        }
        Message::WitnessRequest(ask) if ask.adopted == 0 => (Replication, "asks the witness for its last vote".into()),
        Message::WitnessRequest(_) => (Replication, "adopts the blank witness".into()),
        Message::WitnessResponse(last) => match last.vote {
            Some(node) => (Replication, format!("last voted for node {node} in term {}", last.term)),
            None => (Replication, "the witness is blank".into()),
        },
        Message::InstallSnapshot(InstallSnapshot { snapshot, offset, pipeline, data }) => {
            let chunk = format!("{} bytes at offset {offset} of {}, pipeline {pipeline}", data.len(), snapshot.length);
            (Snapshot, format!("snapshot up to entry {} of term {}: {chunk}", snapshot.last.index, snapshot.last.term))
        }
        Message::SnapshotResponse(SnapshotResponse { pipeline, last, received: bytes }) => {
            (Snapshot, format!("snapshot response: {bytes} bytes of the one up to entry {last}, pipeline {pipeline}"))
        }
        Message::ConfirmLeadership(check) => (Clients, format!("leadership check, round {}", check.round)),
        Message::ConfirmLeadershipResponse(check) => (Clients, format!("leadership confirmed, round {}", check.round)),
        Message::ReadIndex(read) => (Clients, format!("read index request, {}", round(read))),
        Message::ReadIndexResponse(told) => (Clients, format!("read index {}, {}", told.index, round(told.read))),
        Message::Forward(Forward { client, first, items, .. }) => {
            let count = Items::new(items).count();
            (Clients, format!("forwarded commands from number {first} on: {count}, client {client}"))
        }
        Message::ForwardResponse(ForwardResponse { client, next, state }) => {
            (Clients, format!("accepted forwarded commands below number {next}, client {client}: {state:?}"))
        }
        Message::Recover(recover) => (Recovery, format!("recovery request: {}", state(recover))),
        Message::RecoverResponse(recover) => (Recovery, format!("recovery response: {}", state(recover))),
        Message::DuplicateId(start) => (Recovery, format!("another node has the same id; instance {start} must stop")),
    }
}
