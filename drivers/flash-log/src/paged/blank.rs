//! Distinguishes a blank medium from one that does not respond and from one with foreign data.

use core::mem;
use core::ops::RangeInclusive;

use super::buffers::Buffers;
use super::error::Error;
use super::failure::Failure;
use super::operation::Operation;
use super::steps::{Stage, Step};
use super::{PagedLog, Phase};
use quoring_ports::Medium;

/// The sizes in bytes of the words of flash with error correction.
const CORRECTED_WORDS: RangeInclusive<u32> = 8..=32;

impl<M: Medium, const MAX_PAGES: usize, const MAX_WORD: usize, const MAX_RECORD: usize, B: Buffers>
    PagedLog<M, MAX_PAGES, MAX_WORD, MAX_RECORD, B>
{
    /// Erases all pages of the log and its snapshots, whatever they contain. On media without
    /// erase, it writes zeros. Call [`recover`](quoring_ports::LogStore::recover) afterwards.
    ///
    /// Use it for media that [`Error::NotBlank`] refuses, such as new FRAM chips. If it is
    /// interrupted, for example by a watchdog, call it again before the node starts: it continues
    /// with the pages that are left.
    ///
    /// # Errors
    /// The medium failed.
    pub async fn format(&mut self) -> Result<(), Error<M::Error>> {
        let mut state = self.begin_format()?;
        loop {
            let Some(operation) = self.step_format(&mut state)? else { return Ok(()) };
            self.io.finish(operation).await.map_err(|failure| self.io.explain(failure))?;
        }
    }

    /// Does the same as [`format`](Self::format), and blocks until it is done.
    ///
    /// # Errors
    /// The medium failed.
    pub fn blocking_format(&mut self) -> Result<(), Error<M::Error>> {
        let mut state = self.begin_format()?;
        while let Some(operation) = self.step_format(&mut state)? {
            self.io.blocking_finish(operation).map_err(|failure| self.io.explain(failure))?;
        }
        Ok(())
    }

    fn begin_format(&mut self) -> Result<Formatting, M::Error> {
        self.phase = Phase::Opened;
        self.progress.pending = None;
        self.io.forget();
        let (mut newest, mut sequence) = (0, 0);
        for number in 0..self.pages.len() {
            if let Some(Ok(header)) = self.io.header(number)?
                && header.sequence >= sequence
            {
                (newest, sequence) = (number, header.sequence);
            }
        }
        Ok(Formatting { newest, done: 0, is_wiped: false, blank: None, is_worn: false })
    }

    fn step_format(&mut self, state: &mut Formatting) -> Step<M::Error> {
        let pages = self.io.format.pages();
        while state.done < pages {
            // Erase the newest page last. If power fails before that, the others must not look like
            // an older state of the log.
            let other = state.done + usize::from(state.done >= state.newest);
            let number = if other < pages { other } else { state.newest };
            // The log erases each page before it uses it, so what only looks erased does no harm.
            if !mem::take(&mut state.is_wiped) && !self.io.is_blank_page(number)? {
                state.is_wiped = true;
                return self.io.wipe(self.io.format.base(number), self.io.format.page()).map(Some);
            }
            if self.io.is_blank_page(number)? {
                state.blank = Some(number);
            } else {
                state.is_worn = true;
            }
            state.done += 1;
        }
        // What a worn page still contains must not look like other data.
        state.blank.take().filter(|_| state.is_worn).map(|number| self.io.write_mark(number)).transpose()
    }

    /// Reads the page headers until two passes agree. A chip may read as erased while its supply
    /// voltage is still rising.
    ///
    /// Returns whether the medium is blank. [Mark](Self::mark_medium) it then, and call this again
    /// with `is_doubtful`.
    pub(super) fn find_pages(&mut self, mut is_doubtful: bool) -> Result<bool, Failure<M::Error>> {
        let mut before = None;
        loop {
            self.read_headers()?;
            let free = Some(self.pages.free());
            if free == before {
                return Ok(false);
            }
            if before.is_some() && mem::replace(&mut is_doubtful, true) {
                return Err(self.io.fail(Error::Unreliable));
            }
            before = free;
            if self.pages.oldest().is_some() {
                continue;
            }
            match self.survey()? {
                Survey::Marked => continue,
                Survey::Foreign(page) if is_doubtful => return Err(self.io.fail(Error::NotBlank(page))),
                Survey::Blank if is_doubtful => return Err(self.io.fail(Error::Unreliable)),
                Survey::Foreign(_) => {}
                Survey::Blank => return Ok(true),
            }
            (before, is_doubtful) = (None, true);
        }
    }

    /// Programs the mark, which proves that the medium answers. It stays until the log has its
    /// first page, and shows that the remains of an interrupted write belong to the log.
    ///
    /// Flash with error correction refuses the mark if a tool has programmed it with blank bytes.
    /// Then the last page is erased for it. That page has no entries, should there be a log.
    pub(super) fn mark_medium(&mut self) -> Result<Operation, M::Error> {
        let format = &self.io.format;
        let last = format.pages() - 1;
        let may_erase = CORRECTED_WORDS.contains(&format.geometry.word)
            && format.geometry.erased.is_some()
            && format.layout.snapshot_pages > 0;
        if mem::replace(&mut self.progress.stage, Stage::Checking) == Stage::ErasedForMark {
            return self.io.write_mark(last);
        }
        // Not on page 0, which is used first. Page 1 is erased soon after.
        let marked = self.io.write_mark(1);
        if marked.is_err() && may_erase && matches!(self.survey()?, Survey::Blank) {
            self.progress.stage = Stage::ErasedForMark;
            return self.io.prepare_erase(self.io.format.base(last));
        }
        marked
    }

    /// Determines the content of a medium without page headers.
    fn survey(&mut self) -> Result<Survey, M::Error> {
        let mut found = Survey::Blank;
        for number in (0..self.io.format.pages()).rev() {
            let base = self.io.format.base(number);
            let (mark, data) = (base + self.io.format.mark(), base + self.io.format.data());
            let has_header = !self.io.is_blank(base, mark)?;
            let has_mark = !self.io.is_blank(mark, data)?;
            let has_data = !self.io.is_blank(data, base + self.io.format.page())?;
            if has_header || has_data {
                found = Survey::Foreign(number as u32);
            } else if has_mark {
                return Ok(Survey::Marked);
            }
        }
        Ok(found)
    }
}

/// The state of a formatting between two of its steps.
struct Formatting {
    /// The page with the highest sequence number.
    newest: usize,
    /// The number of pages that are done.
    done: usize,
    /// The next page was wiped, and must only be read back.
    is_wiped: bool,
    /// The last page that is blank now.
    blank: Option<usize>,
    /// Some page has not become blank.
    is_worn: bool,
}

/// The content of a medium without page headers.
enum Survey {
    Blank,
    /// One page contains a mark and nothing else.
    Marked,
    /// This page is the first one with other content.
    Foreign(u32),
}
