//! The memory of a polled node: as one value for Rust, and piece by piece for the C library.

use core::fmt;

use quoring_core::sessions::{IMAGE_HEADER, SESSION_HEADER, Session};
use quoring_core::wire::APPEND_HEADER;
use quoring_core::{Late, LogState, Progress, RESPONSE_LIMIT, Raft, RequestId};
use quoring_ring::{ALIGN, BorrowedStorage, HEADER, Memory, Storage};

use super::PIECE;
use super::replicator::PeerBuffer;
use super::requests::{RequestSlot, Sender};
use crate::engine::start;
use crate::sizes::{checked_entries, checked_ring};

/// All memory of a polled node, except for its store and its link. Its initial image is all zero,
/// so a static uses no flash.
///
/// | parameter | meaning |
/// |---|---|
/// | `RING` | the size of the log buffer in RAM, in units of 8 bytes: a power of two |
/// | `ENTRIES` | the largest number of entries in that buffer: a power of two |
/// | `PEERS` | the number of other nodes |
/// | `FRAME` | the size of the largest message in bytes |
/// | `REQUESTS` | how many requests may wait for their results; each takes `FRAME` bytes |
/// | `SESSIONS` | the sum of `PARALLEL` of all nodes, or more; the same on all nodes |
/// | `PARALLEL` | the number of commands in flight. If more than 1, they take effect in any order |
///
/// [Tuning](crate::guide::tuning) explains how to choose the first four.
pub struct PlainResources<
    'a,
    const RING: usize,
    const ENTRIES: usize,
    const PEERS: usize,
    const FRAME: usize,
    const REQUESTS: usize = 4,
    const SESSIONS: usize = 8,
    const PARALLEL: usize = 1,
> {
    ring: Storage<RING, ENTRIES>,
    raft: Late<Raft<'a>>,
    peers: [Progress; PEERS],
    sessions: [Session; SESSIONS],
    /// For the receiver, the applier, the log writer and the forwarder.
    task_buffers: [AlignedBuffer<FRAME>; 4],
    peer_buffers: [AlignedBuffer<FRAME>; PEERS],
    commands: [AlignedBuffer<FRAME>; REQUESTS],
    replicators: Late<[PeerBuffer<'a>; PEERS]>,
    slots: Late<[RequestSlot<'a>; REQUESTS]>,
    senders: Late<[Sender; PARALLEL]>,
}

/// A buffer that is aligned, so that it is copied word by word.
#[derive(Clone, Copy)]
#[repr(align(8))]
struct AlignedBuffer<const SIZE: usize>([u8; SIZE]);

/// The same memory without its sizes in the type.
pub struct Parts<'a> {
    pub(super) engine: start::EngineMemory<'a>,
    pub(super) replicators: &'a mut [PeerBuffer<'a>],
    pub(super) slots: &'a mut [RequestSlot<'a>],
    pub(super) senders: &'a mut [Sender],
}

/// The parameters of [`PlainResources`] as values.
#[derive(Clone, Copy, Debug)]
#[expect(missing_docs, reason = "`PlainResources` describes them")]
pub struct Sizes {
    pub ring: usize,
    pub entries: usize,
    pub peers: usize,
    /// The size of the largest message.
    pub frame: usize,
    /// The bytes of a message that the link needs.
    pub trailer: usize,
    pub requests: usize,
    pub sessions: usize,
    pub parallel: usize,
}

impl<
    'a,
    const RING: usize,
    const ENTRIES: usize,
    const PEERS: usize,
    const FRAME: usize,
    const REQUESTS: usize,
    const SESSIONS: usize,
    const PARALLEL: usize,
> PlainResources<'a, RING, ENTRIES, PEERS, FRAME, REQUESTS, SESSIONS, PARALLEL>
{
    const CHECKED: () = {
        start::check_sizes(checked_ring(RING), checked_entries(ENTRIES), PEERS, FRAME, SESSIONS);
        assert!(FRAME >= PIECE, "FRAME must be 64 or more: a piece of the state must fit");
        assert!(REQUESTS <= u8::MAX as usize, "REQUESTS must be below 256: they are counted in 8 bits");
        assert!(PARALLEL >= 1 && PARALLEL <= REQUESTS, "PARALLEL must be 1 to REQUESTS: each command is a request");
        assert!(SESSIONS >= PARALLEL, "SESSIONS must be the sum of PARALLEL of all nodes, or more");
    };

    /// Creates empty resources.
    #[must_use]
    pub const fn new() -> Self {
        const { Self::CHECKED };
        let buffer = AlignedBuffer([0; FRAME]);
        Self {
            ring: Storage::new(),
            raft: Late::Empty,
            peers: [Progress::EMPTY; PEERS],
            sessions: [Session::FREE; SESSIONS],
            task_buffers: [buffer; 4],
            peer_buffers: [buffer; PEERS],
            commands: [buffer; REQUESTS],
            replicators: Late::Empty,
            slots: Late::Empty,
            senders: Late::Empty,
        }
    }

    #[inline(always)]
    pub(crate) fn parts(&'a mut self) -> Parts<'a> {
        let [AlignedBuffer(receiver), AlignedBuffer(applier), AlignedBuffer(log_writer), AlignedBuffer(forwarder)] =
            &mut self.task_buffers;
        Parts {
            engine: start::EngineMemory {
                ring: self.ring.borrowed(),
                raft: &mut self.raft,
                peers: &mut self.peers,
                sessions: &mut self.sessions,
                receiver,
                applier,
                log_writer,
                forwarder,
            },
            replicators: self
                .replicators
                .fill(self.peer_buffers.each_mut().map(|AlignedBuffer(buffer)| PeerBuffer::new(buffer))),
            slots: self.slots.fill(self.commands.each_mut().map(|AlignedBuffer(command)| RequestSlot::new(command))),
            senders: self.senders.fill([Sender::NEW; PARALLEL]),
        }
    }
}

impl<'a> Parts<'a> {
    /// Takes all parts from `memory`. The sizes must be such as [`PlainResources`] accepts, and
    /// `frame` a multiple of 8.
    pub fn take(sizes: &Sizes, memory: &mut impl Memory<'a>) -> Option<Self> {
        let command = sizes.command_limit();
        let bytes = memory.take_bytes((4 + sizes.peers) * sizes.frame + sizes.requests * command);
        // If there was no space, there is none for the next pieces either.
        let mut bytes = bytes.unwrap_or_default();
        let mut take = |len: usize| bytes.split_off_mut(..len).unwrap_or_default();
        let ring = BorrowedStorage::take(sizes.ring, sizes.entries, memory);
        let raft = memory.take_one(|| Late::Empty);
        let peers = memory.take(sizes.peers, || Progress::EMPTY);
        let sessions = memory.take(sizes.sessions, || Session::FREE);
        let replicators = memory.take(sizes.peers, || PeerBuffer::new(take(sizes.frame)));
        let slots = memory.take(sizes.requests, || RequestSlot::new(take(command)));
        let senders = memory.take(sizes.parallel, || Sender::NEW);
        let engine = start::EngineMemory {
            ring: ring?,
            raft: raft?,
            peers: peers?,
            sessions: sessions?,
            receiver: take(sizes.frame),
            applier: take(sizes.frame),
            log_writer: take(sizes.frame),
            forwarder: take(sizes.frame),
        };
        Some(Self { engine, replicators: replicators?, slots: slots?, senders: senders? })
    }
}

impl Sizes {
    /// Returns the size of the largest command, if the ring has room for two messages or more.
    pub const fn command_limit(&self) -> usize {
        Self::command_limit_of(self.frame, self.trailer)
    }

    /// Returns that limit for messages of `frame` bytes, of which the link needs `trailer`.
    pub(crate) const fn command_limit_of(frame: usize, trailer: usize) -> usize {
        let record = frame.saturating_sub(trailer + APPEND_HEADER) / ALIGN * ALIGN;
        record.saturating_sub(HEADER + RequestId::SIZE)
    }

    /// Returns the maximum number of bytes that a snapshot takes besides the state of the
    /// application.
    pub const fn snapshot_overhead(&self) -> usize {
        snapshot_overhead(self.sessions)
    }
}

/// Returns the maximum number of bytes that a snapshot with so many sessions takes besides the
/// state.
pub(crate) const fn snapshot_overhead(sessions: usize) -> usize {
    IMAGE_HEADER + LogState::SIZE + sessions * (SESSION_HEADER + RESPONSE_LIMIT)
}

impl<
    const RING: usize,
    const ENTRIES: usize,
    const PEERS: usize,
    const FRAME: usize,
    const REQUESTS: usize,
    const SESSIONS: usize,
    const PARALLEL: usize,
> Default for PlainResources<'_, RING, ENTRIES, PEERS, FRAME, REQUESTS, SESSIONS, PARALLEL>
{
    fn default() -> Self {
        Self::new()
    }
}

impl<
    const RING: usize,
    const ENTRIES: usize,
    const PEERS: usize,
    const FRAME: usize,
    const REQUESTS: usize,
    const SESSIONS: usize,
    const PARALLEL: usize,
> fmt::Debug for PlainResources<'_, RING, ENTRIES, PEERS, FRAME, REQUESTS, SESSIONS, PARALLEL>
{
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "PlainResources of {} bytes", size_of::<Self>())
    }
}

impl fmt::Debug for Parts<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Parts")
    }
}
