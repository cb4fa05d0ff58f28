//! Whether the flash keeps its data and meets its stated times, and whether the clock runs during
//! an erase.

use core::fmt::{self, Debug, Display};
use core::ops::Range;
use core::task::Poll;

use quoring_core::Duration;
use quoring_ports::{Clock, Geometry, Medium};

use super::Board;
use super::verdict::Verdicts;
use crate::controller::FlashTiming;
use crate::controller::rust::flash::LONGEST_WAIT;

/// The bytes to which [`FlashTiming::write`] refers.
const BLOCK: u32 = 256;

/// A data sheet's time excludes the driver's code and interrupts, which may add this much.
const OVERHEAD: Duration = Duration::from_millis(1);

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Contents {
    Blank,
    /// The first start of the check has written it.
    Pattern,
    Other,
}

/// The first access that has gone wrong.
pub(super) struct BadAccess<E> {
    offset: u32,
    cause: &'static str,
    error: Option<E>,
}

type Checked<B> = Result<(), BadAccess<<<B as Board>::Flash as Medium>::Error>>;

/// The flash of a board, and its measured times.
pub(super) struct FlashCheck<'b, B> {
    pub(super) board: &'b mut B,
    geometry: Geometry,
    longest_write: Duration,
    shortest_erase: Duration,
    longest_erase: Duration,
    /// The longest time for which an erase has blocked the program.
    longest_stall: Duration,
}

impl<'b, B: Board> FlashCheck<'b, B> {
    pub(super) fn new(board: &'b mut B) -> Self {
        Self {
            geometry: board.flash().geometry(),
            board,
            longest_write: Duration::ZERO,
            shortest_erase: Duration(u64::MAX),
            longest_erase: Duration::ZERO,
            longest_stall: Duration::ZERO,
        }
    }

    pub(super) fn contents(&mut self) -> Contents {
        if self.compare(0..BLOCK.min(self.geometry.page), Contents::Pattern, "").is_ok() {
            Contents::Pattern
        } else if self.compare(self.whole(), Contents::Blank, "").is_ok() {
            Contents::Blank
        } else {
            Contents::Other
        }
    }

    /// Writes the pattern to all pages.
    pub(super) fn fill(&mut self) -> Checked<B> {
        self.erase_all()?;
        for page in self.pages() {
            self.write(page, Contents::Pattern)?;
        }
        let cause = "a write has changed another offset: check the size of the chip, and the driver's addresses";
        self.compare(self.whole(), Contents::Pattern, cause)
    }

    /// Erases all pages. The first one is last, because it shows that the check owns the flash.
    pub(super) fn erase_all(&mut self) -> Checked<B> {
        self.pages().rev().try_for_each(|page| self.erase(page))
    }

    /// Checks the flash that [`fill`](Self::fill) has written, and leaves it blank.
    pub(super) fn finish(mut self, typical_erase: Duration, verdicts: &mut Verdicts<'_>) {
        match self.check_data().and(self.erase_all()) {
            Ok(()) => verdicts.pass("flash data", format_args!("all pages keep their data, and erase one by one")),
            Err(fault) => {
                verdicts.fail("flash data", format_args!("{fault}"));
                return verdicts.skip("flash times", "they need a working flash");
            }
        }
        self.judge_times(verdicts);
        self.judge_clock(typical_erase, verdicts);
    }

    fn check_data(&mut self) -> Checked<B> {
        let cause = "the reset has lost data: `sync` must wait until it is durable, and nothing else may write there";
        self.compare(self.whole(), Contents::Pattern, cause)?;
        for page in self.pages() {
            self.erase(page.clone())?;
            for neighbor in self.pages().filter(|other| other.end == page.start || other.start == page.end) {
                let cause = "an erase has cleared more than a page: set the page size of the data sheet";
                self.compare(neighbor, Contents::Pattern, cause)?;
            }
            self.write(page, Contents::Pattern)?;
        }
        Ok(())
    }

    fn judge_times(&self, verdicts: &mut Verdicts<'_>) {
        let stated @ FlashTiming { write, erase, .. } = self.board.flash_timing();
        let (Duration(written), Duration(erased)) = (self.longest_write, self.longest_erase);
        let times = format_args!("write {written} of {} us, erase {erased} of {} us", write.0, erase.0);
        let exceeds = |measured: Duration, limit: Duration| measured.0 > limit.0.saturating_add(OVERHEAD.0);
        if exceeds(self.longest_write, write) || exceeds(self.longest_erase, erase) {
            verdicts.fail("flash times", format_args!("{times}: raise `flash_timing`, or speed up the driver"));
        } else if exceeds(self.longest_stall, stated.erase_stall()) {
            let Duration(stall) = self.longest_stall;
            verdicts.fail("flash times", format_args!("an erase blocks for {stall} us: clear `erases_in_background`"));
        } else {
            verdicts.pass("flash times", times);
        }
    }

    fn judge_clock(&self, Duration(typical): Duration, verdicts: &mut Verdicts<'_>) {
        let Duration(shown) = self.shortest_erase;
        let time = format_args!("it shows {shown} us for an erase of typically {typical} us");
        if self.geometry.erased.is_none() {
            verdicts.pass("clock", format_args!("it runs, and the flash needs no erase"));
        } else if typical == 0 {
            verdicts
                .fail("clock", format_args!("the flash needs erases: pass their typical time to `BoardCheck::new`"));
        } else if shown < typical / 2 {
            verdicts.fail("clock", format_args!("{time}: read a hardware counter, not a tick"));
        } else {
            verdicts.pass("clock", time);
        }
    }

    fn erase(&mut self, page: Range<u32>) -> Checked<B> {
        if self.geometry.erased.is_none() {
            return self.write(page, Contents::Blank);
        }
        let clock = self.board.clock();
        let start = clock.now();
        let cause = "an erase fails: check the page size, the address and the write protection";
        let stall = self.complete(page.start, cause, |flash| flash.poll_erase(page.start))?;
        let time = clock.now() - start;
        self.shortest_erase = self.shortest_erase.min(time);
        self.longest_erase = self.longest_erase.max(time);
        self.longest_stall = self.longest_stall.max(stall);
        self.compare(page, Contents::Blank, "a page is not blank after its erase: check the page size and the caches")
    }

    fn write(&mut self, page: Range<u32>, contents: Contents) -> Checked<B> {
        let cause = "a write fails: check the word size, the address and the write protection";
        let (clock, buffer) = (self.board.clock(), &mut [0; BLOCK as usize]);
        for (offset, len) in blocks(page.clone()) {
            buffer.iter_mut().zip(offset..).for_each(|(byte, at)| *byte = self.byte_at(at, contents));
            self.board.feed_watchdog();
            let start = clock.now();
            let written = self.board.flash().write(offset, buffer.get(..len).unwrap_or_default());
            written.map_err(|error| BadAccess { offset, cause, error: Some(error) })?;
            self.complete(offset, cause, Medium::poll_sync)?;
            self.longest_write = self.longest_write.max(clock.now() - start);
        }
        self.compare(page, contents, cause)
    }

    /// Fails with `cause` at the first byte that differs.
    fn compare(&mut self, range: Range<u32>, contents: Contents, cause: &'static str) -> Checked<B> {
        let buffer = &mut [0; BLOCK as usize];
        for (offset, len) in blocks(range) {
            let bytes = buffer.get_mut(..len).unwrap_or_default();
            self.board.feed_watchdog();
            let read = self.board.flash().read(offset, bytes);
            read.map_err(|error| BadAccess { offset, cause: "a read fails: check the address", error: Some(error) })?;
            if let Some((_, offset)) = bytes.iter().zip(offset..).find(|(it, at)| **it != self.byte_at(*at, contents)) {
                return Err(BadAccess { offset, cause, error: None });
            }
        }
        Ok(())
    }

    /// Polls an erase or a sync until it is done. Returns the time of the longest poll.
    fn complete<E>(
        &mut self,
        offset: u32,
        cause: &'static str,
        mut poll: impl FnMut(&mut B::Flash) -> Poll<Result<(), E>>,
    ) -> Result<Duration, BadAccess<E>> {
        let clock = self.board.clock();
        let (end, mut longest) = (clock.now() + LONGEST_WAIT, Duration::ZERO);
        while clock.now() < end {
            self.board.feed_watchdog();
            let start = clock.now();
            let polled = poll(self.board.flash());
            longest = longest.max(clock.now() - start);
            if let Poll::Ready(result) = polled {
                return result.map(|()| longest).map_err(|error| BadAccess { offset, cause, error: Some(error) });
            }
        }
        Err(BadAccess { offset, cause: "the flash stays busy", error: None })
    }

    /// No byte of the pattern is blank, and it has no period that could hide a wrong address.
    fn byte_at(&self, offset: u32, contents: Contents) -> u8 {
        if contents != Contents::Pattern {
            return self.geometry.erased.unwrap_or(0);
        }
        let mixed = offset.wrapping_add(1).wrapping_mul(0x9E37_79B1);
        (((mixed ^ mixed >> 15).wrapping_mul(0x85EB_CA6B) >> 24) as u8).clamp(1, 0xFE)
    }

    fn pages(&self) -> impl DoubleEndedIterator<Item = Range<u32>> + use<B> {
        let Geometry { page, pages, .. } = self.geometry;
        (0..pages).map(move |number| number * page..(number + 1) * page)
    }

    const fn whole(&self) -> Range<u32> {
        0..self.geometry.pages * self.geometry.page
    }
}

/// Returns the offset and the length of each block.
fn blocks(range: Range<u32>) -> impl Iterator<Item = (u32, usize)> {
    range.clone().step_by(BLOCK as usize).map(move |offset| (offset, BLOCK.min(range.end - offset) as usize))
}

impl<E: Debug> Display for BadAccess<E> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "at offset {:#x}, {}", self.offset, self.cause)?;
        self.error.as_ref().map_or(Ok(()), |error| write!(f, " ({error:?})"))
    }
}
