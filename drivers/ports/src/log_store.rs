//! The storage of the replicated log.

use core::fmt::Debug;
use core::num::NonZeroU32;

use quoring_core::{Capacity, EntryId, LogIndex, Recovery, Snapshot};

use crate::medium::Defect;

/// The storage of a node's log and of its two newest snapshots.
///
/// A *record* is a 16-byte header and a payload, padded to 16 bytes; `quoring-ring` defines it as
/// `Record`. It is self-describing and position-independent. The store keeps records of three kinds
/// in one order:
///
/// - An *entry* with index `i` replaces everything that the log contained from `i` on.
/// - A *vote* has no index. It contains term, vote and incarnation, and sometimes a payload.
/// - A *reset* record invalidates all entries before it. The log continues after the entry that it
///   names.
///
/// # Contract
/// 1. **Durable**: when [`append`](Self::append) returns `Ok`, the batch survives power loss.
/// 2. **Prefix-ordered**: if [`recover`](Self::recover) finds any byte of a batch, it finds all
///    earlier batches whole. The tail may be torn, but nothing before it may be missing.
/// 3. **Nothing invented**: replay yields only records that were appended, in their order, each
///    at most once.
/// 4. **Fail-stop**: after an error that carries [`Error`](Self::Error), the node halts and calls
///    nothing but the two methods that read. Part of what was being written may be durable.
/// 5. **Canceled writes**: when the future of a method that writes is dropped before it is done,
///    any prefix of the write may be durable. The store is used again only after `recover`.
/// 6. **Newest**: [`read`](Self::read) returns the newest record of an index, never a truncated
///    one.
/// 7. **Purged**: only entries that [`purge`](Self::purge) allowed may be removed, the oldest
///    first. Term, vote and the highest incarnation are never removed.
/// 8. **Two snapshots**: the newest finished snapshot stays whole while the next one is written,
///    even if that fails.
/// 9. **Reserved space**: a vote or a reset record always fits, however many entries the store
///    contains.
/// 10. **Payload of a vote**: the payload of the newest vote that has one survives purges and
///     resets. If the record itself is removed, `recover` passes the payload to
///     [`Recovery::removed_promise`] and [`Recovery::removed_commit`], before any later vote. If a
///     store breaks this rule, two boards can drive the output (split brain) after the election
///     timeout was shortened, and a follower with a full log can stop the cluster. Only the commit
///     index may be forgotten at a reset.
///
/// A store that never purges and keeps no snapshots needs the first three methods only.
// The futures need not be `Send`: each task runs where its executor is.
#[allow(async_fn_in_trait)]
pub trait LogStore {
    /// The medium's error.
    type Error: Debug;

    /// Reads the log: passes the newest snapshot, the beginning of the log and each record to
    /// `log`, oldest first. `log` checks and numbers them. A torn tail is skipped forever. Called
    /// before everything else. It may be called again, also after appends.
    ///
    /// # Errors
    /// The medium cannot be read, or contains something other than a log with a torn tail. The node
    /// does not start; nothing was lost.
    async fn recover(&mut self, log: &mut Recovery) -> Result<(), Self::Error>;

    /// Marks the log as that of this [board](crate::Clock::board), so that a copy of it does not
    /// start on another one. Called after [`recover`](Self::recover) if the board has a number. A
    /// store that wraps another one must pass the call on.
    ///
    /// # Errors
    /// The log is that of another board. The node does not start; nothing was changed.
    fn claim(&mut self, board: NonZeroU32) -> Result<(), Self::Error> {
        let _ = board;
        Ok(())
    }

    /// Asks the store to let other tasks run between two erases of one write, such as a task that
    /// feeds a watchdog. The node itself pauses after a write that [has erased](Self::take_erased).
    fn pause_between_erases(&mut self) {}

    /// Lets the next [`recover`](Self::recover) leave its writes to
    /// [`finish_repairs`](Self::finish_repairs), so that a start which is refused writes nothing. A
    /// store that wraps another one passes on both calls, or neither.
    fn defer_repairs(&mut self) {}

    /// Does the writes that were deferred. Called when the start is accepted, before the node acts
    /// on what it has read.
    ///
    /// # Errors
    /// The medium failed. The node does not start.
    fn finish_repairs(&mut self) -> Result<(), Self::Error> {
        Ok(())
    }

    /// Makes `batch`, one or more whole records, durable.
    ///
    /// # Errors
    /// The medium failed or is full. The node halts.
    async fn append(&mut self, batch: &[u8]) -> Result<(), Self::Error>;

    /// Copies the whole record of entry `index` into `buffer` and returns its length in bytes.
    ///
    /// # Errors
    /// The entry is not there, does not fit, or cannot be read.
    async fn read(&mut self, index: LogIndex, buffer: &mut [u8]) -> Result<usize, ReadError<Self::Error>>;

    /// Returns the capacity of the log, and where it starts.
    fn capacity(&self) -> Capacity {
        Capacity::UNLIMITED
    }

    /// Size in bytes of the largest record that [`append`](Self::append) takes. A node whose
    /// records can be larger does not start.
    fn record_limit(&self) -> usize {
        usize::MAX
    }

    /// The number of parts of the medium that the store has retired since startup, because they no
    /// longer retain what is written to them. Replace the medium soon if it is above 0.
    fn worn_pages(&self) -> u16 {
        0
    }

    /// The defect of the medium that `error` stands for, if any. The node names it when it halts.
    fn defect(error: &Self::Error) -> Option<Defect> {
        let _ = error;
        None
    }

    /// Allows the store to remove entries up to `index`, which a durable snapshot covers. The store
    /// removes them when it needs the space. A later call replaces an earlier one.
    ///
    /// After [`recover`](Self::recover), a store may remove what its newest snapshot covers, except
    /// for the last entry of it: the log may contradict that one.
    fn purge(&mut self, index: LogIndex) {
        let _ = index;
    }

    /// Whether [`maintain`](Self::maintain) has something to do now. A store that implements one of
    /// the two must implement both.
    fn needs_maintenance(&self) -> bool {
        false
    }

    /// Does one piece of maintenance in advance, such as erasing the next page, and returns whether
    /// it did. Called when nothing waits to be appended.
    ///
    /// # Errors
    /// The medium failed. The node halts.
    async fn maintain(&mut self) -> Result<bool, Self::Error> {
        Ok(false)
    }

    /// Returns whether an erase of flash has ended since the last call. The node then checks that
    /// [its clock kept running](crate::Clock::shortest_erase), and lets other tasks run. A store
    /// that wraps another one must pass the call on.
    fn take_erased(&mut self) -> bool {
        false
    }

    /// Size in bytes of the largest snapshot; 0 if this store keeps none.
    fn snapshot_limit(&self) -> u64 {
        0
    }

    /// Starts a snapshot that covers the log up to `last`. It replaces the older of the two
    /// snapshots, and of one that is unfinished.
    ///
    /// # Errors
    /// The medium failed. The node halts.
    async fn begin_snapshot(&mut self, last: EntryId) -> Result<(), Self::Error> {
        let _ = last;
        Ok(())
    }

    /// Writes the next bytes of that snapshot. `offset` is the number of bytes written so far.
    ///
    /// # Errors
    /// See [`SnapshotError`].
    async fn write_snapshot(
        &mut self,
        last: EntryId,
        offset: u64,
        bytes: &[u8],
    ) -> Result<(), SnapshotError<Self::Error>> {
        let _ = (last, offset, bytes);
        Err(SnapshotError::TooLarge)
    }

    /// Makes that snapshot durable and the newest one, if its length and checksum are those of the
    /// bytes written.
    ///
    /// # Errors
    /// See [`SnapshotError`]; [`Superseded`](SnapshotError::Superseded) also if the newest snapshot
    /// covers as much or more.
    async fn finish_snapshot(&mut self, snapshot: &Snapshot) -> Result<(), SnapshotError<Self::Error>> {
        let _ = snapshot;
        Err(SnapshotError::TooLarge)
    }

    /// Copies bytes of a finished snapshot from `offset` on into `buffer`, as many as there are and
    /// fit, and returns their number.
    ///
    /// # Errors
    /// [`SnapshotError::Superseded`] if neither of the two is this one.
    async fn read_snapshot(
        &mut self,
        snapshot: &Snapshot,
        offset: u64,
        buffer: &mut [u8],
    ) -> Result<usize, SnapshotError<Self::Error>> {
        let _ = (snapshot, offset, buffer);
        Err(SnapshotError::Superseded)
    }
}

/// Why a snapshot was not written or read.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum SnapshotError<E> {
    /// Another snapshot has replaced it.
    Superseded,
    /// It has more bytes than [`LogStore::snapshot_limit`].
    TooLarge,
    /// The bytes do not continue those that were written before, or the length or the checksum of
    /// the snapshot is wrong, or the medium has not stored them.
    Mismatch,
    /// The medium failed. The node halts.
    Store(E),
}

impl<E> SnapshotError<E> {
    /// Converts the medium's error.
    pub fn map_store<F>(self, convert: impl FnOnce(E) -> F) -> SnapshotError<F> {
        match self {
            Self::Superseded => SnapshotError::Superseded,
            Self::TooLarge => SnapshotError::TooLarge,
            Self::Mismatch => SnapshotError::Mismatch,
            Self::Store(error) => SnapshotError::Store(convert(error)),
        }
    }
}

impl<E> From<E> for SnapshotError<E> {
    fn from(error: E) -> Self {
        Self::Store(error)
    }
}

/// Why an entry was not read from the store.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum ReadError<E> {
    /// The store does not contain this index (truncated since, or never written): ask the core
    /// again what to do.
    Missing,
    /// The record has this many bytes, more than fit into the buffer. The buffer contains the first
    /// ones.
    TooSmall(usize),
    /// The medium failed.
    Store(E),
}

impl<E> ReadError<E> {
    /// Converts the medium's error.
    pub fn map_store<F>(self, convert: impl FnOnce(E) -> F) -> ReadError<F> {
        match self {
            Self::Missing => ReadError::Missing,
            Self::TooSmall(size) => ReadError::TooSmall(size),
            Self::Store(error) => ReadError::Store(convert(error)),
        }
    }
}

impl<E> From<E> for ReadError<E> {
    fn from(error: E) -> Self {
        Self::Store(error)
    }
}
