//! Recordings of a node: all inputs of its core, in order. The core is deterministic, so a host
//! that replays the inputs gets the same states and the same messages, bit for bit.
//!
//! ```text
//!   tasks ---> RecordedRaft ---> Raft
//!                   |
//!                   v  Start, TimedInput, TimedInput, ...     each with its length
//!               Recorder: a ring in RAM, a debug probe
//! ```
//! Each [`Start`] starts a new recording. A [`TimedInput`] is encoded by `postcard`.

mod calls;
mod start;

use core::convert::Infallible;
use core::fmt;
use core::ops::Deref;

use heapless::Vec;
use postcard::ser_flavors::{BufferFull, Flavor};
use quoring_ring::{Kind, Position, Writer};
use serde::{Deserialize, Serialize};

pub use self::start::Start;
use crate::base::capabilities::Capabilities;
use crate::base::members::Members;
use crate::log::capacity::Capacity;
use crate::{
    Chunk, ChunkBatch, ChunkResult, CloseReason, Config, ConfigError, Fingerprint, Instant, Late, LogIndex, LogState,
    NodeId, Progress, Raft, Recovered, Rejection, RequestId, RingBatch, Role, Snapshot, StoreBatch, Timestamp,
};

/// The output of a recording. The node calls it under its lock, so it must not wait.
pub trait Recorder: Sync + fmt::Debug {
    /// Starts a part with this many bytes. With a [`Start`], a new recording starts.
    fn begin(&self, length: usize, is_start: bool);

    /// Adds the next bytes of the part.
    fn write(&self, bytes: &[u8]);
}

/// The first bytes of a recorder in RAM, by which a tool finds it in a dump.
pub const MAGIC: [u8; 8] = *b"QUOREC1\0";
/// The first byte of a part with a [`Start`].
pub const START: u8 = 0;
/// The first byte of a part with a [`TimedInput`].
pub const INPUT: u8 = 1;
/// The first byte of a part with the index and the value of a
/// [`StateDigest`](crate::wire::StateDigest).
pub const DIGEST: u8 = 2;
/// The first byte of a part with [`Recovered::generations`].
pub const GENERATIONS: u8 = 3;
/// The first byte of a part with the arguments of [`Raft::handle_snapshot_generations`].
pub const SNAPSHOT_GENERATIONS: u8 = 4;
/// The first byte of a part with [`Recovered::promise`].
pub const PROMISE: u8 = 5;
/// The only byte of a part that stands for [`Raft::handle_clock_stop`].
pub const CLOCK_STOP: u8 = 6;
/// The first byte of a part with the arguments of [`Raft::transfer_at_once`].
pub const TRANSFER_AT_ONCE: u8 = 7;
/// The first byte of a part with the arguments of [`Raft::set_fit_until`].
pub const FIT_UNTIL: u8 = 8;
/// The first byte of a part with the argument of [`Raft::set_application_timeout`].
pub const APPLICATION_TIMEOUT: u8 = 9;
/// The first byte of a part with [`Recovered::committed`].
pub const STORED_COMMIT: u8 = 10;
/// The first byte of a part with the arguments of [`Raft::handle_unlisted_node`].
pub const UNLISTED_NODE: u8 = 11;
/// The only byte of a part that indicates that [`Config::without_commissioning`] is off.
pub const REQUIRE_COMMISSION: u8 = 12;
/// The first byte of a part with the argument of [`Raft::commission`].
pub const COMMISSION: u8 = 13;
/// The first byte of a part with a time, which earlier releases have written. It has no effect.
pub const LINK_LOSS: u8 = 14;
/// The first byte of a part with the argument of [`Raft::set_has_job`].
pub const HAS_JOB: u8 = 15;
/// The only byte of a part that declares a typed state.
pub const TYPED_STATE: u8 = 16;
/// The first byte of a part that indicates whether the program is degraded.
pub const DEGRADED: u8 = 17;
/// The first byte of a part with the deadline and the end of the first local timer.
pub const LOCAL_TIMER: u8 = 18;
/// The only byte of a part that earlier releases have written. It has no effect.
pub const DEADLINE_CONTEXT: u8 = 19;
/// The only byte of a part that asks for time stamps.
pub const TIME_STAMPS: u8 = 20;
/// The first byte of a part with a time and the new position of the controller's gate.
pub const GATE: u8 = 21;
/// The first byte of a part with the first term for whose leader a controller is not settled.
pub const UNSETTLED_FROM: u8 = 22;
/// The only byte of a part that stands for [`Raft::handle_snapshot_started`].
pub const SNAPSHOT_STARTED: u8 = 23;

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
#[allow(missing_docs)] // The names are self-explanatory.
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

/// The node state, as stored in a recording.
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
            is_recovering: !raft.state().is_voter(),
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
    /// Starts a core, and records it if its configuration has a recorder.
    #[doc(hidden)]
    pub fn start(
        memory: &'a mut Late<Raft<'a>>,
        config: &Config,
        message_limit: usize,
        recovered: &Recovered,
        ring: Writer<'a>,
        peers: &'a mut [Progress],
        now: Instant,
    ) -> Result<Self, ConfigError> {
        Start::record(config, message_limit, recovered, &ring, now);
        let (flushed, applied) = (ring.flushed(), ring.applied());
        let raft = Raft::start(memory, config, message_limit, recovered, ring, peers, now)?;
        write(config.recorder.filter(|_| recovered.promise.0 > 0), PROMISE, &recovered.promise);
        write(config.recorder, STORED_COMMIT, &recovered.committed);
        write(config.recorder, GENERATIONS, &recovered.generations);
        write(config.recorder.filter(|_| !config.without_commissioning), REQUIRE_COMMISSION, &());
        Ok(Self { recorder: config.recorder, raft, now, flushed, applied, summary: Summary::default() })
    }

    /// Records an input, passes it to the core, and records the state if it has changed.
    fn input<R>(&mut self, now: Option<Instant>, input: Input<'_>, call: impl FnOnce(&mut Raft<'a>) -> R) -> R {
        self.recorded(now, |this| this.record(now, input), call)
    }

    /// Records a call that has its own kind of part, and passes it to the core.
    fn part<R>(&mut self, kind: u8, arguments: &impl Serialize, call: impl FnOnce(&mut Raft<'a>) -> R) -> R {
        self.recorded(None, |this| write(this.recorder, kind, arguments), call)
    }

    /// Lets `record` write a part, and makes the call. Records the progress of the other tasks
    /// before it, and the new state after it.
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
        write(self.recorder, INPUT, &TimedInput { elapsed, input });
    }

    fn requests<'c>(&mut self, now: Instant, requests: impl Iterator<Item = (RequestId, &'c [u8])>) {
        if self.recorder.is_some() {
            requests.for_each(|(request, command)| self.record(Some(now), Input::Request { request, command }));
        }
    }
}

/// Records that the application rejects a command.
pub(crate) fn record_rejection(config: &Config, command: &[u8], rejection: Rejection) {
    if config.recorder.is_some() {
        let input = Input::Rejected((config.crc)(0, command), rejection);
        write(config.recorder, INPUT, &TimedInput { elapsed: 0, input });
    }
}

/// Writes a part of a recording.
fn write(recorder: Option<&dyn Recorder>, kind: u8, content: &impl Serialize) {
    let Some(recorder) = recorder else { return };
    let content = (kind, content);
    let Ok(length) = postcard::serialized_size(&content) else { return };
    recorder.begin(length, kind == START);
    // The recorder takes all bytes.
    let _ = postcard::serialize_with_flavor(&content, Pieces { recorder, buffer: Vec::new() });
}

/// Passes encoded bytes to a recorder, several at a time.
struct Pieces<'r> {
    recorder: &'r dyn Recorder,
    buffer: Vec<u8, 32>,
}

impl Flavor for Pieces<'_> {
    type Output = ();
    type PushError = BufferFull;
    type FinalizeError = Infallible;

    fn try_push(&mut self, byte: u8) -> Result<(), BufferFull> {
        if self.buffer.is_full() {
            self.recorder.write(&self.buffer);
            self.buffer.clear();
        }
        self.buffer.push(byte).map_err(|_| BufferFull)
    }

    fn finalize(self) -> Result<(), Infallible> {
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
