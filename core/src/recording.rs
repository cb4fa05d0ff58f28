//! Recordings of a node: all inputs of its core, in their order. The core is deterministic, so a
//! host that repeats the inputs gets the same states and the same frames, bit for bit.
//!
//! ```text
//!   tasks ---> RecordedRaft ---> Raft
//!                   |
//!                   v  Start, TimedInput, TimedInput, ...     each with its length
//!               Recorder: a ring in RAM, a debug probe
//! ```
//! Each [`Start`] begins a new recording. A [`TimedInput`] is encoded by `postcard`.

mod start;

use core::fmt;
use core::ops::Deref;

use heapless::Vec;
use postcard::ser_flavors::Flavor;
use quoring_ring::{Kind, Position, Writer};
use serde::{Deserialize, Serialize};

pub use self::start::Start;
use crate::capabilities::Capabilities;
use crate::capacity::Capacity;
use crate::members::Members;
use crate::wire::{FrameError, StateDigest};
use crate::{
    Chunk, ChunkBatch, ChunkResult, ClientId, CloseReason, Config, ConfigError, EntryId, Event, Fingerprint, Handled,
    Instant, Late, LogIndex, LogState, MembersError, NodeId, Progress, Raft, ReadRound, Recovered, Refused, Rejection,
    RequestId, RingBatch, Role, Snapshot, StoreBatch, Timestamp, TransferError, Transmit,
};

/// The output of a recording. The node calls it under its lock, so it must not wait.
pub trait Recorder: Sync + fmt::Debug {
    /// Begins a part with this many bytes. With a [`Start`], a new recording begins.
    fn begin(&self, length: usize, is_start: bool);

    /// Adds the next bytes of the part.
    fn write(&self, bytes: &[u8]);
}

/// The first bytes of a recorder in RAM, by which a tool finds it in a dump.
pub const MAGIC: [u8; 8] = *b"QUOREC1\0";
/// The first byte of a part that contains a [`Start`].
pub const START: u8 = 0;
/// The first byte of a part that contains a [`TimedInput`].
pub const INPUT: u8 = 1;
/// The first byte of a part that contains the index and the value of a [`StateDigest`].
pub const DIGEST: u8 = 2;
/// The first byte of a part that contains the argument of [`Raft::use_generations`].
pub const GENERATIONS: u8 = 3;
/// The first byte of a part that contains the arguments of [`Raft::handle_snapshot_generations`].
pub const SNAPSHOT_GENERATIONS: u8 = 4;
/// The first byte of a part that contains the argument of [`Raft::restore_promise`].
pub const PROMISE: u8 = 5;

/// An item of a recording.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub struct TimedInput<'i> {
    /// The time in microseconds since the item before.
    pub elapsed: u64,
    /// What happened.
    #[serde(borrow)]
    pub input: Input<'i>,
}

/// An input of the core, or its new state.
///
/// Most inputs are calls of the method of [`Raft`] with the same name and arguments.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
#[allow(missing_docs)] // The names say it.
pub enum Input<'i> {
    /// The state after the previous input. It has changed.
    State(Summary),
    /// The log writer or the application has advanced since the previous input.
    Progress {
        flushed: Position,
        applied: u64,
    },
    /// The application rejects the command with this CRC-32C, now and always.
    Rejected(u32, Rejection),
    /// A request of the batch that is proposed or forwarded next.
    Request {
        request: RequestId,
        command: &'i [u8],
    },
    Message(&'i [u8]),
    Transmit(NodeId),
    Flushed,
    Applied,
    Timeout,
    Propose(&'i [u8]),
    ProposeAll,
    ProposeBatch(Kind),
    Forward(Kind),
    NewClientId,
    OpenForwarder,
    CloseForwarder(CloseReason),
    ForwardBuffer {
        length: u32,
        pipelines: bool,
    },
    CheckSupport(Capabilities),
    BeginRead,
    SetMembers(Members),
    Transfer(Option<NodeId>),
    SuspectLeader,
    SendFailure(NodeId),
    Capacity(Capacity),
    ProvideFingerprint(LogIndex, Fingerprint),
    RetryFromStore(RingBatch),
    FinishAppend {
        batch: StoreBatch,
        prev_fingerprint: Fingerprint,
        last: LogIndex,
        bytes: u32,
    },
    FinishChunk(ChunkBatch),
    Chunk(Chunk, ChunkResult),
    SnapshotDeclined(LogIndex),
    SnapshotSaved(Snapshot),
    SnapshotRestored(LogIndex),
    LogState(LogState),
    Timer(Option<Timestamp>),
    Incarnation,
    Halt,
}

/// The state of a node, as far as a recording contains it.
#[derive(Clone, Copy, PartialEq, Eq, Default, Debug, Serialize, Deserialize)]
pub struct Summary {
    /// The role.
    pub role: Role,
    /// Whether the node recovers its log from the other nodes.
    pub is_recovering: bool,
    /// The term.
    pub term: u32,
    /// The last entry of the log.
    pub accepted: u64,
    /// The last durable entry.
    pub flushed: u64,
    /// The last entry that is known to be committed.
    pub committed: u64,
    /// The last applied entry.
    pub applied: u64,
}

impl Summary {
    /// Returns the state of a core.
    #[must_use]
    pub fn of(raft: &Raft<'_>) -> Self {
        let status = raft.status();
        Self {
            role: status.role,
            // Recordings contain the moment at which the node votes again, not the later report.
            is_recovering: !raft.state().hard.is_voter,
            term: status.term.0,
            accepted: status.last.0,
            flushed: status.durable.0,
            committed: status.committed.0,
            applied: status.applied.0,
        }
    }
}

/// A core whose inputs are recorded. It has the methods of [`Raft`].
pub struct RecordedRaft<'a> {
    raft: &'a mut Raft<'a>,
    recorder: Option<&'static dyn Recorder>,
    now: Instant,
    flushed: Position,
    applied: u64,
    summary: Summary,
}

impl<'a> RecordedRaft<'a> {
    /// Creates a core like [`Raft::new`], and records it if its configuration has a recorder.
    ///
    /// # Errors
    /// Those of [`Raft::new`].
    pub fn new(
        memory: &'a mut Late<Raft<'a>>,
        config: Config,
        frame_limit: usize,
        recovered: Recovered,
        ring: Writer<'a>,
        peers: &'a mut [Progress],
        now: Instant,
    ) -> Result<Self, ConfigError> {
        Start::record(&config, frame_limit, &recovered, &ring, now);
        let (flushed, applied) = (ring.flushed(), ring.applied());
        let raft = Raft::new(memory, config, frame_limit, recovered, ring, peers, now)?;
        Ok(Self { recorder: config.recorder, raft, now, flushed, applied, summary: Summary::default() })
    }

    /// Records an input, passes it to the core, and records the state if it has changed.
    fn input<R>(&mut self, now: Option<Instant>, input: Input<'_>, call: impl FnOnce(&mut Raft<'a>) -> R) -> R {
        self.recorded(now, |this| this.record(now, input), call)
    }

    /// Does the same for any kind of part, which `record` writes.
    fn recorded<R>(
        &mut self,
        now: Option<Instant>,
        record: impl FnOnce(&mut Self),
        call: impl FnOnce(&mut Raft<'a>) -> R,
    ) -> R {
        if self.recorder.is_none() {
            return call(self.raft);
        }
        let (flushed, applied) = (self.raft.ring().flushed(), self.raft.ring().applied());
        if (flushed, applied) != (self.flushed, self.applied) {
            (self.flushed, self.applied) = (flushed, applied);
            self.record(now, Input::Progress { flushed, applied });
        }
        record(self);
        let result = call(self.raft);
        let summary = Summary::of(self.raft);
        if summary != self.summary {
            self.summary = summary;
            self.record(now, Input::State(summary));
        }
        result
    }

    fn record(&mut self, now: Option<Instant>, input: Input<'_>) {
        let now = now.unwrap_or(self.now).max(self.now);
        let elapsed = now.0 - core::mem::replace(&mut self.now, now).0;
        if let Some(recorder) = self.recorder {
            write(recorder, INPUT, &TimedInput { elapsed, input });
        }
    }

    fn requests<'c>(&mut self, now: Instant, requests: impl Iterator<Item = (RequestId, &'c [u8])>) {
        if self.recorder.is_some() {
            requests.for_each(|(request, command)| self.record(Some(now), Input::Request { request, command }));
        }
    }
}

/// Records that the application rejects a command.
pub(crate) fn record_rejection(config: &Config, command: &[u8], rejection: Rejection) {
    if let Some(recorder) = config.recorder {
        let input = Input::Rejected((config.crc)(0, command), rejection);
        write(recorder, INPUT, &TimedInput { elapsed: 0, input });
    }
}

/// Writes a part of a recording.
fn write(recorder: &dyn Recorder, kind: u8, content: &impl Serialize) {
    let content = (kind, content);
    let Ok(length) = postcard::serialize_with_flavor(&content, postcard::ser_flavors::Size::default()) else { return };
    recorder.begin(length, kind == START);
    // The recorder takes all bytes.
    let _ = postcard::serialize_with_flavor::<_, _, ()>(&content, Pieces { recorder, buffer: Vec::new() });
}

/// Passes encoded bytes to a recorder, several at a time.
struct Pieces<'r> {
    recorder: &'r dyn Recorder,
    buffer: Vec<u8, 32>,
}

impl Flavor for Pieces<'_> {
    type Output = ();

    fn try_push(&mut self, byte: u8) -> postcard::Result<()> {
        if self.buffer.is_full() {
            self.recorder.write(&self.buffer);
            self.buffer.clear();
        }
        self.buffer.push(byte).map_err(|_| postcard::Error::SerializeBufferFull)
    }

    fn finalize(self) -> postcard::Result<()> {
        self.recorder.write(&self.buffer);
        Ok(())
    }
}

impl fmt::Debug for RecordedRaft<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("RecordedRaft").field(&self.summary).finish()
    }
}

impl<'a> Deref for RecordedRaft<'a> {
    type Target = Raft<'a>;

    fn deref(&self) -> &Raft<'a> {
        self.raft
    }
}

/// The methods of [`Raft`] that change it. Their documentation is there.
#[allow(missing_docs, clippy::missing_errors_doc, clippy::must_use_candidate)]
impl<'a> RecordedRaft<'a> {
    // These have no effect on later states and frames.

    pub fn poll_event(&mut self) -> Option<Event> {
        self.raft.poll_event()
    }

    pub fn has_more(&mut self, peer: NodeId) -> bool {
        self.raft.has_more(peer)
    }

    pub fn take_changes(&mut self) -> crate::Changes {
        self.raft.take_changes()
    }

    #[cfg(feature = "general-rules")]
    #[doc(hidden)]
    pub const fn use_general_rules(&mut self) {
        self.raft.use_general_rules();
    }

    // Frames.

    pub fn handle_message(&mut self, now: Instant, bytes: &[u8]) -> Result<Handled, FrameError> {
        self.input(Some(now), Input::Message(bytes), |raft| raft.handle_message(now, bytes))
    }

    pub fn poll_transmit(&mut self, now: Instant, peer: NodeId, frame: &mut [u8]) -> Option<Transmit> {
        self.input(Some(now), Input::Transmit(peer), |raft| raft.poll_transmit(now, peer, frame))
    }

    pub fn handle_send_failure(&mut self, peer: NodeId) {
        self.input(None, Input::SendFailure(peer), |raft| raft.handle_send_failure(peer));
    }

    pub fn retry_from_store(&mut self, now: Instant, batch: &RingBatch) {
        self.input(Some(now), Input::RetryFromStore(*batch), |raft| raft.retry_from_store(now, batch));
    }

    pub fn finish_append(
        &mut self,
        now: Instant,
        batch: &StoreBatch,
        prev_fingerprint: Fingerprint,
        last: LogIndex,
        bytes: usize,
        frame: &mut [u8],
    ) -> Option<usize> {
        let input = Input::FinishAppend { batch: *batch, prev_fingerprint, last, bytes: bytes as u32 };
        self.input(Some(now), input, |raft| raft.finish_append(now, batch, prev_fingerprint, last, bytes, frame))
    }

    pub fn finish_chunk(&mut self, now: Instant, batch: &ChunkBatch, frame: &mut [u8]) -> Option<usize> {
        self.input(Some(now), Input::FinishChunk(*batch), |raft| raft.finish_chunk(now, batch, frame))
    }

    // Timers, the store and the application.

    pub fn handle_timeout(&mut self, now: Instant) {
        self.input(Some(now), Input::Timeout, |raft| raft.handle_timeout(now));
    }

    pub fn suspect_leader(&mut self, now: Instant) {
        self.input(Some(now), Input::SuspectLeader, |raft| raft.suspect_leader(now));
    }

    pub fn handle_flushed(&mut self, now: Instant) {
        self.input(Some(now), Input::Flushed, |raft| raft.handle_flushed(now));
    }

    pub fn handle_applied(&mut self) {
        self.input(None, Input::Applied, Raft::handle_applied);
    }

    pub fn handle_capacity(&mut self, capacity: &Capacity) {
        self.input(None, Input::Capacity(*capacity), |raft| raft.handle_capacity(capacity));
    }

    pub fn provide_fingerprint(&mut self, index: LogIndex, fingerprint: Fingerprint) {
        let input = Input::ProvideFingerprint(index, fingerprint);
        self.input(None, input, |raft| raft.provide_fingerprint(index, fingerprint));
    }

    pub fn incarnation(&mut self) -> Option<u32> {
        self.input(None, Input::Incarnation, Raft::incarnation)
    }

    pub fn handle_log_state(&mut self, log: &LogState) {
        self.input(None, Input::LogState(*log), |raft| raft.handle_log_state(log));
    }

    pub fn set_timer(&mut self, timer: Option<Timestamp>) {
        self.input(None, Input::Timer(timer), |raft| raft.set_timer(timer));
    }

    pub fn halt(&mut self) {
        self.input(None, Input::Halt, Raft::halt);
    }

    pub fn handle_digest(&mut self, digest: StateDigest) {
        let record = |this: &mut Self| {
            if let Some(recorder) = this.recorder {
                write(recorder, DIGEST, &(digest.index, digest.value));
            }
        };
        self.recorded(None, record, |raft| raft.handle_digest(digest));
    }

    pub fn restore_promise(&mut self, now: Instant, promise: crate::Duration) {
        if let Some(recorder) = self.recorder.filter(|_| promise.0 > 0) {
            write(recorder, PROMISE, &promise);
        }
        self.raft.restore_promise(now, promise);
    }

    pub fn use_generations(&mut self, generations: &crate::LogGenerations) {
        if let Some(recorder) = self.recorder {
            write(recorder, GENERATIONS, generations);
        }
        self.raft.use_generations(generations);
    }

    // Snapshots.

    pub fn handle_snapshot_generations(&mut self, last: EntryId, generations: &crate::Generations) {
        if let Some(recorder) = self.recorder {
            write(recorder, SNAPSHOT_GENERATIONS, &(last, generations));
        }
        self.raft.handle_snapshot_generations(last, generations);
    }

    pub fn handle_chunk(&mut self, now: Instant, chunk: &Chunk, stored: ChunkResult) {
        self.input(Some(now), Input::Chunk(*chunk, stored), |raft| raft.handle_chunk(now, chunk, stored));
    }

    pub fn handle_snapshot_declined(&mut self, now: Instant, applied: LogIndex) {
        let input = Input::SnapshotDeclined(applied);
        self.input(Some(now), input, |raft| raft.handle_snapshot_declined(now, applied));
    }

    pub fn handle_snapshot_saved(&mut self, snapshot: &Snapshot) {
        self.input(None, Input::SnapshotSaved(*snapshot), |raft| raft.handle_snapshot_saved(snapshot));
    }

    pub fn handle_snapshot_restored(&mut self, index: LogIndex) {
        self.input(None, Input::SnapshotRestored(index), |raft| raft.handle_snapshot_restored(index));
    }

    // Clients and operators.

    pub fn propose(&mut self, now: Instant, command: &[u8]) -> Result<EntryId, Refused> {
        self.input(Some(now), Input::Propose(command), |raft| raft.propose(now, command))
    }

    pub fn propose_all(&mut self, now: Instant, commands: &[&[u8]]) -> Result<EntryId, Refused> {
        let request = RequestId { client: ClientId::NONE, sequence: 0, session: 0 };
        self.requests(now, commands.iter().map(|command| (request, *command)));
        self.input(Some(now), Input::ProposeAll, |raft| raft.propose_all(now, commands))
    }

    pub fn propose_request(
        &mut self,
        now: Instant,
        kind: Kind,
        request: &RequestId,
        command: &[u8],
    ) -> Result<EntryId, Refused> {
        self.propose_batch(now, kind, core::iter::once((*request, command)))
    }

    pub fn propose_batch<'c>(
        &mut self,
        now: Instant,
        kind: Kind,
        requests: impl Iterator<Item = (RequestId, &'c [u8])> + Clone,
    ) -> Result<EntryId, Refused> {
        self.requests(now, requests.clone());
        self.input(Some(now), Input::ProposeBatch(kind), |raft| raft.propose_batch(now, kind, requests))
    }

    pub fn set_forward_buffer(&mut self, buffer: &'a mut [u8], pipelines: bool) {
        let input = Input::ForwardBuffer { length: buffer.len() as u32, pipelines };
        self.input(None, input, |raft| raft.set_forward_buffer(buffer, pipelines));
    }

    pub fn new_client_id(&mut self) -> ClientId {
        self.input(None, Input::NewClientId, Raft::new_client_id)
    }

    pub fn open_forwarder(&mut self, now: Instant) -> Result<ClientId, Refused> {
        self.input(Some(now), Input::OpenForwarder, |raft| raft.open_forwarder(now))
    }

    pub fn forward<'c, I>(&mut self, now: Instant, kind: Kind, requests: I) -> Result<u32, Refused>
    where
        I: Iterator<Item = (RequestId, &'c [u8])> + Clone,
    {
        self.requests(now, requests.clone());
        self.input(Some(now), Input::Forward(kind), |raft| raft.forward(now, kind, requests))
    }

    pub fn close_forwarder(&mut self, reason: CloseReason) {
        self.input(None, Input::CloseForwarder(reason), |raft| raft.close_forwarder(reason));
    }

    pub fn check_support(&mut self, now: Instant, feature: Capabilities) -> Result<(), Refused> {
        self.input(Some(now), Input::CheckSupport(feature), |raft| raft.check_support(now, feature))
    }

    pub fn begin_read(&mut self, now: Instant) -> Result<ReadRound, Refused> {
        self.input(Some(now), Input::BeginRead, |raft| raft.begin_read(now))
    }

    pub fn set_members(&mut self, now: Instant, target: &Members) -> Result<(), MembersError> {
        self.input(Some(now), Input::SetMembers(*target), |raft| raft.set_members(now, target))
    }

    pub fn transfer(&mut self, now: Instant, to: Option<NodeId>) -> Result<NodeId, TransferError> {
        self.input(Some(now), Input::Transfer(to), |raft| raft.transfer(now, to))
    }
}
