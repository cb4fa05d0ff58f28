//! Appending batches, and opening and erasing pages.

use core::ops::ControlFlow::{self, Break, Continue};

use quoring_core::{EntryId, LogIndex, Term};
use quoring_ring::{Header, Record, extend};

use super::buffers::Buffers;
use super::error::Error;
use super::failure::Failure;
use super::format::MAX_BATCH_BODY;
use super::headers::{Origin, PageHeader};
use super::operation::Operation;
use super::page::{Health, Page, PageState};
use super::records::{Checksums, LiveRecords, RecordCursor};
use super::{EraseFrom, PagedLog};
use quoring_ports::Medium;

/// The place of a new page in the log. [`PageHeader`] describes the fields.
pub(super) struct NewPage {
    pub(super) origin: Origin,
    pub(super) sequence: u32,
    pub(super) first_rank: u32,
    pub(super) last_rank: u32,
    /// The number of the page before.
    pub(super) previous: Option<usize>,
    pub(super) before: EntryId,
}

impl<M: Medium, const MAX_PAGES: usize, const MAX_WORD: usize, const MAX_RECORD: usize, B: Buffers>
    PagedLog<M, MAX_PAGES, MAX_WORD, MAX_RECORD, B>
{
    /// Writes the first records of `batch`, as many as fit now, or makes space for them. After
    /// the returned operation, call [`count_written`](Self::count_written).
    pub(super) fn write(&mut self, batch: &[u8]) -> Result<Operation, Failure<M::Error>> {
        self.progress.written = 0;
        // A merged page replaces its sources. Erase them before the merged page changes.
        if let Some(stale) = self.pages.find(PageState::Stale) {
            return self.wipe(stale);
        }
        if let Some(weak) = self.pages.weak() {
            return self.merge((weak, weak));
        }
        let piece = batch.get(..self.fitting_length(batch)).unwrap_or(batch);
        let Some(head) = self.pages.newest().filter(|_| !piece.is_empty()) else {
            return self.make_space(batch);
        };
        let page = self.pages.get(head);
        let batch_seed = self.io.format.batch_seed(page.seed, self.tail);
        if let Err(error) = self.io.write_batch(self.io.format.base(head) + self.tail, page.batches, batch_seed, piece)
        {
            self.tail = self.io.format.page();
            return self.handle_refusal(error.into(), head, PageState::Live);
        }
        self.progress.written = piece.len();
        Ok(Operation::Sync)
    }

    /// Counts the records of `batch` that the last operation has made durable. If the page does not
    /// contain them, they must be written again.
    pub(super) fn count_written(&mut self, batch: &[u8]) -> Result<(), Failure<M::Error>> {
        let end = self.progress.durable + self.progress.written;
        let piece = batch.get(self.progress.durable..end).unwrap_or_default();
        let Some(head) = self.pages.newest().filter(|_| !piece.is_empty()) else { return Ok(()) };
        let number = self.pages.get(head).batches;
        if !self.holds_batch(head, self.tail, number)? {
            self.tail = self.io.format.page();
            return if self.is_tail_unproven { Ok(()) } else { self.give_up(head, PageState::Live) };
        }
        self.is_tail_unproven = false;
        self.refusals = 0;
        self.progress.durable = end;
        self.tail += self.io.format.extent(piece.len() as u32);
        self.pages.update(head, |page| page.batches = number.saturating_add(1));
        if self.progress.only_extends && end == batch.len() {
            self.track_entries(head, self.progress.last, piece.len() as u32);
            return Ok(());
        }
        self.track_records(head, piece)
    }

    /// Returns the length of the first records of `batch` that fit on the newest page.
    fn fitting_length(&self, batch: &[u8]) -> usize {
        let format = &self.io.format;
        let Some(head) = self.pages.newest() else { return 0 };
        let space = format.page().saturating_sub(self.tail);
        let open = self.can_open();
        if open && batch.len() <= MAX_BATCH_BODY as usize && format.extent(batch.len() as u32) <= space {
            return batch.len();
        }
        let (mut live, mut taken) = (self.pages.get(head).live, 0);
        while let Ok(record) = &Record::parse(batch.get(taken as usize..).unwrap_or_default()) {
            let size = record.bytes.len() as u32;
            let all = taken + size;
            let entry = record.header.kind.is_entry();
            if format.extent(all) > space || all > MAX_BATCH_BODY || entry && !open && !self.leaves_reserve(live, size)
            {
                break;
            }
            taken = all;
            live += if entry { size } else { 0 };
        }
        taken as usize
    }

    /// Returns whether a page with `live` bytes of records still has space for votes after an entry
    /// of `size` bytes.
    fn leaves_reserve(&self, live: u32, size: u32) -> bool {
        let format = &self.io.format;
        format.extent(live) + format.extent(size) + format.reserve() <= format.usable()
    }

    /// Updates the page table for new entries up to `last`, which have `bytes` bytes.
    fn track_entries(&mut self, head: usize, last: EntryId, bytes: u32) {
        let first = self.last.index.next();
        self.hard_state.enter(last.term);
        self.pages.add(head, first, last.index, bytes);
        self.last = last;
    }

    /// Updates the page table for records of any kind.
    fn track_records(&mut self, head: usize, mut piece: &[u8]) -> Result<(), Failure<M::Error>> {
        while let Ok(record) = &Record::parse(piece) {
            self.track(head, &record.header, record.payload);
            piece = piece.get(record.bytes.len()..).unwrap_or_default();
        }
        self.recount_live()
    }

    /// Makes space for the first record of `batch`, which does not fit on the newest page.
    fn make_space(&mut self, batch: &[u8]) -> Result<Operation, Failure<M::Error>> {
        let Ok(record) = &Record::parse(batch) else { return Err(self.io.fail(Error::Full)) };
        if self.can_open() {
            return self.open_page();
        }
        let reserve = if record.header.kind.is_entry() { self.io.format.reserve() } else { 0 };
        let need = self.io.format.extent(record.bytes.len() as u32) + reserve;
        let run = self.find_merge(need).ok_or_else(|| self.full())?;
        self.merge(run)
    }

    /// Returns whether a new page can be opened while another one remains for a merge.
    #[cfg_attr(target_pointer_width = "32", inline(never))]
    pub(super) fn can_open(&self) -> bool {
        self.pages.available() >= 2 && self.sequence < u32::MAX
    }

    /// Opens the next page, or erases one for it.
    fn open_page(&mut self) -> Result<Operation, Failure<M::Error>> {
        let number = match self.find_erased()? {
            Continue(number) => number,
            Break(operation) => return Ok(operation),
        };
        let previous = self.pages.newest();
        let rank = previous.map_or(Some(0), |head| self.pages.get(head).last_rank.checked_add(1));
        let rank = rank.ok_or_else(|| self.io.fail(Error::Exhausted))?;
        let page = NewPage {
            origin: Origin::Opened,
            sequence: self.next_sequence()?,
            first_rank: rank,
            last_rank: rank,
            previous,
            before: self.last,
        };
        if let Err(error) = self.begin_page(number, &page) {
            return self.handle_refusal(error.into(), number, PageState::Stale);
        }
        self.pages.set_state(number, PageState::Live);
        self.continue_at(self.io.format.data());
        // The header must be durable before the first batch.
        Ok(Operation::Sync)
    }

    /// Returns an erased page, or the operation that must come first.
    pub(super) fn find_erased(&mut self) -> Result<ControlFlow<Operation, usize>, Failure<M::Error>> {
        let Some(number) = self.pages.find(PageState::Clean) else {
            return self.clean_one()?.map(Break).ok_or_else(|| self.full());
        };
        if self.is_erased(number)? {
            return Ok(Continue(number));
        }
        self.give_up(number, PageState::Worn)?;
        Ok(Break(Operation::Sync))
    }

    /// Returns the sequence number for a new page.
    pub(super) fn next_sequence(&mut self) -> Result<u32, Failure<M::Error>> {
        self.sequence.checked_add(1).ok_or_else(|| self.io.fail(Error::Exhausted))
    }

    /// Moves the tail to this offset of a page that has just become the newest one.
    pub(super) fn continue_at(&mut self, tail: u32) {
        self.tail = tail;
        self.is_tail_unproven = false;
        self.erase_from = EraseFrom::at(self.io.format.page() / 2);
    }

    /// Writes the mark and the header of an erased page. It does not become live yet.
    pub(super) fn begin_page(&mut self, number: usize, new: &NewPage) -> Result<(), M::Error> {
        // A header whose write fails may be valid, so its number is used up in any case.
        self.sequence = new.sequence;
        self.write_vote_payload(number)?;
        let format = &self.io.format;
        let previous = new.previous.map_or(&Page::NONE, |previous| self.pages.get(previous));
        let header = PageHeader {
            owner: format.owner,
            layout: format.layout,
            word: format.geometry.word,
            ordered: format.geometry.ordered,
            page: format.page(),
            origin: new.origin,
            sequence: new.sequence,
            first_rank: new.first_rank,
            last_rank: new.last_rank,
            previous: previous.sequence,
            previous_batches: previous.batches,
            before: new.before,
            term: self.hard_state.term,
            vote: self.hard_state.flags(),
            incarnation: self.hard_state.incarnation,
            salt: self.salt,
        };
        self.io.write_header(number, &header)?;
        self.has_new_page = true;
        self.pages.update(number, |page| page.take_header(&header, &self.io.format));
        Ok(())
    }

    /// Erases an unused page, or else the oldest page if it may be purged. Returns `None` if there
    /// is neither.
    pub(super) fn clean_one(&mut self) -> Result<Option<Operation>, Failure<M::Error>> {
        let unused = self.pages.find(PageState::Stale).or_else(|| self.pages.find(PageState::Dirty));
        let oldest = || self.pages.oldest().filter(|_| self.pages.droppable() > 0);
        let Some(number) = unused.or_else(oldest) else { return Ok(None) };
        if self.pages.get(number).is(PageState::Dirty) {
            // Replay found no header on this page. If there is one now, the medium does not
            // answer reliably.
            self.io.forget();
            if self.io.header(number)?.is_some() {
                return Err(self.io.fail(Error::Unreliable));
            }
        }
        self.wipe(number).map(Some)
    }

    fn wipe(&mut self, number: usize) -> Result<Operation, Failure<M::Error>> {
        self.read_positions.forget();
        let health = self.pages.get(number).health.after_erase();
        let state = if health == Health::Worn { PageState::Worn } else { PageState::Clean };
        self.pages.set_state(number, state);
        self.pages.update(number, |page| *page = Page { state, health, ..Page::NONE });
        Ok(self.io.wipe(self.io.format.base(number), self.io.format.clear_length())?)
    }

    /// Recounts the live bytes of pages on which entries were replaced.
    pub(super) fn recount_live(&mut self) -> Result<(), Failure<M::Error>> {
        while let Some(number) = self.pages.page_to_recount() {
            self.recount(number)?;
        }
        Ok(())
    }

    /// Recounts the live bytes of a page.
    pub(super) fn recount(&mut self, number: usize) -> Result<(), Failure<M::Error>> {
        let mut live = self.live_records(number, Checksums::Verify);
        let mut bytes = 0;
        while self.io.next_live(&mut live)? {
            bytes += live.cursor.size();
        }
        self.pages.update(number, |page| {
            page.live = bytes;
            page.needs_recount = false;
        });
        Ok(())
    }

    /// Returns an iterator over the live records of a page.
    pub(super) fn live_records(&self, number: usize, checksums: Checksums) -> LiveRecords {
        let page = self.pages.get(number);
        let mut live = LiveRecords::new(RecordCursor::new(self.begin_scan(number), page.batches), page);
        live.cursor.scan.trusted = checksums == Checksums::Trust && !page.torn;
        live
    }
}

/// Returns the id and the size of the entry at the beginning of `records`, if it simply continues
/// the log after `last`. Almost all do.
pub(super) fn next_entry(records: &[u8], last: EntryId) -> Option<(EntryId, usize)> {
    let header = Header::decode(records).ok()?;
    let id = EntryId { term: Term(header.term), index: last.index.next() };
    let continues = header.is_entry_of(id.index.0) && id.term >= last.term;
    (continues && header.size() <= records.len()).then(|| (id, header.size()))
}

/// Returns the full index of an entry that follows entry `last`.
pub(super) fn entry_index(header: &Header, last: LogIndex) -> LogIndex {
    LogIndex(extend(last.0, header.index_low))
}
