//! Appending batches, and beginning and erasing pages.

use quoring_core::{EntryId, LogIndex, RecoveredRecord, Term};
use quoring_ring::{Header, Kind, Record, Records, extend};

use super::buffers::Buffers;
use super::error::Error;
use super::format::{MAX_BATCH_BODY, Origin, PageHeader};
use super::operation::Operation;
use super::pages::{Page, PageState};
use super::recover::corrupt;
use super::scan::{LiveRecords, PageScan, RecordCursor};
use super::{Damage, EraseFrom, PagedLog, Tail};
use quoring_ports::Medium;

impl<M: Medium, const MAX_PAGES: usize, const MAX_WORD: usize, const MAX_RECORD: usize, B: Buffers>
    PagedLog<M, MAX_PAGES, MAX_WORD, MAX_RECORD, B>
{
    /// Writes the first records of `batch`, as many as fit now, or makes space for them. Returns
    /// the number of bytes written. After the returned operation, call
    /// [`count_written`](Self::count_written).
    pub(super) fn write(&mut self, batch: &[u8]) -> Result<(Operation, usize), Error<M::Error>> {
        // A merged page replaces its sources. Erase them before the merged page changes.
        if let Some(stale) = self.pages.find(PageState::Stale) {
            return Ok((self.wipe(stale)?, 0));
        }
        if let Some(weak) = self.pages.weak() {
            return Ok((self.merge((weak, weak))?, 0));
        }
        let piece = batch.get(..self.fitting_length(batch)).unwrap_or(batch);
        let Some(head) = self.pages.newest().filter(|_| !piece.is_empty()) else {
            return Ok((self.make_space(batch)?, 0));
        };
        let (format, Tail { at, seed }) = (&self.io.format, self.tail);
        let (batch_seed, base) = (format.batch_seed(seed, at), format.base(head));
        self.io.write_batch(base + at, self.pages.get(head).batches, batch_seed, piece)?;
        Ok((Operation::Sync, piece.len()))
    }

    /// Counts the first `written` bytes of `batch`, which are durable now, and returns the rest. If
    /// the page does not hold them, they must be written again.
    ///
    /// `last` is the last entry if `batch` consists of entries that only extend the log. Their
    /// records need not be parsed one by one then.
    pub(super) fn count_written<'b>(
        &mut self,
        batch: &'b [u8],
        written: usize,
        last: Option<EntryId>,
    ) -> Result<&'b [u8], Error<M::Error>> {
        let Some(head) = self.pages.newest().filter(|_| written > 0) else { return Ok(batch) };
        let (Tail { at, seed }, number) = (self.tail, self.pages.get(head).batches);
        if !self.holds_batch(head, seed, at, number)? {
            self.tail.at = self.io.format.page();
            self.give_up(head, PageState::Live)?;
            return Ok(batch);
        }
        let (piece, rest) = batch.split_at_checked(written).unwrap_or((batch, &[]));
        self.tail.at = at + self.io.format.extent(piece.len() as u32);
        self.pages.update(head, |page| page.batches = number.saturating_add(1));
        match last.filter(|_| rest.is_empty()) {
            Some(last) => self.track_entries(head, last, piece.len() as u32),
            None => self.track_records(head, piece)?,
        }
        Ok(rest)
    }

    /// Returns the length of the first records of `batch` that fit on the newest page.
    fn fitting_length(&self, batch: &[u8]) -> usize {
        let format = &self.io.format;
        let Some(head) = self.pages.newest() else { return 0 };
        let (room, open) = (format.page().saturating_sub(self.tail.at), self.can_open());
        if open && batch.len() <= MAX_BATCH_BODY as usize && format.extent(batch.len() as u32) <= room {
            return batch.len();
        }
        let (mut live, mut taken) = (self.pages.get(head).live, 0);
        for record in Records::new(batch).flatten() {
            let size = record.bytes.len() as u32;
            let all = taken + size;
            let entry = record.header.kind.is_entry();
            if format.extent(all) > room || all > MAX_BATCH_BODY || entry && !open && !self.leaves_reserve(live, size) {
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
        self.pages.update(head, |page| page.add(first, last.index, bytes));
        self.last = last;
    }

    /// Updates the page table for records of any kind.
    fn track_records(&mut self, head: usize, piece: &[u8]) -> Result<(), Error<M::Error>> {
        for record in Records::new(piece).flatten() {
            if let Some(taken) = classify(&record, self.last.index) {
                self.track(head, &record.header, taken);
                if let (RecoveredRecord::Vote, Some(promise)) = (taken, record.payload.first_chunk()) {
                    self.promise = *promise;
                }
            }
        }
        self.recount_live()
    }

    /// Makes space for the first record of `batch`, which does not fit on the newest page.
    fn make_space(&mut self, batch: &[u8]) -> Result<Operation, Error<M::Error>> {
        let record = Record::parse(batch).map_err(|_| Error::Full)?;
        if self.can_open() {
            return self.open_page();
        }
        let reserve = if record.header.kind.is_entry() { self.io.format.reserve() } else { 0 };
        let need = self.io.format.extent(record.bytes.len() as u32) + reserve;
        let run = self.find_merge(need).ok_or(self.full())?;
        self.merge(run)
    }

    /// Returns whether a new page can be begun while another one remains for a merge.
    pub(super) fn can_open(&self) -> bool {
        self.pages.free() + self.pages.droppable() >= 2 && self.sequence < u32::MAX
    }

    /// Begins the next page, or erases one for it.
    fn open_page(&mut self) -> Result<Operation, Error<M::Error>> {
        let Some(number) = self.pages.find(PageState::Clean) else { return self.clean_one()?.ok_or(self.full()) };
        if !self.is_erased(number)? {
            self.give_up(number, PageState::Worn)?;
            return Ok(Operation::Sync);
        }
        let before = self.pages.newest().map(|head| self.pages.get(head));
        let rank = before.map_or(Some(0), |page| page.last_rank.checked_add(1)).ok_or(Error::Exhausted)?;
        let header = PageHeader { before: self.last, ..self.page_header(Origin::Opened, (rank, rank), before)? };
        self.write_promise(number)?;
        self.io.write_header(number, &header)?;
        self.sequence = header.sequence;
        self.has_new_page = true;
        self.pages.set(number, Page::begun(&header));
        let format = &self.io.format;
        self.tail = Tail { at: format.data(), seed: format.page_seed(header.sequence, header.salt) };
        self.erase_from = EraseFrom::at(format.page() / 2);
        // The header must be durable before the first batch.
        Ok(Operation::Sync)
    }

    /// Returns the header of a new page with these ranks, which follows page `before`.
    pub(super) fn page_header(
        &self,
        origin: Origin,
        (first_rank, last_rank): (u32, u32),
        before: Option<&Page>,
    ) -> Result<PageHeader, Error<M::Error>> {
        let format = &self.io.format;
        Ok(PageHeader {
            owner: format.owner,
            layout: format.layout,
            word: format.geometry.word,
            ordered: format.geometry.ordered,
            page: format.page(),
            origin,
            sequence: self.sequence.checked_add(1).ok_or(Error::Exhausted)?,
            first_rank,
            last_rank,
            previous: before.map_or(0, |page| page.sequence),
            previous_batches: before.map_or(0, |page| page.batches),
            before: EntryId::ZERO,
            term: self.hard_state.term,
            vote: self.hard_state.flags(),
            incarnation: self.hard_state.incarnation,
            salt: self.salt,
        })
    }

    /// Erases an unused page, or else the oldest page if it may be purged. Returns `None` if there
    /// is neither.
    pub(super) fn clean_one(&mut self) -> Result<Option<Operation>, Error<M::Error>> {
        let unused = self.pages.find(PageState::Stale).or_else(|| self.pages.find(PageState::Dirty));
        let oldest = || self.pages.oldest().filter(|_| self.pages.droppable() > 0);
        let Some(number) = unused.or_else(oldest) else { return Ok(None) };
        if self.pages.get(number).sequence == 0 {
            // Recovery found no header on this page. If there is one now, the medium does not
            // answer reliably.
            self.io.forget();
            if self.io.header(number)?.is_some() {
                return Err(Error::Unreliable);
            }
        }
        self.wipe(number).map(Some)
    }

    fn wipe(&mut self, number: usize) -> Result<Operation, Error<M::Error>> {
        let format = self.io.format;
        self.read_positions.forget();
        let is_worn = self.io.medium.wears_out() && self.pages.get(number).is_worn;
        let state = if is_worn { PageState::Worn } else { PageState::Clean };
        self.pages.set(number, Page { state, is_worn, ..Page::NONE });
        Ok(self.io.wipe(format.base(number), format.clear_length())?)
    }

    /// Recounts the live bytes of pages on which entries were replaced.
    pub(super) fn recount_live(&mut self) -> Result<(), Error<M::Error>> {
        while let Some(number) = self.pages.page_to_recount() {
            let mut live = self.live_records(number, self.begin_scan(number))?;
            let mut bytes = 0;
            while let Some((found, _)) = self.io.next_live(&mut live)? {
                bytes += found.header.size() as u32;
            }
            self.pages.update(number, |page| (page.live, page.needs_recount) = (bytes, false));
        }
        Ok(())
    }

    /// Returns an iterator over the live records of a page.
    pub(super) fn live_records(&mut self, number: usize, scan: PageScan) -> Result<LiveRecords, Error<M::Error>> {
        let page = self.pages.get(number);
        let (mut live, has_reset) = (LiveRecords::new(RecordCursor::new(scan, page.batches), page), page.has_reset);
        if has_reset {
            self.io.find_reset(&mut live)?;
        }
        Ok(live)
    }

    pub(super) const fn entry_damage(&self, number: usize, at: u32) -> Error<M::Error> {
        corrupt(number, at.saturating_sub(self.io.format.base(number)), Damage::Entry)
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

/// Returns the meaning of a log record that follows entry `last`.
pub(super) fn classify(record: &Record<'_>, last: LogIndex) -> Option<RecoveredRecord> {
    match record.header.kind {
        Kind::Vote => Some(RecoveredRecord::Vote),
        Kind::Reset => {
            let index = LogIndex(record.reset_index()?);
            Some(RecoveredRecord::Reset(EntryId { term: Term(record.header.term), index }))
        }
        kind => kind.is_entry().then(|| RecoveredRecord::Entry(entry_index(&record.header, last))),
    }
}

/// Returns the full index of an entry that follows entry `last`.
pub(super) fn entry_index(header: &Header, last: LogIndex) -> LogIndex {
    LogIndex(extend(last.0, header.index_low))
}
