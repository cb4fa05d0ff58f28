//! Feeds the recorded inputs to a core, and compares its states with the recorded ones.

use std::cell::RefCell;
use std::collections::HashMap;

use anyhow::{Context, Result, anyhow, bail, ensure};
use quoring_core::recording::{
    CLOCK_STOP, DIGEST, GENERATIONS, INPUT, Input, PROMISE, SNAPSHOT_GENERATIONS, START, STORED_COMMIT, Start, Summary,
    TimedInput, UNLISTED_NODE,
};
use quoring_core::wire::StateDigest;
use quoring_core::{
    Config, EntryId, Generations, Instant, Late, LogGenerations, LogIndex, NodeId, Progress, Raft, Recovered,
    Rejection, RequestId, Transmit,
};
use quoring_ring::{Applier, Checksum, DEFAULT_CRC32C, Flusher, HeapStorage, Reader};

use super::Parts;
use crate::sim::catch_panic;
use crate::{Happening, NodeRole, NodeState};

/// Size in bytes of the largest ring of a node whose recording is replayed.
const RING_LIMIT: u32 = 64 << 20;
/// The largest number of entries that this ring can find.
const SLOT_LIMIT: u32 = 1 << 22;
/// Size in bytes of the largest message.
const MESSAGE_LIMIT: u32 = 1 << 20;
/// The sum in bytes of the rings and messages of all starts, each of which must be cleared.
const TOTAL_LIMIT: u64 = 4 << 30;

pub(crate) const READ_AGAIN: &str =
    "read the RAM again while the board is halted, or take the recording of another board";

pub(super) type Messages = Vec<(u64, Vec<u8>)>;

/// What happened on a board.
#[derive(Default)]
pub(crate) struct Board {
    pub(super) id: NodeId,
    /// The number of nodes that the board knows, from node 0 on.
    pub(super) nodes: usize,
    pub(super) cluster: u32,
    /// The events and the messages, with their times on the clock of the board.
    pub(super) events: Vec<(u64, Happening)>,
    pub(super) sent: Messages,
    pub(super) received: Messages,
    pub(super) inputs: u64,
    /// The first difference between the recording and its replay.
    pub(super) difference: Option<String>,
}

thread_local! {
    /// The commands that the application of the board rejects, by their CRC-32C.
    static REJECTED: RefCell<HashMap<u32, Rejection>> = RefCell::default();
}

/// Checks a command as the application of the board did.
fn admit(command: &[u8]) -> Result<(), Rejection> {
    let rejection = REJECTED.with_borrow(|rejected| rejected.get(&DEFAULT_CRC32C(0, command)).copied());
    rejection.map_or(Ok(()), Err)
}

/// Replays the recording of one board. It can contain several starts of the node.
pub(crate) fn repeat_board(Parts { parts, lost }: &Parts) -> Result<Board> {
    let is_start = |part: &Vec<u8>| part.first() == Some(&START);
    let has_start = parts.first().is_some_and(is_start);
    ensure!(has_start, "it does not contain the start of the node: it is damaged, or its beginning was not saved");
    let (mut board, mut number, mut total): (Option<Board>, _, _) = (None, 1, 0);
    for run in parts.chunk_by(|_, next| !is_start(next)) {
        let start: Start = postcard::from_bytes(run[0].get(1..).unwrap_or_default())
            .map_err(|_| anyhow!("the start of the node is damaged, or was recorded by another version of Quoring"))?;
        total += check_start(&start)?;
        let limit = format_args!("{} GiB; divide it at a start of the node", TOTAL_LIMIT >> 30);
        ensure!(total <= TOTAL_LIMIT, "the rings of all its starts exceed the limit of {limit}");
        let config = start.config(admit);
        let (id, cluster, nodes) = (config.id, config.cluster.0, config.nodes().with(config.id));
        let nodes = nodes.iter().map(|node| usize::from(node.get()) + 1).max().unwrap_or(0);
        let difference = (*lost > 0).then(|| {
            format!("The recorder of node {id} has overwritten {lost} parts: its run cannot be repeated, only shown")
        });
        let board = board.get_or_insert(Board { id, nodes, cluster, difference, ..Board::default() });
        ensure!(board.id == id, "it contains two nodes, {} and {id}", board.id);
        // The core asserts what its tasks promise. A recording has no checksums, so a flipped bit
        // can turn an input into one that no task would give.
        let repeated = catch_panic(|| board.repeat_run(&start, &run[1..], &mut number));
        let repeated =
            repeated.unwrap_or_else(|panic| Err(anyhow!("no node can get such an input ({})", panic.message)));
        repeated.map_err(|cause| anyhow!("it is damaged in or before part {number}: {cause}; {READ_AGAIN}"))?;
        number += 1;
    }
    board.context("it is empty")
}

/// Checks a start before its sizes determine memory use. Returns the bytes that it needs.
fn check_start(start: &Start) -> Result<u64> {
    let ((ring, slots), message_size, id) = (start.ring, start.frame_limit, start.config(admit).id.get());
    let sizes = format!("its ring has {ring} bytes and {slots} entries, and its frames {message_size} bytes");
    let limits = format!("{} MiB, {SLOT_LIMIT} entries and {} MiB", RING_LIMIT >> 20, MESSAGE_LIMIT >> 20);
    let fits = ring <= RING_LIMIT && slots <= SLOT_LIMIT && message_size <= MESSAGE_LIMIT;
    ensure!(fits, "the start of the node is damaged, or too large: {sizes}; the limits are {limits}");
    ensure!(NodeId::new(id).is_some(), "the start of the node is damaged: there is no node {id}; {READ_AGAIN}");
    Ok(u64::from(ring) + u64::from(slots) * 4 + u64::from(message_size))
}

/// A part of a recording after its start.
#[derive(Clone, Copy)]
pub(crate) enum RecordedItem<'i> {
    Input(Input<'i>),
    Digest(StateDigest),
    ClockStop,
    RequireCommission,
    SnapshotStarted,
    Commission(Instant),
    UnlistedNode(Instant, NodeId),
    /// A part of an earlier release that has no effect.
    Retired,
    HasJob(bool),
    Degraded(bool),
    Gate(Instant, quoring_core::Gate),
    UnsettledFrom(Option<quoring_core::Term>),
    TypedState,
    TimeStamps,
    LocalTimer(quoring_core::Timestamp, Instant),
    TransferAtOnce(Instant, Option<NodeId>),
    FitUntil(Instant, Instant),
    ApplicationTimeout(quoring_core::Duration),
    Promise(quoring_core::Duration),
    StoredCommit(LogIndex),
    Generations(LogGenerations),
    SnapshotGenerations(EntryId, Generations),
}

impl<'i> RecordedItem<'i> {
    /// Decodes the item at the beginning of some bytes. Returns the microseconds since the item
    /// before, the item, and the rest of the bytes.
    pub(super) fn take(bytes: &'i [u8]) -> Option<(u64, Self, &'i [u8])> {
        match bytes.split_first()? {
            (&INPUT, bytes) => {
                let (TimedInput { elapsed, input }, rest) = postcard::take_from_bytes(bytes).ok()?;
                Some((elapsed, Self::Input(input), rest))
            }
            (&DIGEST, bytes) => {
                let ((index, value), rest) = postcard::take_from_bytes(bytes).ok()?;
                Some((0, Self::Digest(StateDigest { index, value }), rest))
            }
            (&CLOCK_STOP, rest) => Some((0, Self::ClockStop, rest)),
            (&quoring_core::recording::REQUIRE_COMMISSION, rest) => Some((0, Self::RequireCommission, rest)),
            (&quoring_core::recording::SNAPSHOT_STARTED, rest) => Some((0, Self::SnapshotStarted, rest)),
            (&quoring_core::recording::COMMISSION, bytes) => {
                postcard::take_from_bytes(bytes).ok().map(|(now, rest)| (0, Self::Commission(now), rest))
            }
            (&quoring_core::recording::LINK_LOSS, bytes) => {
                postcard::take_from_bytes(bytes).ok().map(|(Instant(_), rest)| (0, Self::Retired, rest))
            }
            (&quoring_core::recording::HAS_JOB, bytes) => {
                postcard::take_from_bytes(bytes).ok().map(|(has_job, rest)| (0, Self::HasJob(has_job), rest))
            }
            (&quoring_core::recording::DEGRADED, bytes) => {
                postcard::take_from_bytes(bytes).ok().map(|(is_degraded, rest)| (0, Self::Degraded(is_degraded), rest))
            }
            (&quoring_core::recording::GATE, bytes) => {
                postcard::take_from_bytes(bytes).ok().map(|((now, gate), rest)| (0, Self::Gate(now, gate), rest))
            }
            (&quoring_core::recording::UNSETTLED_FROM, bytes) => {
                postcard::take_from_bytes(bytes).ok().map(|(term, rest)| (0, Self::UnsettledFrom(term), rest))
            }
            (&quoring_core::recording::TYPED_STATE, rest) => Some((0, Self::TypedState, rest)),
            (&quoring_core::recording::DEADLINE_CONTEXT, rest) => Some((0, Self::Retired, rest)),
            (&quoring_core::recording::TIME_STAMPS, rest) => Some((0, Self::TimeStamps, rest)),
            (&quoring_core::recording::LOCAL_TIMER, bytes) => {
                postcard::take_from_bytes(bytes).ok().map(|((at, end), rest)| (0, Self::LocalTimer(at, end), rest))
            }
            (&UNLISTED_NODE, bytes) => postcard::take_from_bytes(bytes)
                .ok()
                .map(|((now, node), rest)| (0, Self::UnlistedNode(now, node), rest)),
            (&PROMISE, bytes) => {
                postcard::take_from_bytes(bytes).ok().map(|(promise, rest)| (0, Self::Promise(promise), rest))
            }
            (&quoring_core::recording::TRANSFER_AT_ONCE, bytes) => {
                postcard::take_from_bytes(bytes).ok().map(|((now, to), rest)| (0, Self::TransferAtOnce(now, to), rest))
            }
            (&quoring_core::recording::FIT_UNTIL, bytes) => {
                postcard::take_from_bytes(bytes).ok().map(|((now, end), rest)| (0, Self::FitUntil(now, end), rest))
            }
            (&quoring_core::recording::APPLICATION_TIMEOUT, bytes) => {
                postcard::take_from_bytes(bytes).ok().map(|(span, rest)| (0, Self::ApplicationTimeout(span), rest))
            }
            (&STORED_COMMIT, bytes) => {
                postcard::take_from_bytes(bytes).ok().map(|(index, rest)| (0, Self::StoredCommit(index), rest))
            }
            (&GENERATIONS, bytes) => {
                postcard::take_from_bytes(bytes).ok().map(|(log, rest)| (0, Self::Generations(log), rest))
            }
            (&SNAPSHOT_GENERATIONS, bytes) => {
                let ((last, generations), rest) = postcard::take_from_bytes(bytes).ok()?;
                Some((0, Self::SnapshotGenerations(last, generations), rest))
            }
            _ => None,
        }
    }
}

/// Returns what a node has read from its log. Some of it is in the parts after its start.
fn recovered<'i>(start: &Start, items: impl Iterator<Item = &'i RecordedItem<'i>>) -> Recovered {
    let mut recovered = start.recovered.clone();
    for item in items {
        match *item {
            RecordedItem::Promise(promise) => recovered.promise = promise,
            RecordedItem::StoredCommit(index) => recovered.committed = index,
            RecordedItem::Generations(generations) => recovered.generations = generations,
            _ => break,
        }
    }
    recovered
}

/// A core that replays its inputs, and the state that advances with it.
struct RepeatedCore<'a, 'r> {
    raft: &'r mut Raft<'a>,
    flusher: Flusher<'a>,
    applier: Applier<'a>,
    reader: Reader<'a>,
    forward_buffer: Option<&'a mut [u8]>,
    outgoing: Vec<u8>,
    requests: Vec<(RequestId, Vec<u8>)>,
}

impl Board {
    /// Replays a run from the start of the node to its end. `number` is that of the start among all
    /// parts, and follows the part that is replayed.
    fn repeat_run<'p>(&mut self, start: &Start, parts: &'p [Vec<u8>], number: &mut usize) -> Result<()> {
        let decode = |part: &'p Vec<u8>| RecordedItem::take(part).filter(|(.., rest)| rest.is_empty());
        let items: Vec<_> = parts.iter().map_while(decode).collect();
        if items.len() < parts.len() {
            *number += items.len() + 1;
            bail!("this part is no input that this version of Quoring knows");
        }
        let without_commissioning = !items.iter().any(|(_, item, _)| matches!(item, RecordedItem::RequireCommission));
        let config = Config { without_commissioning, ..start.config(admit) };
        let rejected = items.iter().filter_map(|(_, item, _)| match *item {
            RecordedItem::Input(Input::Rejected(crc, rejection)) => Some((crc, rejection)),
            _ => None,
        });
        REJECTED.set(rejected.collect());
        let (bytes, slots) = start.ring;
        let mut storage = HeapStorage::new(bytes as usize, slots as usize).context("no ring has these sizes")?;
        let ring = storage.split(start.recovered.origin(config.origin), Checksum::new(config.cluster.0, config.crc));
        let mut peers = vec![Progress::EMPTY; NodeId::COUNT];
        let (mut memory, mut forward_buffer) = (Late::Empty, vec![0; 1 << 16]);
        let message_limit = start.frame_limit as usize;
        let recovered = recovered(start, items.iter().map(|(_, item, _)| item));
        let started = Raft::start(&mut memory, &config, message_limit, &recovered, ring.writer, &mut peers, start.now);
        let raft = match started {
            Ok(raft) => raft,
            // The board refused its configuration, too.
            Err(_) if items.is_empty() => return Ok(()),
            Err(error) => bail!("no node starts with this configuration: {error}"),
        };
        let (flusher, applier, reader, outgoing) = (ring.flusher, ring.applier, ring.reader, vec![0; message_limit]);
        let (forward_buffer, requests) = (Some(&mut forward_buffer[..]), Vec::new());
        let mut core = RepeatedCore { raft, flusher, applier, reader, forward_buffer, outgoing, requests };
        let (mut now, node) = (start.now, usize::from(self.id.get()));
        self.events.push((now.0, Happening::State { node, state: NodeState::without_log(NodeRole::Starting, 0) }));
        let note = |name: &str, text| Happening::Note { node: Some(node), name: name.into(), text };
        let (mut recorded, mut repeated) = (Summary::default(), Summary::default());
        for (elapsed, item, _) in items {
            *number += 1;
            now.0 = now.0.checked_add(elapsed).context("its time is impossible")?;
            match item {
                RecordedItem::Input(Input::State(summary)) => {
                    recorded = summary;
                    self.events.push((now.0, Happening::State { node, state: state(summary) }));
                }
                RecordedItem::Input(Input::Message(message)) => self.received.push((now.0, message.into())),
                RecordedItem::Input(Input::Propose(command) | Input::Request { command, .. }) => {
                    self.events.push((now.0, note("propose", format!("command of {} bytes", command.len()))));
                }
                _ => {}
            }
            // A new state follows its input directly, but after the rejections in that input.
            let is_rejection = matches!(item, RecordedItem::Input(Input::Rejected(..)));
            if self.difference.is_none() && recorded != repeated && !is_rejection {
                let place = format!("Node {node} differs from its repetition at {:.6} s", now.0 as f64 / 1e6);
                let cause = "The recording may be damaged, or of another version of Quoring";
                self.difference = Some(format!("{place}: it was {recorded:?}, not {repeated:?}. {cause}"));
            }
            if self.difference.is_some() || matches!(item, RecordedItem::Input(Input::State(_))) {
                continue;
            }
            self.inputs += 1;
            let output_end = core.reader.lease();
            match item {
                RecordedItem::Input(input) => self.sent.extend(core.take(now, &input).map(|message| (now.0, message))),
                RecordedItem::Digest(digest) => core.raft.handle_digest(digest),
                RecordedItem::ClockStop => core.raft.handle_clock_stop(),
                RecordedItem::SnapshotStarted => core.raft.handle_snapshot_started(),
                RecordedItem::Commission(now) => _ = core.raft.commission(now),
                RecordedItem::UnlistedNode(now, node) => core.raft.handle_unlisted_node(now, node),
                RecordedItem::HasJob(has_job) => core.raft.set_has_job(has_job),
                RecordedItem::Degraded(is_degraded) => core.raft.set_degraded(is_degraded),
                RecordedItem::Gate(now, gate) => core.raft.set_gate(now, gate),
                RecordedItem::UnsettledFrom(term) => core.raft.set_unsettled_from(term),
                RecordedItem::LocalTimer(deadline, end) => core.raft.set_local_timer(deadline, end),
                RecordedItem::Retired => {}
                RecordedItem::TimeStamps => core.raft.want_time_stamps(),
                RecordedItem::TypedState => core.raft.use_typed_state(),
                RecordedItem::TransferAtOnce(now, to) => _ = core.raft.transfer_at_once(now, to),
                RecordedItem::FitUntil(now, deadline) => core.raft.set_fit_until(now, deadline),
                RecordedItem::ApplicationTimeout(timeout) => core.raft.set_application_timeout(timeout),
                // The start has taken these.
                RecordedItem::Promise(_)
                | RecordedItem::StoredCommit(_)
                | RecordedItem::Generations(_)
                | RecordedItem::RequireCommission => {}
                RecordedItem::SnapshotGenerations(last, generations) => {
                    core.raft.handle_snapshot_generations(last, &generations)
                }
            }
            let events = std::iter::from_fn(|| core.raft.poll_event());
            self.events.extend(events.map(|event| (now.0, note("event", event.to_string()))));
            if core.reader.lease() != output_end {
                self.events.push((now.0, Happening::output_lease(node, core.reader.lease().saturating_sub(now.0))));
            }
            // These inputs only prepare the next one.
            use Input::{Progress, Rejected, Request};
            if !matches!(
                item,
                RecordedItem::Input(Progress { .. } | Request { .. } | Rejected(..))
                    | RecordedItem::Promise(_)
                    | RecordedItem::StoredCommit(_)
                    | RecordedItem::Generations(_)
                    | RecordedItem::RequireCommission
                    | RecordedItem::SnapshotGenerations(..)
            ) {
                repeated = Summary::of(core.raft);
            }
        }
        Ok(())
    }
}

impl RepeatedCore<'_, '_> {
    /// Gives an input to the core. Returns the message that it sends.
    fn take(&mut self, now: Instant, input: &Input<'_>) -> Option<Vec<u8>> {
        let Self { raft, outgoing, .. } = self;
        // The results went to the tasks of the board, whose next inputs are in the recording.
        match *input {
            Input::State(_) | Input::Rejected(..) => {}
            Input::Progress { flushed, applied } => {
                self.flusher.publish(flushed);
                self.applier.publish(applied);
            }
            Input::Request { request, command } => self.requests.push((request, command.to_vec())),
            Input::Message(bytes) => _ = raft.handle_message(now, bytes),
            Input::Transmit(peer) => return self.transmit(now, peer),
            Input::Flushed => raft.handle_flushed(now),
            Input::Applied => raft.handle_applied(),
            Input::Timeout => raft.handle_timeout(now),
            Input::Propose(command) => _ = raft.propose(now, command),
            Input::ProposeAll | Input::ProposeBatch(_) | Input::Forward(_) => {
                let requests = std::mem::take(&mut self.requests);
                let requests = requests.iter().map(|(id, command)| (*id, command.as_slice()));
                match *input {
                    Input::ProposeBatch(kind) => _ = raft.propose_batch(now, kind, requests),
                    Input::Forward(kind) => _ = raft.forward(now, kind, requests),
                    _ => _ = raft.propose_all(now, &requests.map(|(_, command)| command).collect::<Vec<_>>()),
                }
            }
            Input::NewClientId => _ = raft.new_client_id(),
            Input::OpenForwarder => _ = raft.open_forwarder(now),
            Input::CloseForwarder(reason) => raft.close_forwarder(reason),
            Input::ForwardBuffer { length, pipelines } => {
                let buffer = self.forward_buffer.take().and_then(|buffer| buffer.get_mut(..length as usize));
                raft.set_forward_buffer(buffer.unwrap_or_default(), pipelines);
            }
            Input::CheckSupport(feature) => _ = raft.check_support(now, feature),
            Input::BeginRead => _ = raft.begin_read(now),
            Input::SetMembers(target) => _ = raft.set_members(now, &target),
            Input::Transfer(to) => _ = raft.transfer(now, to),
            Input::SuspectLeader => raft.suspect_leader(now),
            Input::SendFailure(peer) => raft.handle_send_failure(peer),
            Input::Capacity(capacity) => raft.handle_capacity(&capacity),
            Input::ProvideFingerprint(index, fingerprint) => raft.provide_fingerprint(index, fingerprint),
            Input::RetryFromStore(batch) => raft.retry_from_store(now, &batch),
            // The entries or bytes themselves were only in the store of the board.
            Input::FinishAppend { batch, prev_fingerprint, last, bytes } => {
                let length = raft.finish_append(now, &batch, prev_fingerprint, last, bytes as usize, outgoing)?;
                return outgoing.get(..length).map(Into::into);
            }
            Input::FinishChunk(batch) => {
                return raft.finish_chunk(now, &batch, outgoing).map(|end| outgoing[..end].into());
            }
            Input::Chunk(chunk, stored) => raft.handle_chunk(now, &chunk, stored),
            Input::SnapshotDeclined(applied) => raft.handle_snapshot_declined(now, applied),
            Input::SnapshotSaved(snapshot) => raft.handle_snapshot_saved(&snapshot),
            Input::SnapshotRestored(index) => raft.handle_snapshot_restored(index),
            Input::LogState(log) => raft.handle_log_state(&log),
            Input::Timer(timer) => raft.set_timer(timer),
            Input::Incarnation => _ = raft.incarnation(),
            Input::Halt => raft.halt(),
        }
        None
    }

    fn transmit(&mut self, now: Instant, peer: NodeId) -> Option<Vec<u8>> {
        let length = match self.raft.poll_transmit(now, peer, &mut self.outgoing)? {
            Transmit::Frame(length) => length,
            Transmit::FromRing(batch) => {
                self.reader.copy_span(batch.start, self.outgoing.get_mut(batch.offset..batch.len)?).ok()?;
                batch.len
            }
            // `FinishAppend` or `FinishChunk` follows.
            Transmit::FromStore(_) | Transmit::FromSnapshot(_) => return None,
        };
        self.outgoing.get(..length).map(Into::into)
    }
}

fn state(Summary { role, is_recovering, term, accepted, flushed, committed, applied }: Summary) -> NodeState {
    NodeState { role: NodeRole::new(role, is_recovering), term, accepted, flushed, committed, applied }
}
