//! A log in a folder, for hosts with a file system.

mod board;
mod doubt;
mod error;
mod folder;
mod header;
mod medium;
mod named;
mod sync_thread;
#[cfg(test)]
mod tests;

use std::hash::{BuildHasher, Hasher, RandomState};
use std::num::NonZeroU32;
use std::path::Path;
use std::sync::Arc;
use std::task::Poll;
use std::{fmt, mem};

use quoring_core::{Capacity, ClusterId, EntryId, LogIndex, NodeId, Recovery, Snapshot};
use quoring_ports::{LogStore, Medium, PolledStore, ReadError, SnapshotError, Write, WriteError};

use self::doubt::Doubt;
pub use self::error::Error;
use self::folder::Folder;
pub use self::folder::create_private_folder;
use self::header::{FileHeader, RESERVED};
pub use self::medium::FileMedium;
use self::medium::WORD;
pub use self::named::IoError;
use crate::paged::{self, Layout, LayoutError, Owner, PagedLog};

/// The largest number of log pages in a file.
pub const PAGES: usize = 256;

/// Bytes of the largest possible record.
pub const LARGEST: usize = quoring_ring::record_size(u16::MAX as usize);

/// A log in a folder of its own.
///
/// ```text
/// lock   is locked while the log is open; not empty once there is a log
/// log    | file header | pages of the log | snapshot | snapshot |
/// board  the number of the machine, if its clock has one, and the birth times of the files
/// ```
///
/// A copy of the folder does not open, because its node would have forgotten votes and commands.
/// To move the only copy to another machine or file system, delete `board`.
///
/// The pages have the same format as on flash: see [`PagedLog`].
///
/// On Unix, new files have mode 600, and new folders and their new parents 700. Opening a log
/// removes the group and other permissions of `log` and `lock`, if this user can change them.
///
/// # A full disk
/// The file has its full size from creation. Whether a full disk can stop a running node depends on
/// the file system:
///
/// | file system | a full disk |
/// |---|---|
/// | ext4, XFS | does no harm: they write to the place that the file already has |
/// | btrfs | does no harm: a new log turns copy on write off |
/// | btrfs after a snapshot of the volume, or with a log that 0.1.0 created | stops the node |
/// | others that copy on write, such as ZFS | stops the node: give the log a partition of its own |
///
/// # Writes at startup
/// After a failed sync, the page cache may contain data that is not on the disk. So a start
/// rewrites what the last run may have written last: one batch, the newest snapshot, and the
/// headers of free pages. With `quoring::new`, a start that is refused writes none of it.
///
/// # Blocking writes
/// An append is one write and one `fdatasync`, and a few more when a page is full. They **block the
/// thread**, unless you use [`with_sync_thread`](Self::with_sync_thread).
///
/// If the log is lost or damaged, start the node with an empty folder. It recovers from the other
/// nodes before it votes.
///
/// `MAX_RECORD` is the size of the largest record. The size of the node's largest message is
/// enough.
#[derive(Debug)]
pub struct FileLog<const MAX_RECORD: usize = LARGEST> {
    log: Pages<FileMedium, MAX_RECORD>,
    path: Arc<Path>,
    folder: Folder,
    /// What the last replay has left to be rewritten.
    doubt: Option<Doubt>,
    /// Whether the next replay leaves that to `finish_repairs`.
    defers_repairs: bool,
}

type Pages<M, const MAX_RECORD: usize> = PagedLog<M, PAGES, { WORD as usize }, MAX_RECORD>;

/// The size of a [`FileLog`], which never changes.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct FileSize {
    /// Bytes of a page: a multiple of 16, at least 1.25 times the largest record plus 512 bytes.
    /// The log removes old entries by whole pages.
    pub page: u32,
    /// Pages of the log: 3 to [`PAGES`].
    pub log_pages: u16,
    /// Pages of each of the two snapshots. With 0 there are no snapshots, and the log keeps all
    /// entries.
    pub snapshot_pages: u16,
}

impl FileSize {
    /// Returns a size with pages of `page` bytes. The fields document which values are allowed.
    #[must_use]
    pub const fn new(page: u32, log_pages: u16, snapshot_pages: u16) -> Self {
        Self { page, log_pages, snapshot_pages }
    }

    /// Returns the number of pages of the log and both snapshots.
    const fn pages(&self) -> u32 {
        self.log_pages as u32 + 2 * self.snapshot_pages as u32
    }

    /// Returns the size of the file in bytes.
    const fn file(&self) -> u64 {
        RESERVED as u64 + self.page as u64 * self.pages() as u64
    }
}

impl Default for FileSize {
    /// Returns the size of 16 MiB for the log, with pages for records of any size, and of 4 MiB for
    /// each snapshot.
    fn default() -> Self {
        Self { page: 128 << 10, log_pages: 128, snapshot_pages: 32 }
    }
}

impl fmt::Display for FileSize {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { page, log_pages, snapshot_pages } = self;
        write!(f, "{log_pages} log pages and {snapshot_pages} pages per snapshot, of {page} bytes each")
    }
}

impl<const MAX_RECORD: usize> FileLog<MAX_RECORD> {
    /// Opens the log of `node` in `folder`, and creates it if there never was one. Call
    /// [`recover`](LogStore::recover) before anything else.
    ///
    /// # Errors
    /// The folder is unusable or open elsewhere, its log is missing or damaged, or the log has
    /// another owner, version or size.
    pub fn open(folder: impl AsRef<Path>, cluster: ClusterId, node: NodeId, size: FileSize) -> Result<Self, Error> {
        Self::open_as(folder.as_ref(), FileHeader { owner: Owner { cluster, node }, size }, false)
    }

    /// Opens the log of `node` in `folder`, which must exist. Use it if the folder is on a separate
    /// disk: if that is not mounted, [`open`](Self::open) would create a new log.
    ///
    /// # Errors
    /// The same as for [`open`](Self::open), and [`Error::Missing`] if there is no log.
    pub fn open_existing(
        folder: impl AsRef<Path>,
        cluster: ClusterId,
        node: NodeId,
        size: FileSize,
    ) -> Result<Self, Error> {
        Self::open_as(folder.as_ref(), FileHeader { owner: Owner { cluster, node }, size }, true)
    }

    /// Starts a thread for the syncs of this log, so that the node can work while the disk does.
    ///
    /// The log calls `is_wanted` before each sync, and syncs by itself if the result is `false`.
    /// That saves two wake-ups. Use `|| true` if the disk is slow; otherwise return whether several
    /// clients are waiting.
    ///
    /// # Errors
    /// The process cannot start another thread or open another file.
    pub fn with_sync_thread(mut self, is_wanted: fn() -> bool) -> Result<Self, Error> {
        self.log.medium_mut().start_sync_thread(is_wanted)?;
        Ok(self)
    }

    /// Lets the log call `report` for each read, write or sync that the system refuses. A node that
    /// halts for such an error knows neither the file nor the cause.
    #[must_use]
    pub fn with_error_report(mut self, report: fn(&IoError)) -> Self {
        self.log.medium_mut().report = report;
        self
    }

    /// Returns the number of the machine that has [claimed](LogStore::claim) the log, or 0.
    ///
    /// # Errors
    /// The file `board` cannot be read.
    #[doc(hidden)]
    pub fn board(&self) -> Result<u32, Error> {
        self.folder.board()
    }

    fn open_as(folder: &Path, header: FileHeader, existing: bool) -> Result<Self, Error> {
        let folder = Folder::open(folder, existing)?;
        let medium = folder.log::<MAX_RECORD>(header)?;
        let path = Arc::clone(&medium.file.path);
        let salt = RandomState::new().build_hasher().finish() as u32;
        Ok(Self { log: pages(medium, &header)?.with_salt(salt), path, folder, doubt: None, defers_repairs: false })
    }

    fn begin_replay(&mut self) -> Result<(), Error> {
        self.doubt = Some(Doubt::find(&mut self.log)?);
        Ok(())
    }

    fn end_replay(&mut self) -> Result<(), Error> {
        if mem::take(&mut self.defers_repairs) { Ok(()) } else { self.finish_repairs() }
    }
}

/// Creates the log on the pages of a medium.
fn pages<M: Medium, const RECORD: usize>(medium: M, header: &FileHeader) -> Result<Pages<M, RECORD>, LayoutError> {
    let FileSize { log_pages, snapshot_pages, .. } = header.size;
    PagedLog::new(medium, header.owner, Layout { log_pages, snapshot_pages })
}

impl<const MAX_RECORD: usize> LogStore for FileLog<MAX_RECORD> {
    type Error = Error;

    async fn recover(&mut self, log: &mut Recovery) -> Result<(), Error> {
        self.begin_replay()?;
        self.log.recover(log).await.map_err(in_file(&self.path))?;
        self.end_replay()
    }

    fn defer_repairs(&mut self) {
        self.defers_repairs = true;
    }

    fn finish_repairs(&mut self) -> Result<(), Error> {
        let Some(doubt) = self.doubt.take() else { return Ok(()) };
        Ok(self.log.medium_mut().settle(doubt)?)
    }

    fn claim(&mut self, board: NonZeroU32) -> Result<(), Error> {
        self.folder.claim(board.get())
    }

    async fn append(&mut self, batch: &[u8]) -> Result<(), Error> {
        self.log.append(batch).await.map_err(in_file(&self.path))
    }

    async fn read(&mut self, index: LogIndex, buffer: &mut [u8]) -> Result<usize, ReadError<Error>> {
        self.log.read(index, buffer).await.map_err(|error| error.map_store(in_file(&self.path)))
    }

    fn record_limit(&self) -> usize {
        self.log.record_limit()
    }

    fn capacity(&self) -> Capacity {
        self.log.capacity()
    }

    fn purge(&mut self, index: LogIndex) {
        self.log.purge(index);
    }

    fn needs_maintenance(&self) -> bool {
        self.log.needs_maintenance()
    }

    async fn maintain(&mut self) -> Result<bool, Error> {
        self.log.maintain().await.map_err(in_file(&self.path))
    }

    fn snapshot_limit(&self) -> u64 {
        self.log.snapshot_limit()
    }

    async fn begin_snapshot(&mut self, last: EntryId) -> Result<(), Error> {
        self.log.begin_snapshot(last).await.map_err(in_file(&self.path))
    }

    async fn write_snapshot(&mut self, last: EntryId, offset: u64, bytes: &[u8]) -> Result<(), SnapshotError<Error>> {
        self.log.write_snapshot(last, offset, bytes).await.map_err(|error| error.map_store(in_file(&self.path)))
    }

    async fn finish_snapshot(&mut self, snapshot: &Snapshot) -> Result<(), SnapshotError<Error>> {
        self.log.finish_snapshot(snapshot).await.map_err(|error| error.map_store(in_file(&self.path)))
    }

    async fn read_snapshot(
        &mut self,
        snapshot: &Snapshot,
        offset: u64,
        buffer: &mut [u8],
    ) -> Result<usize, SnapshotError<Error>> {
        self.log.read_snapshot(snapshot, offset, buffer).await.map_err(|error| error.map_store(in_file(&self.path)))
    }
}

/// Each write blocks until it is durable. Use no [sync thread](FileLog::with_sync_thread) here: the
/// log would wait for it in a busy loop.
impl<const MAX_RECORD: usize> PolledStore for FileLog<MAX_RECORD> {
    fn blocking_recover(&mut self, log: &mut Recovery) -> Result<(), Error> {
        self.begin_replay()?;
        self.log.blocking_recover(log).map_err(in_file(&self.path))?;
        self.end_replay()
    }

    fn poll_write(&mut self, write: &Write<'_>) -> Poll<Result<bool, WriteError>> {
        self.log.poll_write(write)
    }

    fn blocking_read(&mut self, index: LogIndex, buffer: &mut [u8]) -> Result<usize, ReadError<()>> {
        self.log.blocking_read(index, buffer)
    }

    fn blocking_read_snapshot(
        &mut self,
        snapshot: &Snapshot,
        offset: u64,
        buffer: &mut [u8],
    ) -> Result<usize, SnapshotError<()>> {
        self.log.blocking_read_snapshot(snapshot, offset, buffer)
    }
}

/// Adds the path of the file to an error.
fn in_file(path: &Arc<Path>) -> impl Fn(paged::Error<IoError>) -> Error {
    |error| match error {
        paged::Error::Medium(error) => Error::Io(error),
        error => Error::Log { path: Arc::clone(path), error },
    }
}
