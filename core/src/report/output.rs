//! The outputs of the core: what the caller should do.

use quoring_ring::Position;

use crate::base::types::{Fingerprint, LogIndex, NodeId, Term};
use crate::log::snapshot::Snapshot;

/// The result of handling a message.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
#[must_use]
pub enum Handled {
    /// The message was processed, or refused and counted.
    Done,
    /// The term or the checksum of this entry is not in memory. Read it from the store, pass it to
    /// [`Raft::provide_fingerprint`](crate::Raft::provide_fingerprint), and pass the same message
    /// in again.
    NeedsFingerprint(LogIndex),
    /// The message contains a chunk of a snapshot. Write it to the store, then call
    /// [`Raft::handle_chunk`](crate::Raft::handle_chunk). Pass in no other message before that.
    Chunk(Chunk),
    /// The leader's log conflicts with this committed entry, which Raft rules out. One of the two
    /// nodes belongs to another cluster, or was started from an old copy. Call
    /// [`Raft::halt`](crate::Raft::halt).
    CommittedConflict(LogIndex),
    /// Another node with the same id started earlier. Call [`Raft::halt`](crate::Raft::halt).
    DuplicateId,
}

/// The next message to send to a peer.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
#[must_use]
pub enum Transmit {
    /// The buffer starts with a complete message of this length.
    Frame(usize),
    /// The buffer starts with the message's header. Copy these entries from the ring after it,
    /// check that this node still leads the same term, and send the message. If the copy fails,
    /// call [`Raft::retry_from_store`](crate::Raft::retry_from_store). Other peers may get the same
    /// message: see [`Raft::share_append`](crate::Raft::share_append).
    FromRing(RingBatch),
    /// The entries are no longer in the ring. Read them from the store into the buffer, then call
    /// [`Raft::finish_append`](crate::Raft::finish_append), which writes the header.
    FromStore(StoreBatch),
    /// The peer needs entries that were purged. Read this chunk of the snapshot from the store into
    /// the buffer, then call [`Raft::finish_chunk`](crate::Raft::finish_chunk), which writes the
    /// header.
    FromSnapshot(ChunkBatch),
}

/// Entries to copy from the ring.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
#[cfg_attr(feature = "recording", derive(serde::Serialize, serde::Deserialize))]
pub struct RingBatch {
    /// This leader's term. Do not send the entries in a later term.
    pub term: Term,
    /// The position of the entries in the ring.
    pub start: Position,
    /// The offset of the entries in the message.
    pub offset: usize,
    /// The size of the whole message in bytes.
    pub len: usize,
    /// The first entry.
    pub first: LogIndex,
    pub(crate) peer: NodeId,
    pub(crate) pipeline: u32,
    /// The number of entries. No recorded input needs it.
    #[cfg_attr(feature = "recording", serde(skip))]
    pub(crate) count: u16,
}

impl RingBatch {
    /// Returns the size of the records in bytes.
    pub(crate) const fn bytes(&self) -> u32 {
        self.len.wrapping_sub(self.offset) as u32
    }
}

/// Entries to read from the store.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
#[cfg_attr(feature = "recording", derive(serde::Serialize, serde::Deserialize))]
pub struct StoreBatch {
    /// This leader's term. Do not send the entries in a later term.
    pub term: Term,
    /// The first entry.
    pub first: LogIndex,
    /// The last entry that may be sent. Fewer entries are fine.
    pub last: LogIndex,
    /// The offset of the records in the message.
    pub offset: usize,
    /// The maximum size of the records in bytes.
    pub limit: usize,
    /// The fingerprint of the entry before the first one. If it is `None`, read it from the store.
    pub prev_fingerprint: Option<Fingerprint>,
    pub(crate) peer: NodeId,
    pub(crate) pipeline: u32,
}

/// A chunk to read from the store. It starts in the message at
/// [`CHUNK_HEADER`](crate::wire::CHUNK_HEADER).
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
#[cfg_attr(feature = "recording", derive(serde::Serialize, serde::Deserialize))]
pub struct ChunkBatch {
    /// This leader's term. Do not send the chunk in a later term.
    pub term: Term,
    /// The snapshot.
    pub snapshot: Snapshot,
    /// The chunk offset in the snapshot.
    pub offset: u64,
    /// The chunk size in bytes.
    pub len: usize,
    pub(crate) peer: NodeId,
    pub(crate) pipeline: u32,
}

/// A chunk that a follower should write to its store.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
#[cfg_attr(feature = "recording", derive(serde::Serialize, serde::Deserialize))]
pub struct Chunk {
    /// The snapshot.
    pub snapshot: Snapshot,
    /// The chunk offset in the snapshot. At 0 the store starts a new snapshot.
    pub offset: u64,
    /// The chunk offset in the message.
    pub at: usize,
    /// The chunk size in bytes.
    pub len: usize,
}

impl Chunk {
    /// Returns whether this chunk completes the snapshot. The store then finishes it.
    #[cfg_attr(target_pointer_width = "32", inline(never))]
    pub const fn is_last(&self) -> bool {
        self.offset + self.len as u64 == self.snapshot.length
    }
}

/// The result of storing a [`Chunk`].
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
#[cfg_attr(feature = "recording", derive(serde::Serialize, serde::Deserialize))]
pub enum ChunkResult {
    /// The chunk is stored. If it was the last one, the whole snapshot is durable.
    Stored,
    /// The store discarded the snapshot, because its checksum is wrong or another one replaced it.
    /// The leader must send it again from the beginning.
    Discarded,
    /// The store has no space for a snapshot of this size.
    TooLarge,
}

/// Why an append was not processed completely.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Interruption {
    /// The fingerprint of this entry must be read from the store.
    NeedsFingerprint(LogIndex),
    /// The leader's log conflicts with this committed entry, so the node must halt.
    CommittedConflict(LogIndex),
}
