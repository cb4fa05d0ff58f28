//! Retiring worn-out pages.
//!
//! Flash wears out page by page, and most drivers do not notice: an erase leaves some bits behind,
//! or a word cannot be written. The log reads back what it has written, on media that
//! [wear out](Medium::wears_out).

use core::mem;

use quoring_ports::Medium;

use super::PagedLog;
use super::buffers::Buffers;
use super::error::Error;
use super::failure::Failure;
use super::io::Io;
use super::page::{Health, Page, PageState};
use super::scan::Scanned;

/// The smallest number of pages with which the log can continue.
const LEAST: usize = 3;

impl<M: Medium, const MAX_PAGES: usize, const MAX_WORD: usize, const MAX_RECORD: usize, B: Buffers>
    PagedLog<M, MAX_PAGES, MAX_WORD, MAX_RECORD, B>
{
    /// Returns whether an erased page has no bits left from before.
    pub(super) fn is_erased(&mut self, number: usize) -> Result<bool, M::Error> {
        // A medium without erasing, such as an EEPROM, keeps all but the beginning of a page.
        let must_be_blank = self.io.medium.wears_out() && self.io.format.geometry.erased.is_some();
        Ok(!must_be_blank || self.io.is_blank_page(number)?)
    }

    /// Returns whether batch `number` at offset `at` of a page can be read back.
    pub(super) fn holds_batch(&mut self, page: usize, at: u32, number: u16) -> Result<bool, Failure<M::Error>> {
        if !self.io.medium.wears_out() {
            return Ok(true);
        }
        let mut scan = self.begin_scan(page);
        scan.seek(at, number);
        // The batch must be exactly as it was written.
        scan.may_repair = false;
        if matches!(self.io.next_batch(&mut scan)?, Scanned::Batch) && scan.found_at == at {
            return Ok(true);
        }
        if !self.is_tail_unproven {
            self.io.check_written(scan.base + at)?;
        }
        Ok(false)
    }

    /// Checks the page that was opened last, when it is durable. If it cannot be read back, it is
    /// retired, and the pages that it was to replace count again.
    pub(super) fn check_new_page(&mut self) -> Result<(), Failure<M::Error>> {
        if !self.io.medium.wears_out() || !mem::replace(&mut self.has_new_page, false) {
            return Ok(());
        }
        let begun_last = |page: &Page| page.is(PageState::Live) && page.sequence == self.sequence;
        let Some(number) = self.pages.all().iter().position(begun_last) else { return Ok(()) };
        if matches!(self.io.header(number)?, Some(Ok(header)) if header.sequence != self.sequence) {
            return Err(self.io.fail(Error::WriteProtected));
        }
        self.io.check_written(self.io.format.base(number))?;
        // A merged page has one batch, any other new page none.
        if self.io.has_both_headers(number)?
            && (self.pages.get(number).batches == 0 || self.holds_batch(number, self.io.format.data(), 0)?)
        {
            return Ok(());
        }
        for source in 0..self.pages.len() {
            let old = self.pages.get(source);
            if old.is(PageState::Stale) && self.pages.get(number).covers(old) {
                self.pages.set_state(source, PageState::Live);
            }
        }
        self.give_up(number, PageState::Stale)?;
        if self.pages.has(PageState::Live) {
            self.tail = self.io.format.page();
        }
        Ok(())
    }

    /// Retires a page, or fails if there are too few others to continue. A live page is used until
    /// its records are not needed any more, and a stale one is erased first.
    pub(super) fn give_up(&mut self, number: usize, state: PageState) -> Result<(), Failure<M::Error>> {
        self.set_page_health(number, Health::Worn, state)
    }

    /// Notes what a page has shown, and gives it this `state`. Fails if too few pages are left.
    pub(super) fn set_page_health(
        &mut self,
        number: usize,
        health: Health,
        state: PageState,
    ) -> Result<(), Failure<M::Error>> {
        self.pages.set_health(number, health);
        self.pages.set_state(number, state);
        let left = self.pages.len() - self.pages.worn();
        if left < LEAST { Err(self.worn_out()) } else { Ok(()) }
    }

    /// Notes what the last snapshot has shown. Without snapshots, a full log cannot continue.
    pub(super) fn set_snapshot_health(&mut self, health: Health) -> Result<(), Failure<M::Error>> {
        self.pages.snapshot_health = health;
        if health == Health::Worn && !self.can_open() { Err(self.io.fail(Error::WornOut)) } else { Ok(()) }
    }

    /// Returns the error for a log that cannot continue without its retired pages. A worn page
    /// refuses twice, so more refusals in a row may have another cause.
    pub(super) const fn worn_out(&mut self) -> Failure<M::Error> {
        self.io.fail(if self.refusals > 2 { Error::Refusing } else { Error::WornOut })
    }

    /// Returns the error for a log without space. If pages were retired, that is the reason.
    pub(super) fn full(&mut self) -> Failure<M::Error> {
        if self.count_worn() > 0 { self.worn_out() } else { self.io.fail(Error::Full) }
    }

    /// Returns the number of pages that were retired since the start.
    pub(super) fn count_worn(&self) -> usize {
        self.pages.worn() + usize::from(self.pages.snapshot_health == Health::Worn)
    }
}

// Defects that are not wear. No other page would do better, so the log stops if they persist.
impl<M: Medium, const MAX_WORD: usize, B: Buffers> Io<M, MAX_WORD, B> {
    /// Fails if nothing is left of a write at `at`.
    pub(super) fn check_written(&mut self, at: u32) -> Result<(), Failure<M::Error>> {
        if self.is_blank(at, at + 16)? { Err(self.fail(Error::WriteProtected)) } else { Ok(()) }
    }

    /// Returns which of the two pages next to that at `base` have a header or a mark, as bits.
    pub(super) fn used_neighbours(&mut self, base: u32) -> Result<u8, M::Error> {
        if !self.medium.wears_out() {
            return Ok(0);
        }
        let before = self.has_header_or_mark(base.wrapping_sub(self.format.page()))?;
        let after = self.has_header_or_mark(base + self.format.page())?;
        Ok(u8::from(before) << 1 | u8::from(after))
    }

    /// Single bits do not count, because those of an interrupted write or erase come and go.
    fn has_header_or_mark(&mut self, base: u32) -> Result<bool, M::Error> {
        let exists = base < self.format.base(self.format.pages());
        let written = !self.format.blank();
        Ok(exists && (self.has_magic(base)? || self.array(base + self.format.mark())? == Some(&[written])))
    }

    /// Returns whether a page begins like the header of a page or of a snapshot.
    fn has_magic(&mut self, base: u32) -> Result<bool, M::Error> {
        Ok(matches!(self.readable(base, 2)?, b"QP"))
    }

    /// Checks that an erase has had an effect, on all of the page and on none of its neighbors.
    pub(super) fn check_erase(&mut self, base: u32) -> Result<(), Failure<M::Error>> {
        if !self.medium.wears_out() {
            return Ok(());
        }
        self.forget();
        self.erase.neighbours &= !self.used_neighbours(base)?;
        if self.has_magic(base)? {
            return Err(self.fail(Error::WriteProtected));
        }
        if self.erase.neighbours != 0 || self.is_half_erased(base)? {
            return Err(self.fail(Error::PageSize));
        }
        Ok(())
    }

    /// Returns whether the check of an erase has failed, although no other page has suffered.
    pub(super) const fn has_erased_too_little(&self, failure: &Failure<M::Error>) -> bool {
        matches!(failure, Failure::Noted) && self.erase.neighbours == 0
    }

    /// Wear leaves single bits anywhere. Too small an erase leaves all of the second half.
    fn is_half_erased(&mut self, base: u32) -> Result<bool, M::Error> {
        let middle = base + (self.format.page() / 2).next_multiple_of(16);
        for sample in 0..4 {
            let at = middle + 16 * sample;
            if self.is_blank(at, at + 16)? {
                return Ok(false);
            }
        }
        self.is_blank(base, base + self.format.data())
    }
}
