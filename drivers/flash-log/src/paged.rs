//! The log on pages of NOR flash, FRAM, MRAM or of a file.

mod append;
mod blank;
mod buffers;
mod create;
mod error;
mod format;
mod inspect;
mod io;
mod mend;
mod merge;
mod operation;
mod pages;
mod polled;
mod promise;
mod read_entry;
mod read_positions;
mod recover;
mod scan;
mod snapshots;
mod steps;
mod wear;
mod worn;

use core::num::NonZeroU32;

use quoring_core::{Capacity, EntryId, HardState, LogIndex, RecoveredRecord, Recovery, RecoveryError, Snapshot, Term};
use quoring_ports::{Defect, LogStore, Medium, ReadError, SnapshotError};
use quoring_ring::{Crc32c, Record};

use self::append::{classify, next_entry};
#[doc(hidden)]
pub use self::buffers::{Arrays, Buffers, Slices};
pub use self::error::{Damage, Error, LayoutError};
pub use self::format::{Layout, Origin, Owner, PageHeader, SnapshotHeader};
pub use self::inspect::{Finding, find_page_header};
use self::io::Io;
use self::operation::Operation;
use self::pages::{PageState, Pages};
use self::read_positions::ReadPositions;
use self::snapshots::Snapshots;
use self::steps::Progress;
pub use self::wear::WearEstimate;

/// A log and two snapshots on a [`Medium`], in constant memory.
///
/// | parameter | is | must be at least |
/// |---|---|---|
/// | `M` | the storage device, such as `nor::Nor` | |
/// | `MAX_PAGES` | length of the page table | [`Layout::log_pages`] |
/// | `MAX_WORD` | bytes of the write buffer | the bytes that the device programs at once |
/// | `MAX_RECORD` | bytes of the largest record, a multiple of 16 | the frame size of the node |
///
/// Leave out `B`. The C library sets it, to choose the sizes at run time.
///
/// ```text
///  medium:  | page 0 | page 1 | ... | page log_pages - 1 | snapshot A | snapshot B |
///  page:    | header | header again | mark | batch | batch | batch | ...    erased |
///  batch:   | header 12 | records, as they are in the ring ... | zeros to the word | sum 4 |
/// ```
///
/// An append writes one batch: the records and 16 bytes. When a page is full, the next erased one
/// is used. The log erases its oldest pages as far as [`purge`](LogStore::purge) allows, and merges
/// pages that hold many replaced entries and old votes.
///
/// # Recovery
/// [`recover`](LogStore::recover) finds everything that was acknowledged, and ignores a batch that
/// a loss of power interrupted. Damage with another cause is [`Error::Corrupt`], and the node does
/// not start. Power may also fail during recovery, any number of times.
///
/// # A new medium
/// Erased flash is an empty log. Pages with other content are refused with [`Error::NotBlank`] and
/// left as they are; [`format`](Self::format) erases them.
///
/// # Cancellation
/// [`read`](LogStore::read) may be cancelled at any time. If a future that writes fails or is
/// dropped, the log refuses further writes until it is recovered.
#[derive(Debug)]
pub struct PagedLog<
    M,
    const MAX_PAGES: usize,
    const MAX_WORD: usize,
    const MAX_RECORD: usize,
    B: Buffers = Arrays<MAX_PAGES, MAX_RECORD>,
> {
    io: Io<M, MAX_WORD, B>,
    pages: Pages<B>,
    /// Bytes of records that are guaranteed to fit on an empty page.
    page_capacity: u32,
    /// The same for the last page, which keeps space for votes.
    last_page_capacity: u32,
    snapshots: Snapshots,
    phase: Phase,
    progress: Progress,
    /// The position of the next batch on the newest page.
    tail: Tail,
    /// The next page is erased in advance when the tail has reached this offset. After a start, the
    /// log first writes half a page: otherwise, a board that restarts again and again would erase
    /// one and the same page each time.
    erase_from: EraseFrom,
    /// A page was begun and not read back yet.
    has_new_page: bool,
    /// The sequence number of the newest page.
    sequence: u32,
    salt: u32,
    last: EntryId,
    hard_state: HardState,
    /// The payload of the newest vote record that has one; zeros for none.
    promise: [u8; 4],
    /// The sequence number of the page whose header the vote came from, during recovery.
    vote_sequence: u32,
    read_positions: ReadPositions,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Phase {
    Opened,
    Running,
    /// A write failed or is in progress.
    Failed,
}

/// An offset in units of 64 bytes, because it takes less memory.
#[derive(Clone, Copy, Debug)]
struct EraseFrom(u16);

impl EraseFrom {
    const NEVER: Self = Self(u16::MAX);

    fn at(offset: u32) -> Self {
        Self(u16::try_from(offset / 64).unwrap_or(u16::MAX))
    }

    fn is_reached(self, offset: u32) -> bool {
        offset / 64 >= u32::from(self.0)
    }
}

/// The position of the next batch. Offsets count from the beginning of the page.
#[derive(Clone, Copy, Debug)]
struct Tail {
    at: u32,
    /// The seed of the checksums of this page's batches.
    seed: u32,
}

impl<M: Medium, const MAX_PAGES: usize, const MAX_WORD: usize, const MAX_RECORD: usize, B: Buffers>
    PagedLog<M, MAX_PAGES, MAX_WORD, MAX_RECORD, B>
{
    /// Replaces the CRC-32C implementation, for example by a hardware unit.
    #[must_use]
    pub const fn with_crc(mut self, crc: Crc32c) -> Self {
        self.io.format.crc = crc;
        self
    }

    /// Mixes `salt` into the checksums of all pages that are written from now on.
    ///
    /// A file needs a random salt at each start: without one, a client could craft a command that
    /// looks like a batch of the log after a loss of power. Flash and FRAM need none. A log with a
    /// salt cannot [tell its board](LogStore::claim).
    #[must_use]
    pub const fn with_salt(mut self, salt: u32) -> Self {
        self.salt = salt;
        self
    }

    /// Returns the medium.
    pub const fn medium(&self) -> &M {
        &self.io.medium
    }

    /// Returns the medium for uses that leave the log's bytes alone. The log notices other changes
    /// only at the next recovery.
    pub const fn medium_mut(&mut self) -> &mut M {
        &mut self.io.medium
    }

    /// Returns the medium and drops the log.
    pub fn into_medium(self) -> M {
        self.io.medium
    }

    /// Returns an estimate of the wear that this configuration causes.
    #[must_use]
    pub const fn wear_estimate(&self) -> WearEstimate {
        let format = &self.io.format;
        WearEstimate { word: format.geometry.word, page: format.geometry.page, log_pages: format.layout.log_pages }
    }

    /// Returns the offset of the mark on a blank medium: one word of bytes that are not blank.
    #[cfg(feature = "std")]
    pub(crate) const fn mark(&self) -> u32 {
        self.io.format.base(1) + self.io.format.mark()
    }

    /// Panics if the page table contradicts itself. For tests.
    #[doc(hidden)]
    pub fn assert_invariants(&self) {
        self.pages.assert_invariants();
        if let Some(head) = self.pages.newest().filter(|_| self.phase == Phase::Running) {
            let page = self.pages.get(head);
            assert_eq!(
                self.tail.seed,
                self.io.format.page_seed(page.sequence, page.salt),
                "the seed of the newest page"
            );
        }
        let numbers = || self.pages.in_order().map(|number| self.pages.get(number));
        for (before, next) in numbers().zip(numbers().skip(1)) {
            assert_eq!(before.last_rank.checked_add(1), Some(next.first_rank), "ranks have no gaps");
        }
        for page in numbers() {
            assert!(page.sequence <= self.sequence && !page.needs_recount);
        }
        // The page that was kept for it may have worn out.
        let available = self.pages.free() + self.pages.droppable() + usize::from(self.pages.has(PageState::Worn));
        assert!(
            self.phase != Phase::Running || self.pages.newest().is_none() || available > 0,
            "one page stays free for a merge"
        );
    }

    /// Resets everything that recovery reads from the medium.
    const fn reset_state(&mut self) {
        (self.sequence, self.vote_sequence, self.has_new_page) = (0, 0, false);
        (self.last, self.hard_state, self.promise) = (EntryId::ZERO, HardState::BLANK, [0; 4]);
        self.read_positions.forget();
    }

    /// Returns the entry before the first one in the log.
    fn start(&self) -> LogIndex {
        self.pages.first_entry().map_or(self.last.index, LogIndex::previous)
    }

    /// Checks that `batch` continues the log. Returns its last entry if it consists of entries only
    /// and replaces none.
    fn check(&self, batch: &[u8]) -> Result<Option<EntryId>, Error<M::Error>> {
        let (mut last, mut rest, mut rises) = (self.last, batch, true);
        while !rest.is_empty() {
            if let Some((id, size)) = next_entry(rest, last).filter(|(_, size)| *size <= self.record_limit()) {
                (last, rest) = (id, rest.get(size..).unwrap_or_default());
                continue;
            }
            let record = Record::parse(rest).map_err(|error| Error::Record(RecoveryError::Record(error)))?;
            let size = record.bytes.len();
            if size > self.record_limit() {
                return Err(Error::TooLarge(size as u32));
            }
            match classify(&record, last.index).ok_or(Error::Record(RecoveryError::InvalidRecord))? {
                RecoveredRecord::Entry(index) => {
                    if index == LogIndex::ZERO || index > last.index.next() {
                        return Err(Error::Record(RecoveryError::Gap));
                    }
                    let term = Term(record.header.term);
                    rises &= index > last.index && term >= last.term;
                    last = EntryId { term, index };
                }
                RecoveredRecord::Reset(before) => (last, rises) = (before, false),
                RecoveredRecord::Vote => rises = false,
            }
            rest = rest.get(size..).unwrap_or_default();
        }
        Ok(rises.then_some(last))
    }

    /// Begins one piece of maintenance.
    fn begin_maintenance(&mut self) -> Result<Option<Operation>, Error<M::Error>> {
        if !self.needs_maintenance() {
            return Ok(None);
        }
        if self.pages.has(PageState::Stale) || self.needs_erased_page() {
            return self.clean_one();
        }
        let format = &self.io.format;
        let run = self.pages.weak().map(|weak| (weak, weak)).or_else(|| self.find_unworn()).or_else(|| {
            let run = self.find_merge(format.reserve() + format.extent(self.io.largest_record()));
            let gains_enough = !self.can_open() && self.merge_gains() >= format.usable() / 4;
            run.filter(|run| run.0 != run.1 || gains_enough || self.hinders_election())
        });
        run.map(|run| self.merge(run)).transpose()
    }

    /// Returns whether the next page should be erased in advance.
    fn needs_erased_page(&self) -> bool {
        self.erase_from.is_reached(self.tail.at) && !self.pages.has(PageState::Clean)
    }

    /// Returns the bytes that become free when the newest page is rewritten without dead records.
    fn merge_gains(&self) -> u32 {
        let live = self.pages.newest().map_or(0, |head| self.pages.get(head).live);
        self.tail.at.saturating_sub(self.io.format.data() + self.io.format.extent(live))
    }

    /// Returns the bytes of records that are guaranteed to fit into `rest` bytes of the newest page
    /// and `pages` empty ones. The last page keeps space for votes.
    fn guaranteed(&self, pages: usize, rest: u32) -> u64 {
        let (format, largest) = (&self.io.format, self.io.largest_record());
        match pages.checked_sub(1) {
            Some(full) => {
                full as u64 * self.page_capacity as u64
                    + (self.last_page_capacity + format.guaranteed(rest, largest)) as u64
            }
            None => format.guaranteed(rest.saturating_sub(format.vote_reserve()), largest) as u64,
        }
    }
}

impl<M: Medium, const MAX_PAGES: usize, const MAX_WORD: usize, const MAX_RECORD: usize, B: Buffers> LogStore
    for PagedLog<M, MAX_PAGES, MAX_WORD, MAX_RECORD, B>
{
    type Error = Error<M::Error>;

    /// Writes nothing, except for one word on a blank medium.
    async fn recover(&mut self, log: &mut Recovery) -> Result<(), Self::Error> {
        self.begin_recovery();
        while let Some(operation) = self.step_recovery(log)? {
            self.io.finish(operation).await?;
        }
        Ok(())
    }

    fn claim(&mut self, board: NonZeroU32) -> Result<(), Self::Error> {
        self.salt_with_board(board.get())
    }

    async fn append(&mut self, batch: &[u8]) -> Result<(), Self::Error> {
        self.begin_write()?;
        while let Some(operation) = self.step_append(batch)? {
            self.io.finish(operation).await?;
        }
        Ok(())
    }

    async fn read(&mut self, index: LogIndex, buffer: &mut [u8]) -> Result<usize, ReadError<Self::Error>> {
        self.read_entry(index, buffer)
    }

    fn record_limit(&self) -> usize {
        self.io.max_read() as usize
    }

    fn worn_pages(&self) -> u16 {
        self.count_worn() as u16
    }

    fn defect(error: &Self::Error) -> Option<Defect> {
        error.defect()
    }

    fn capacity(&self) -> Capacity {
        let all = self.pages.usable();
        let pages = (self.pages.free() + self.pages.droppable()).saturating_sub(1);
        let rest = self.pages.newest().map_or(0, |_| self.io.format.page().saturating_sub(self.tail.at));
        Capacity {
            total: self.guaranteed(all.saturating_sub(1), 0),
            free: self.guaranteed(pages, rest),
            start: self.start(),
        }
    }

    /// Ignores a lower limit if votes would no longer fit.
    fn purge(&mut self, index: LogIndex) {
        if index >= self.pages.purge_limit() || self.pages.free() + self.pages.droppable_below(index) >= 2 {
            self.pages.set_purge_limit(index);
        }
    }

    fn needs_maintenance(&self) -> bool {
        self.pages.has(PageState::Stale)
            || self.needs_erased_page()
            || !self.can_open()
            || self.hinders_election()
            || self.hinders_replication()
            || self.pages.weak().is_some()
    }

    async fn maintain(&mut self) -> Result<bool, Self::Error> {
        self.begin_write()?;
        while let Some(operation) = self.step_maintenance()? {
            self.io.finish(operation).await?;
        }
        Ok(self.progress.has_begun())
    }

    fn snapshot_limit(&self) -> u64 {
        u64::from(self.io.format.slot_bytes())
    }

    async fn begin_snapshot(&mut self, last: EntryId) -> Result<(), Self::Error> {
        self.begin_write()?;
        while let Some(operation) = self.step_begin_snapshot(last)? {
            self.io.finish(operation).await?;
        }
        Ok(())
    }

    async fn write_snapshot(
        &mut self,
        last: EntryId,
        offset: u64,
        bytes: &[u8],
    ) -> Result<(), SnapshotError<Self::Error>> {
        self.begin_write()?;
        while let Some(operation) = self.step_write_snapshot(last, offset, bytes)? {
            self.io.finish(operation).await?;
        }
        Ok(())
    }

    async fn finish_snapshot(&mut self, snapshot: &Snapshot) -> Result<(), SnapshotError<Self::Error>> {
        self.begin_write()?;
        while let Some(operation) = self.step_finish_snapshot(snapshot)? {
            self.io.finish(operation).await?;
        }
        Ok(())
    }

    async fn read_snapshot(
        &mut self,
        snapshot: &Snapshot,
        offset: u64,
        buffer: &mut [u8],
    ) -> Result<usize, SnapshotError<Self::Error>> {
        self.snapshots.read(&mut self.io, (snapshot, offset), buffer).map_err(|error| error.map_store(Error::Medium))
    }
}
