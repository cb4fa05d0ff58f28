//! Giving up pages that no longer hold their bits.
//!
//! Flash wears out page by page, and most drivers do not notice: an erase leaves some bits behind,
//! or a word cannot be written. The log reads back what it has written, on media that
//! [wear out](Medium::wears_out).

use core::mem;

use quoring_ports::Medium;

use super::buffers::Buffers;
use super::error::Error;
use super::io::Io;
use super::pages::{Page, PageState};
use super::scan::{PageScan, Scanned};
use super::{PagedLog, Tail};

/// The smallest number of pages with which the log goes on.
const LEAST: usize = 3;

impl<M: Medium, const MAX_PAGES: usize, const MAX_WORD: usize, const MAX_RECORD: usize, B: Buffers>
    PagedLog<M, MAX_PAGES, MAX_WORD, MAX_RECORD, B>
{
    /// Returns whether an erased page has no bits left from before.
    pub(super) fn is_erased(&mut self, number: usize) -> Result<bool, M::Error> {
        let base = self.io.format.base(number);
        // A medium without erasing, such as an EEPROM, keeps all but the beginning of a page.
        let must_be_blank = self.io.medium.wears_out() && self.io.format.geometry.erased.is_some();
        Ok(!must_be_blank || self.io.is_blank(base, base + self.io.format.page())?)
    }

    /// Returns whether batch `number` at offset `at` of a page can be read back.
    pub(super) fn holds_batch(
        &mut self,
        page: usize,
        seed: u32,
        at: u32,
        number: u16,
    ) -> Result<bool, Error<M::Error>> {
        if !self.io.medium.wears_out() {
            return Ok(true);
        }
        let mut scan = PageScan::new(&self.io.format, page, seed).at_batch(at, number);
        if matches!(self.io.next_batch(&mut scan)?, Scanned::Batch(batch) if batch.at == at) {
            return Ok(true);
        }
        self.io.check_written(self.io.format.base(page) + at)?;
        Ok(false)
    }

    /// Checks the page that was begun last, when it is durable. If it cannot be read back, it is
    /// given up, and the pages that it was to replace count again.
    pub(super) fn check_new_page(&mut self) -> Result<(), Error<M::Error>> {
        if !self.io.medium.wears_out() || !mem::replace(&mut self.has_new_page, false) {
            return Ok(());
        }
        let begun_last = |page: &Page| page.is(PageState::Live) && page.sequence == self.sequence;
        let Some(number) = self.pages.all().iter().position(begun_last) else { return Ok(()) };
        let (format, page) = (self.io.format, *self.pages.get(number));
        let seed = format.page_seed(page.sequence, page.salt);
        if matches!(self.io.header(number)?, Some(Ok(header)) if header.sequence != page.sequence) {
            return Err(Error::WriteProtected);
        }
        self.io.check_written(format.base(number))?;
        // A merged page has one batch, any other new page none.
        if self.io.has_both_headers(number)?
            && (page.batches == 0 || self.holds_batch(number, seed, format.data(), 0)?)
        {
            return Ok(());
        }
        for source in 0..self.pages.all().len() {
            let old = self.pages.get(source);
            if old.is(PageState::Stale) && page.first_rank <= old.first_rank && old.last_rank <= page.last_rank {
                self.pages.set_state(source, PageState::Live);
            }
        }
        self.give_up(number, PageState::Stale)?;
        if let Some(head) = self.pages.newest().map(|head| *self.pages.get(head)) {
            self.tail = Tail { at: format.page(), seed: format.page_seed(head.sequence, head.salt) };
        }
        Ok(())
    }

    /// Gives up a page, or fails if there are too few others to go on. A live page is used until
    /// its records are not needed any more, and a stale one is erased first.
    pub(super) fn give_up(&mut self, number: usize, state: PageState) -> Result<(), Error<M::Error>> {
        self.pages.set(number, Page { state, is_worn: true, ..*self.pages.get(number) });
        let left = self.pages.all().iter().filter(|page| !page.is_worn).count();
        if left < LEAST { Err(Error::WornOut) } else { Ok(()) }
    }

    /// Returns the error for a log without space. If pages were given up, that is the reason.
    pub(super) fn full(&self) -> Error<M::Error> {
        if self.count_worn() > 0 { Error::WornOut } else { Error::Full }
    }

    /// Returns the number of pages that were given up since the start.
    pub(super) fn count_worn(&self) -> usize {
        if !self.io.medium.wears_out() {
            return 0;
        }
        self.pages.all().iter().filter(|page| page.is_worn).count() + usize::from(self.pages.has_worn_snapshot)
    }
}

// Defects that are not wear. No other page would do better, so the log stops.
impl<M: Medium, const MAX_WORD: usize, B: Buffers> Io<M, MAX_WORD, B> {
    /// Fails if nothing is left of a write at `at`.
    pub(super) fn check_written(&mut self, at: u32) -> Result<(), Error<M::Error>> {
        if self.is_blank(at, at + 16)? { Err(Error::WriteProtected) } else { Ok(()) }
    }

    /// Returns which of the two pages next to that at `base` have a header or a mark, as bits.
    pub(super) fn used_neighbours(&mut self, base: u32) -> Result<u8, M::Error> {
        let (format, mut used) = (self.format, 0);
        for at in [base.wrapping_sub(format.page()), base + format.page()] {
            let exists = self.medium.wears_out() && at < format.base(format.pages());
            used = used << 1 | u8::from(exists && self.has_header_or_mark(at)?);
        }
        Ok(used)
    }

    /// Single bits do not count, because those of an interrupted write or erase come and go.
    fn has_header_or_mark(&mut self, base: u32) -> Result<bool, M::Error> {
        let (mark, written) = (base + self.format.mark(), !self.format.blank());
        Ok(self.array(base)? == Some(b"QP") || self.array(mark)? == Some(&[written]))
    }

    /// Checks that an erase has had an effect, on all of the page and on none of its `neighbours`.
    pub(super) fn check_erase(&mut self, base: u32, neighbours: u8) -> Result<(), Error<M::Error>> {
        if !self.medium.wears_out() {
            return Ok(());
        }
        self.forget();
        if self.array(base)? == Some(b"QP") {
            return Err(Error::WriteProtected);
        }
        // Wear leaves single bits anywhere. Too small an erase leaves all of the second half.
        let (middle, mut is_half) = (base + (self.format.page() / 2).next_multiple_of(16), true);
        for at in [middle, middle + 16, middle + 32, middle + 48] {
            is_half = is_half && !self.is_blank(at, at + 16)?;
        }
        is_half = is_half && self.is_blank(base, base + self.format.data())?;
        if is_half || neighbours & !self.used_neighbours(base)? != 0 { Err(Error::PageSize) } else { Ok(()) }
    }
}
