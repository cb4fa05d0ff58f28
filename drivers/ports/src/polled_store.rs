//! The log storage for a polled node, which has no executor.

use core::task::Poll;

use quoring_core::{LogIndex, Recovery, Snapshot};

use crate::log_store::{LogStore, ReadError, SnapshotError};
use crate::medium::Defect;

/// A [`LogStore`] that a main loop can use: its reads block, and a slow write is polled until it is
/// done. The contract is the same.
pub trait PolledStore: LogStore {
    /// Reads the log as [`LogStore::recover`] does, and blocks until it is done.
    ///
    /// # Errors
    /// Those of [`LogStore::recover`].
    fn blocking_recover(&mut self, log: &mut Recovery) -> Result<(), Self::Error>;

    /// Starts or continues a write. While it is pending, the node repeats it with the same value,
    /// and neither reads nor writes anything else. It is pending at least once after each erase:
    /// the node then returns to the program, which can feed its watchdog.
    ///
    /// Returns the result of [`LogStore::maintain`] for [`Write::Maintain`], and otherwise `true`.
    ///
    /// # Errors
    /// See [`WriteError`].
    fn poll_write(&mut self, write: &Write<'_>) -> Poll<Result<bool, WriteError>>;

    /// Reads an entry as [`LogStore::read`] does, and blocks until it is done.
    ///
    /// # Errors
    /// Those of [`LogStore::read`].
    fn blocking_read(&mut self, index: LogIndex, buffer: &mut [u8]) -> Result<usize, ReadError<()>>;

    /// Reads a snapshot as [`LogStore::read_snapshot`] does, and blocks until it is done.
    ///
    /// # Errors
    /// Those of [`LogStore::read_snapshot`].
    fn blocking_read_snapshot(
        &mut self,
        snapshot: &Snapshot,
        offset: u64,
        buffer: &mut [u8],
    ) -> Result<usize, SnapshotError<()>>;
}

/// A write to the store.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Write<'w> {
    /// [`LogStore::append`] with these records.
    Append(&'w [u8]),
    /// [`LogStore::maintain`].
    Maintain,
    /// The next bytes of a snapshot.
    Snapshot(SnapshotPiece<'w>),
}

/// The next bytes of a snapshot. They stand for up to three calls: [`LogStore::begin_snapshot`] at
/// offset 0, [`LogStore::write_snapshot`], and [`LogStore::finish_snapshot`] if they are the last.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct SnapshotPiece<'p> {
    /// The snapshot. Its length and its checksum count only in the last piece.
    pub snapshot: &'p Snapshot,
    /// The number of bytes before this piece.
    pub offset: u64,
    /// The bytes. The last piece may have none.
    pub bytes: &'p [u8],
    /// Whether the snapshot ends with this piece.
    pub is_last: bool,
}

/// Why a [`Write`] has failed. [`SnapshotError::Store`] is a failure of the medium, with its defect
/// if that is known. The other reasons concern only snapshots.
pub type WriteError = SnapshotError<Option<Defect>>;
