//! Merging pages, so that dead records never fill the log.

use core::ops::ControlFlow::{Break, Continue};

use super::PagedLog;
use super::append::NewPage;
use super::batch::NewBatch;
use super::buffers::Buffers;
use super::failure::Failure;
use super::format::MAX_BATCH_BODY;
use super::headers::Origin;
use super::operation::Operation;
use super::page::{Page, PageState};
use super::records::Checksums;
use quoring_ports::Medium;

/// Two neighboring pages, or one page twice.
pub(super) type Run = (usize, usize);

/// How many times all pages are reused before a page with long-lived entries is rewritten.
const STAY: u32 = 8;

/// The free bytes that a node needs for an election: its vote, a no-op, and a reserve for votes.
const ELECTION: u32 = 8 * quoring_ring::HEADER as u32;

impl<M: Medium, const MAX_PAGES: usize, const MAX_WORD: usize, const MAX_RECORD: usize, B: Buffers>
    PagedLog<M, MAX_PAGES, MAX_WORD, MAX_RECORD, B>
{
    /// Returns a page with long-lived entries that stayed in place while the other pages were
    /// reused. Moving the entries levels the wear.
    pub(super) fn find_unworn(&self) -> Option<Run> {
        let limit = STAY * u32::from(self.io.format.layout.log_pages);
        let is_unworn = |page: &Page| page.is(PageState::Live) && self.sequence - page.sequence > limit;
        self.pages.all().iter().position(is_unworn).map(|number| (number, number))
    }

    /// Returns whether removing the dead records of the newest page is worth an erase.
    ///
    /// The fuller the log, the smaller the gain may be: a node that refuses entries, or takes part
    /// in no election, would never write enough dead records for a cheaper merge.
    pub(super) fn is_rewrite_worthwhile(&self) -> bool {
        let quarter = self.io.format.usable() / 4;
        let least_gain = if self.hinders_node() { quarter.min(ELECTION) } else { quarter };
        !self.can_open() && self.merge_gains() >= least_gain || self.has_less_free_than(ELECTION)
    }

    /// Returns whether less than a quarter of the log would be free after the largest record.
    ///
    /// Until then, neighbors are not merged ahead of need. That takes three erases in a row, which
    /// can outlast a lease, and the next snapshot usually frees the older page without them.
    pub(super) fn is_almost_full(&self) -> bool {
        let quarter = self.pages.usable().saturating_sub(1) as u32 * self.page_capacity / 4;
        self.has_less_free_than(quarter + 2 * ELECTION + self.io.largest_record())
    }

    /// Returns whether the lack of space hinders an election, or may make the node refuse the next
    /// entry of its leader. If dead records fill the pages, it could save no snapshot either, and
    /// only a merge would free space.
    pub(super) fn hinders_node(&self) -> bool {
        self.has_less_free_than(2 * ELECTION + self.io.largest_record())
    }

    fn has_less_free_than(&self, bytes: u32) -> bool {
        let spare = self.pages.available().saturating_sub(2) as u32;
        spare * self.page_capacity < bytes && self.free_bytes() < bytes
    }

    /// Returns the cheapest useful merge: two neighbors that fit on one page, or else the newest
    /// page alone if that frees `need` bytes.
    pub(super) fn find_merge(&self, need: u32) -> Option<Run> {
        let format = &self.io.format;
        let head = self.pages.newest()?;
        // While a page can be opened, those that may be erased are used in turn, without a merge.
        let mut first = if self.can_open() { self.pages.oldest_kept() } else { self.pages.oldest() }?;
        let (mut pair, mut least) = (None, MAX_BATCH_BODY + 1);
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
            let gains = format.data() + merged < self.tail;
            (gains && merged + need <= format.usable()).then_some((head, head))
        })
    }

    /// Copies the live records of a run to an erased page, as one batch; or first erases a page for
    /// them. The new page replaces the run when it is durable. The run is then erased before
    /// anything else is written.
    pub(super) fn merge(&mut self, (first, last): Run) -> Result<Operation, Failure<M::Error>> {
        // This may erase the oldest page, even if it belongs to the run.
        let number = match self.find_erased()? {
            Continue(number) => number,
            Break(operation) => return Ok(operation),
        };
        let pair = [first, last];
        let sources = if first == last { core::slice::from_ref(&first) } else { &pair };
        let mut body = 0;
        for &source in sources {
            self.recount(source)?;
            body += self.pages.get(source).live;
        }
        let page = NewPage {
            origin: Origin::Merged,
            before: self.links(first)?.before,
            sequence: self.next_sequence()?,
            first_rank: self.pages.get(first).first_rank,
            last_rank: self.pages.get(last).last_rank,
            previous: self.pages.previous(first),
        };
        if let Err(failure) = self.write_merged(number, &page, sources, body) {
            return self.handle_refusal(failure, number, PageState::Stale);
        }
        if Some(last) == self.pages.newest() {
            self.continue_at(self.io.writer.end() - self.io.format.base(number));
        }
        for &source in sources {
            let old = *self.pages.get(source);
            self.pages.update(number, |merged| merged.absorb(&old));
            self.pages.set_state(source, PageState::Stale);
        }
        self.pages.set_state(number, PageState::Live);
        Ok(Operation::Sync)
    }

    /// Writes a page with one batch: the live records of `sources`, which have `body` bytes.
    fn write_merged(
        &mut self,
        number: usize,
        page: &NewPage,
        sources: &[usize],
        body: u32,
    ) -> Result<(), Failure<M::Error>> {
        let format = &self.io.format;
        let batch_seed = format.batch_seed(format.page_seed(page.sequence, self.salt), format.data());
        let mut batch = NewBatch::new(format, 0, batch_seed, body);
        for &source in sources {
            let mut live = self.live_records(source, Checksums::Verify);
            while self.io.next_live(&mut live)? {
                self.io.add_to(&mut batch, live.cursor.found_at, live.cursor.size())?;
            }
        }
        self.begin_page(number, page)?;
        self.io.begin(self.io.format.base(number) + self.io.format.data());
        self.io.push(&batch.seal(&self.io.format))?;
        for &source in sources {
            let mut live = self.live_records(source, Checksums::Trust);
            while self.io.next_live(&mut live)? {
                self.io.copy(live.cursor.found_at, live.cursor.size())?;
            }
        }
        Ok(self.io.end_batch(&batch)?)
    }
}
