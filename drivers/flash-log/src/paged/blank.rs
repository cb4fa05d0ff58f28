//! Distinguishes a blank medium from one that does not answer and from one with foreign data.

use core::mem;

use super::buffers::Buffers;
use super::error::Error;
use super::operation::Operation;
use super::{PagedLog, Phase};
use quoring_ports::Medium;

impl<M: Medium, const MAX_PAGES: usize, const MAX_WORD: usize, const MAX_RECORD: usize, B: Buffers>
    PagedLog<M, MAX_PAGES, MAX_WORD, MAX_RECORD, B>
{
    /// Erases all pages of the log and its snapshots, whatever they hold. On media without erase,
    /// it writes zeros. Call [`recover`](quoring_ports::LogStore::recover) afterwards.
    ///
    /// Use it for media that [`Error::NotBlank`] refuses, such as new FRAM chips. If it is
    /// interrupted, for example by a watchdog, call it again before the node starts: it continues
    /// with the pages that are left.
    ///
    /// # Errors
    /// The medium failed.
    pub async fn format(&mut self) -> Result<(), Error<M::Error>> {
        self.phase = Phase::Opened;
        self.progress.pending = None;
        self.io.forget();
        let format = self.io.format;
        let mut newest = (0, 0);
        for number in 0..usize::from(format.layout.log_pages) {
            if let Some(Ok(header)) = self.io.header(number)? {
                newest = newest.max((header.sequence, number));
            }
        }
        // Erase the newest page last. If power fails before that, the others must not look like an
        // older state of the log.
        let others = (0..format.pages()).filter(|number| *number != newest.1);
        let (mut blank, mut is_worn) = (None, false);
        for number in others.chain([newest.1]) {
            let base = format.base(number);
            // The log erases each page before it uses it, so what only looks erased does no harm.
            if !self.io.is_blank(base, base + format.page())? {
                let operation = self.io.wipe(base, format.page())?;
                self.io.finish(operation).await?;
            }
            if self.io.is_blank(base, base + format.page())? {
                blank = Some(number);
            } else {
                is_worn = true;
            }
        }
        // What a worn page still holds must not look like other data.
        if let Some(number) = blank.filter(|_| is_worn) {
            let mark = self.io.write_mark(number)?;
            self.io.finish(mark).await?;
        }
        Ok(())
    }

    /// Reads the page headers until two passes agree. A chip may read as erased while its supply
    /// voltage is still rising.
    ///
    /// On a blank medium, it programs a mark and returns `Some`. When the mark is durable, call it
    /// again with `is_doubtful`: the mark proves that the medium answers. It stays until the log
    /// has its first page, and shows that the remains of an interrupted write belong to the log.
    pub(super) fn find_pages(&mut self, mut is_doubtful: bool) -> Result<Option<Operation>, Error<M::Error>> {
        let mut before = None;
        loop {
            self.read_headers()?;
            let free = Some(self.pages.free());
            if free == before {
                return Ok(None);
            }
            if before.is_some() && mem::replace(&mut is_doubtful, true) {
                return Err(Error::Unreliable);
            }
            before = free;
            if self.pages.oldest().is_some() {
                continue;
            }
            match self.survey()? {
                Survey::Marked => continue,
                Survey::Foreign(page) if is_doubtful => return Err(Error::NotBlank(page)),
                Survey::Blank if is_doubtful => return Err(Error::Unreliable),
                Survey::Foreign(_) => {}
                // Not on page 0, which is used first. Page 1 is erased soon after.
                Survey::Blank => return Ok(Some(self.io.write_mark(1)?)),
            }
            (before, is_doubtful) = (None, true);
        }
    }

    /// Determines the content of a medium without page headers.
    fn survey(&mut self) -> Result<Survey, M::Error> {
        let format = self.io.format;
        let mut found = Survey::Blank;
        for number in (0..format.pages()).rev() {
            let (base, mut written) = (format.base(number), 0);
            for (at, end) in [(0, format.mark()), (format.mark(), format.data()), (format.data(), format.page())] {
                written = written << 1 | u8::from(!self.io.is_blank(base + at, base + end)?);
            }
            match written {
                0b000 => {}
                0b010 => return Ok(Survey::Marked),
                _ => found = Survey::Foreign(number as u32),
            }
        }
        Ok(found)
    }
}

/// The content of a medium without page headers.
enum Survey {
    Blank,
    /// One page holds a mark and nothing else.
    Marked,
    /// This page is the first one with other content.
    Foreign(u32),
}
