//! Merging pages, so that dead records never fill the log.

use super::buffers::Buffers;
use super::error::Error;
use super::format::{BatchHeader, MAX_BATCH_BODY, Origin, PageHeader};
use super::io::{BatchChecksums, WritePosition, padding};
use super::operation::Operation;
use super::pages::{Page, PageState};
use super::{EraseFrom, PagedLog, Tail};
use quoring_ports::{LogStore, Medium};

/// Two neighbouring pages, or one page twice.
pub(super) type Run = (usize, usize);

/// The number of times that all pages are begun anew before one with lasting entries is, too.
const STAY: u32 = 8;

/// The free bytes that a node needs for an election: its vote, a no-op, and a reserve for votes.
const ELECTION: u64 = 8 * quoring_ring::HEADER as u64;

impl<M: Medium, const MAX_PAGES: usize, const MAX_WORD: usize, const MAX_RECORD: usize, B: Buffers>
    PagedLog<M, MAX_PAGES, MAX_WORD, MAX_RECORD, B>
{
    /// Returns a page whose entries have stayed for long while the other pages were used again
    /// and again. When they move to another page, it wears like the others.
    pub(super) fn find_unworn(&self) -> Option<Run> {
        let limit = STAY * u32::from(self.io.format.layout.log_pages);
        let is_unworn = |page: &Page| page.is(PageState::Live) && self.sequence - page.sequence > limit;
        self.pages.all().iter().position(is_unworn).map(|number| (number, number))
    }

    /// Returns whether so little space is free that any merge is worth its erase. The node takes
    /// part in no election then, so it would never write enough dead records for a cheaper one.
    pub(super) fn hinders_election(&self) -> bool {
        self.has_less_free_than(ELECTION)
    }

    /// Returns whether the node may refuse the next entry of its leader. If dead records fill the
    /// pages, it could save no snapshot either, and only a merge would free space.
    pub(super) fn hinders_replication(&self) -> bool {
        self.pages.droppable() == 0 && self.has_less_free_than(2 * ELECTION + u64::from(self.io.largest_record()))
    }

    fn has_less_free_than(&self, bytes: u64) -> bool {
        let spare = (self.pages.free() + self.pages.droppable()).saturating_sub(2);
        (spare as u64) * u64::from(self.page_capacity) < bytes && self.capacity().free < bytes
    }

    /// Returns the cheapest useful merge: two neighbours that fit on one page, or else the newest
    /// page alone if that frees `need` bytes.
    pub(super) fn find_merge(&self, need: u32) -> Option<Run> {
        let format = &self.io.format;
        let head = self.pages.newest()?;
        let (mut first, mut pair, mut least) = (self.pages.oldest()?, None, MAX_BATCH_BODY + 1);
        while let Some(second) = self.pages.next(first) {
            let size = self.pages.get(first).live + self.pages.get(second).live;
            let more = if second == head { need } else { 0 };
            if size < least && format.extent(size) + more <= format.usable() {
                (pair, least) = (Some((first, second)), size);
            }
            first = second;
        }
        pair.or_else(|| {
            let merged = format.extent(self.pages.get(head).live);
            let gains = format.data() + merged < self.tail.at;
            (gains && merged + need <= format.usable()).then_some((head, head))
        })
    }

    /// Copies the live records of a run to an erased page, as one batch; or first erases a page for
    /// them. The new page replaces the run when it is durable. The run is then erased before
    /// anything else is written.
    pub(super) fn merge(&mut self, (first, last): Run) -> Result<Operation, Error<M::Error>> {
        // `clean_one` may erase the oldest page, even if it belongs to the run.
        let Some(number) = self.pages.find(PageState::Clean) else { return self.clean_one()?.ok_or(self.full()) };
        if !self.is_erased(number)? {
            self.give_up(number, PageState::Worn)?;
            return Ok(Operation::Sync);
        }
        let format = self.io.format;
        let mut body = 0;
        for page in self.run((first, last)) {
            self.pages.update(page, |page| page.needs_recount = true);
            self.recount_live()?;
            body += self.pages.get(page).live;
        }
        let restated = self.header(first)?.before;
        let before = self.pages.previous(first).map(|page| self.pages.get(page));
        let ranks = (self.pages.get(first).first_rank, self.pages.get(last).last_rank);
        let header = PageHeader { before: restated, ..self.page_header(Origin::Merged, ranks, before)? };
        let seed = format.page_seed(header.sequence, header.salt);
        let batch_seed = format.batch_seed(seed, format.data());
        let sums = self.sum_run((first, last), BatchChecksums::new(&format, batch_seed, body))?;

        let is_newest = Some(last) == self.pages.newest();
        self.write_promise(number)?;
        self.io.write_header(number, &header)?;
        self.sequence = header.sequence;
        let head = BatchHeader { number: 0, length: (body / 16) as u16, prefix: sums.prefix() };
        let mut words = WritePosition::at(format.base(number) + format.data());
        self.io.begin_batch(&mut words, &head, batch_seed)?;
        self.copy_run((first, last), &mut words)?;
        self.io.end_batch(&mut words, body, sums.sum())?;
        self.has_new_page = true;

        let mut merged = Page { batches: 1, live: body, ..Page::begun(&header) };
        for page in self.run((first, last)) {
            let old = *self.pages.get(page);
            if !old.is_empty() {
                merged.begin = if merged.is_empty() { old.begin } else { merged.begin };
                merged.end = old.end;
            }
            merged.has_reset |= old.has_reset;
            self.pages.set_state(page, PageState::Stale);
        }
        self.pages.set(number, merged);
        if is_newest {
            self.tail = Tail { at: words.end() - format.base(number), seed };
            self.erase_from = EraseFrom::at(format.page() / 2);
        }
        Ok(Operation::Sync)
    }

    /// Returns the pages of a run.
    fn run(&self, (first, last): Run) -> impl Iterator<Item = usize> + use<M, MAX_PAGES, MAX_WORD, MAX_RECORD, B> {
        core::iter::successors(Some(first), move |page| (*page != last).then_some(last))
    }

    fn sum_run(&mut self, run: Run, mut sums: BatchChecksums) -> Result<BatchChecksums, Error<M::Error>> {
        let (format, mut body) = (self.io.format, 0);
        for page in self.run(run) {
            let mut live = self.live_records(page, self.begin_scan(page))?;
            while let Some((found, _)) = self.io.next_live(&mut live)? {
                let size = found.header.size() as u32;
                let bytes = self.io.get(found.at, size)?;
                sums.add(&format, bytes);
                body += size;
            }
        }
        sums.pad(&format, padding(&format, body));
        Ok(sums)
    }

    fn copy_run(&mut self, run: Run, words: &mut WritePosition) -> Result<(), Error<M::Error>> {
        for page in self.run(run) {
            let mut live = self.live_records(page, self.begin_trusted_scan(page))?;
            while let Some((found, _)) = self.io.next_live(&mut live)? {
                let size = found.header.size() as u32;
                self.io.copy(words, found.at, size)?;
            }
        }
        Ok(())
    }
}
