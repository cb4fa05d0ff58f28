//! Recovery of the log from a medium. It writes nothing, except for one word on a blank medium.

use quoring_core::{EntryId, HardState, LogIndex, RecoveredRecord, Recovery, RecoveryError, Term};
use quoring_ring::{HEADER, Header, Kind, Record};

use super::append::entry_index;
use super::buffers::Buffers;
use super::error::{Damage, Error};
use super::format::{Origin, PageHeader};
use super::mend::Corrections;
use super::pages::{Page, PageState};
use super::scan::{FoundRecord, PageScan, RecordCursor, Scanned};
use super::{PagedLog, Tail};
use quoring_ports::{Geometry, Medium};

/// A page number, an offset in that page, and the damage there.
type Fault = (usize, u32, Damage);

impl<M: Medium, const MAX_PAGES: usize, const MAX_WORD: usize, const MAX_RECORD: usize, B: Buffers>
    PagedLog<M, MAX_PAGES, MAX_WORD, MAX_RECORD, B>
{
    /// Reads the pages that [`find_pages`](Self::find_pages) found, and passes their content to
    /// `log`.
    pub(super) fn find_log(&mut self, log: &mut Recovery) -> Result<(), Error<M::Error>> {
        self.snapshots.find(&mut self.io)?;
        if let Some(snapshot) = self.snapshots.newest() {
            log.snapshot(&snapshot);
            // The snapshot covers these entries. Keep its last entry: the core compares it
            // with the snapshot, and resets the log if they contradict each other.
            self.pages.set_purge_limit(snapshot.last.index.previous());
        }
        let covered = self.snapshots.newest().map_or(LogIndex::ZERO, |snapshot| snapshot.last.index);
        self.drop_unfinished()?;
        self.drop_superseded();
        self.check_unfinished()?;
        self.drop_half_begun()?;
        let broken = self.drop_broken_oldest()?;
        let (first, end) = self.scan_pages()?;
        self.recount_live()?;
        self.replay(first, log)?;
        self.check_end(end)?;
        // The damaged pages may be missing only if the snapshot covers them.
        match broken {
            Some((page, offset, damage)) if self.start() > covered => Err(corrupt(page, offset, damage)),
            _ => Ok(()),
        }
    }

    /// Reads all page headers into the page table.
    pub(super) fn read_headers(&mut self) -> Result<(), Error<M::Error>> {
        self.io.set_corrections(Corrections::NONE);
        self.pages.clear();
        self.reset_state();
        let mut unreadable = (0, None);
        for number in 0..usize::from(self.io.format.layout.log_pages) {
            if let Some(header) = self.io.header(number)? {
                let header = self.check_owner(header.map_err(Error::Version)?)?;
                self.sequence = self.sequence.max(header.sequence);
                // A vote in an older page never replaces a newer one.
                let found =
                    HardState::decode(header.term, header.vote, header.incarnation.max(self.hard_state.incarnation));
                if (header.term, header.sequence) >= (self.hard_state.term, self.vote_sequence) {
                    (self.hard_state, self.vote_sequence) = (found, header.sequence);
                }
                self.hard_state.incarnation = found.incarnation;
                self.pages.set(number, Page::begun(&header));
            } else if let Err(error) = self.io.get(self.io.format.base(number), 1) {
                unreadable = (unreadable.0 + 1, Some(error));
            }
        }
        match unreadable {
            // A medium that cannot be read is not an empty one.
            (count, Some(error)) if count == self.pages.all().len() => Err(Error::Medium(error)),
            _ => Ok(()),
        }
    }

    /// Returns the header if it belongs to this log.
    fn check_owner(&self, header: PageHeader) -> Result<PageHeader, Error<M::Error>> {
        let format = &self.io.format;
        if header.owner != format.owner {
            return Err(Error::WrongOwner(header.owner));
        }
        let Geometry { word, page, ordered, .. } = format.geometry;
        let same = (header.word, header.page, header.ordered) == (word, page, ordered);
        if same && header.layout == format.layout { Ok(header) } else { Err(Error::WrongGeometry) }
    }

    /// Takes the number of the board as the salt of new pages, unless the newest page has that of
    /// another board.
    pub(super) fn salt_with_board(&mut self, board: u32) -> Result<(), Error<M::Error>> {
        let is_own = |salt| salt == 0 || salt == board;
        if !is_own(self.salt) {
            // The program has chosen a salt, so those of the pages name no board.
            return Ok(());
        }
        if self.pages.newest().is_some_and(|newest| !is_own(self.pages.get(newest).salt)) {
            return Err(Error::OtherBoard);
        }
        self.salt = board;
        Ok(())
    }

    /// Drops merged pages that are not complete. Their sources still hold the records.
    fn drop_unfinished(&mut self) -> Result<(), Error<M::Error>> {
        for number in 0..self.pages.all().len() {
            if !self.pages.get(number).is(PageState::Live) || self.header(number)?.origin == Origin::Opened {
                continue;
            }
            let mut scan = self.begin_scan(number);
            let finished = loop {
                match self.io.next_batch(&mut scan)? {
                    Scanned::Batch(_) => break true,
                    Scanned::Torn(_) | Scanned::Stray(_) => {}
                    Scanned::Corrupt(..) | Scanned::End => break false,
                }
            };
            if !finished {
                self.pages.set_state(number, PageState::Dirty);
            }
        }
        Ok(())
    }

    /// Checks that the sources of each incomplete merged page are still there. The sources of a
    /// complete one are erased before anything is added to it.
    fn check_unfinished(&self) -> Result<(), Error<M::Error>> {
        let newest = self.pages.newest().map(|head| self.pages.get(head).last_rank);
        let lost = |page: &Page| page.is(PageState::Dirty) && page.sequence > 0 && Some(page.last_rank) > newest;
        match self.pages.all().iter().position(lost) {
            Some(number) => Err(corrupt(number, self.io.format.data(), Damage::Missing)),
            None => Ok(()),
        }
    }

    /// Marks pages as stale if their beginning was interrupted: merged pages that are not complete,
    /// and a page without its second header that no other one follows. At the next start they may
    /// read differently, so they are erased before anything is written.
    fn drop_half_begun(&mut self) -> Result<(), Error<M::Error>> {
        for number in 0..self.pages.all().len() {
            let page = *self.pages.get(number);
            let has_rank = |other: &&Page| {
                other.is(PageState::Live) && (other.first_rank..=other.last_rank).contains(&page.first_rank)
            };
            let is_needless = page.is(PageState::Live)
                && (page.first_rank == 0 || self.pages.previous(number).is_some())
                && (self.pages.next(number).is_none() || self.pages.all().iter().filter(has_rank).count() > 1);
            let is_unfinished = page.is(PageState::Dirty) && page.sequence > 0;
            if is_unfinished || is_needless && self.has_only_first_header(number)? {
                self.pages.set_state(number, PageState::Stale);
            }
        }
        Ok(())
    }

    /// Reads twice, and the header in between: a chip that fails for a moment also reads as blank.
    fn has_only_first_header(&mut self, number: usize) -> Result<bool, Error<M::Error>> {
        let (format, base) = (self.io.format, self.io.format.base(number));
        for _ in 0..2 {
            self.io.forget();
            if !self.io.is_blank(base + format.header(), base + format.mark())?
                || !self.io.is_blank(base + format.data(), base + format.data() + format.unit())?
            {
                return Ok(false);
            }
            self.io.forget();
            self.header(number)?;
        }
        Ok(true)
    }

    /// Marks pages as stale if a later merged page replaces them.
    fn drop_superseded(&mut self) {
        for number in 0..self.pages.all().len() {
            let page = *self.pages.get(number);
            let stands = |other: &Page| {
                other.is(PageState::Live)
                    && other.sequence > page.sequence
                    && other.first_rank <= page.first_rank
                    && page.last_rank <= other.last_rank
            };
            if page.is(PageState::Live) && self.pages.all().iter().any(stands) {
                self.pages.set_state(number, PageState::Stale);
            }
        }
    }

    /// Drops damaged pages at the beginning of the log, whose erasing was interrupted. Returns the
    /// last damage, for the case that the entries are still needed.
    fn drop_broken_oldest(&mut self) -> Result<Option<Fault>, Error<M::Error>> {
        let mut broken = None;
        while let Some(oldest) = self.pages.oldest()
            && let Some(expected) = self.expected(oldest)?
            && let Some((at, damage)) = self.damage(self.begin_scan(oldest), expected)?
        {
            broken = Some((oldest, at, damage));
            self.pages.set_state(oldest, PageState::Stale);
        }
        Ok(broken)
    }

    /// Returns the first damage in the next batches of a page that should have `expected` batches.
    fn damage(&mut self, mut scan: PageScan, expected: u16) -> Result<Option<(u32, Damage)>, Error<M::Error>> {
        while scan.batches() < expected {
            match self.io.next_batch(&mut scan)? {
                Scanned::Batch(_) | Scanned::Torn(_) | Scanned::Stray(_) => {}
                Scanned::Corrupt(at, damage) => return Ok(Some((at, damage))),
                Scanned::End => return Ok(Some((self.io.format.page(), Damage::Missing))),
            }
        }
        Ok(None)
    }

    /// Returns the number of batches of a page according to the next page; `None` for the newest
    /// page.
    fn expected(&mut self, number: usize) -> Result<Option<u16>, Error<M::Error>> {
        let Some(next) = self.pages.next(number) else { return Ok(None) };
        let header = self.header(next)?;
        // A page that was merged after the next page was begun has one batch.
        let known = header.previous == self.pages.get(number).sequence;
        Ok(Some(if known { header.previous_batches } else { 1 }))
    }

    /// Reads all pages. Returns the entry before the oldest page and the end of the newest one.
    fn scan_pages(&mut self) -> Result<(EntryId, Option<PageScan>), Error<M::Error>> {
        let Some(oldest) = self.pages.oldest() else { return Ok((EntryId::ZERO, None)) };
        let first = self.header(oldest)?.before;
        self.last = first;
        let (mut next, mut end) = (Some(oldest), None);
        while let Some(number) = next {
            self.read_promise(number)?;
            end = Some(self.scan(number)?);
            next = self.pages.next(number);
            self.check_order(number, next)?;
        }
        self.pages.count_oldest();
        Ok((first, end))
    }

    /// Reads again what follows the last batch. A medium that fails for a moment may have shown an
    /// end too early.
    fn check_end(&mut self, end: Option<PageScan>) -> Result<(), Error<M::Error>> {
        let Some(end) = end else { return Ok(()) };
        self.io.forget();
        match self.damage(end, end.batches() + 1)? {
            Some((_, Damage::Missing)) => Ok(()),
            _ => Err(Error::Unreliable),
        }
    }

    /// Adds the records of a page to the page table. Returns the position after its last batch.
    fn scan(&mut self, number: usize) -> Result<PageScan, Error<M::Error>> {
        let expected = self.expected(number)?;
        let format = self.io.format;
        let mut scan = self.begin_scan(number);
        let mut whole = scan;
        let (mut end, mut stray, mut torn) = (format.data(), 0, false);
        while expected != Some(scan.batches()) {
            match self.io.next_batch(&mut scan)? {
                Scanned::Batch(batch) => {
                    (whole, end) = (scan, batch.end(&format));
                    self.scan_batch(number, RecordCursor::of(scan, &batch))?;
                }
                Scanned::Torn(batch) => (end, torn) = (batch.end(&format), true),
                Scanned::Stray(at) => (stray, torn) = (at, true),
                Scanned::Corrupt(at, damage) => return Err(corrupt(number, at, damage)),
                Scanned::End if expected.is_some() => return Err(corrupt(number, format.page(), Damage::Missing)),
                Scanned::End => break,
            }
        }
        self.pages.update(number, |page| (page.batches, page.torn) = (scan.batches(), torn));
        // An interrupted word may read as erased, so nothing is written directly after the end. Two
        // units further on, an erased unit stays before the next batch even if that is torn as
        // well.
        let page = self.pages.get(number);
        let seed = format.page_seed(page.sequence, page.salt);
        self.tail = Tail { at: format.next_program_boundary(number, end.max(stray) + 2 * format.unit()), seed };
        let base = format.base(number);
        if scan.has_mended || self.io.corrections.has_any_in(base..base + format.page()) {
            self.pages.set_weak(number);
        }
        // The remains of an interrupted write may read as a batch at the next start. And with one
        // copy of the header left, a single flipped bit would lose the page. Write no more to it.
        let has_remains = format.geometry.erased.is_some() && end.max(stray + 1) > whole.position();
        if expected.is_none() && (has_remains || !self.io.has_both_headers(number)?) {
            self.tail.at = format.page();
        }
        Ok(whole)
    }

    fn scan_batch(&mut self, number: usize, mut cursor: RecordCursor) -> Result<(), Error<M::Error>> {
        loop {
            let Some(found) = self.io.next_record(&mut cursor)? else { return Ok(()) };
            let taken = match found.header.kind {
                Kind::Vote if found.header.len < 4 => RecoveredRecord::Vote,
                Kind::Vote => {
                    self.promise = self.io.array(found.at + HEADER as u32)?.copied().unwrap_or(self.promise);
                    RecoveredRecord::Vote
                }
                Kind::Reset => {
                    let index = self.io.array(found.at + HEADER as u32)?;
                    let index = LogIndex(index.copied().map_or(0, u64::from_le_bytes));
                    RecoveredRecord::Reset(EntryId { term: Term(found.header.term), index })
                }
                kind if kind.is_entry() => RecoveredRecord::Entry(entry_index(&found.header, self.last.index)),
                _ => return Err(self.entry_damage(number, found.at)),
            };
            self.track(number, &found.header, taken);
        }
    }

    /// Passes the live records to `log`. Dead ones would not continue the log, because a merge may
    /// have removed the records before them.
    fn replay(&mut self, first: EntryId, log: &mut Recovery) -> Result<(), Error<M::Error>> {
        let begin = match self.start() {
            index if index == self.last.index => self.last,
            index if index == first.index => first,
            index => EntryId { term: Term::ZERO, index },
        };
        log.start(begin, &self.hard_state);
        log.removed_promise(self.promise);
        let mut next = self.pages.oldest();
        while let Some(number) = next {
            let mut live = self.live_records(number, self.begin_trusted_scan(number))?;
            while let Some((found, _)) = self.io.next_live(&mut live)? {
                self.replay_record(number, &found, log)?;
            }
            next = self.pages.next(number);
        }
        Ok(())
    }

    fn replay_record(&mut self, number: usize, found: &FoundRecord, log: &mut Recovery) -> Result<(), Error<M::Error>> {
        let at = found.at - self.io.format.base(number);
        let size = found.header.size() as u32;
        if size > self.io.max_read() {
            return Err(Error::TooLarge(size));
        }
        let bytes = self.io.get(found.at, size)?;
        let record = Record::parse(bytes).map_err(RecoveryError::Record);
        let found = record.and_then(|record| log.record(&record));
        found.map(drop).map_err(|error| corrupt(number, at, Damage::Record(error)))
    }

    /// Checks that the ranks of the live pages have neither gaps nor overlaps.
    fn check_order(&self, number: usize, next: Option<usize>) -> Result<(), Error<M::Error>> {
        let page = self.pages.get(number);
        let twice = self.pages.all().iter().filter(|other| {
            other.is(PageState::Live) && other.first_rank <= page.last_rank && page.first_rank <= other.last_rank
        });
        let follows = next.is_none_or(|next| page.last_rank.checked_add(1) == Some(self.pages.get(next).first_rank));
        if follows && twice.count() == 1 { Ok(()) } else { Err(corrupt(next.unwrap_or(number), 0, Damage::Order)) }
    }

    /// Updates the page table for a durable record on page `number`.
    pub(super) fn track(&mut self, number: usize, header: &Header, taken: RecoveredRecord) {
        let size = header.size() as u32;
        let term = Term(header.term);
        self.hard_state.enter(term);
        match taken {
            RecoveredRecord::Vote => {
                let found = HardState::decode(term, header.flags, header.index_low);
                self.hard_state.incarnation = self.hard_state.incarnation.max(found.incarnation);
                // Older pages do not decide about the vote: their headers were read before, and a
                // merge may have removed a newer vote record.
                if self.pages.newest() == Some(number) {
                    self.hard_state.apply(&found);
                }
            }
            RecoveredRecord::Reset(before) => {
                self.pages.update_live(Page::clear);
                // The remembered read positions may be among the dead records.
                self.read_positions.forget();
                self.pages.update(number, |page| {
                    page.clear();
                    (page.begin, page.end, page.live) = (before.index.next(), before.index, size);
                    page.has_reset = true;
                });
                self.last = before;
            }
            RecoveredRecord::Entry(index) => {
                if index <= self.last.index {
                    self.trim_others(number, index);
                    // The remembered read positions may be after the replaced entry.
                    self.read_positions.forget();
                }
                self.pages.update(number, |page| page.add(index, index, size));
                self.last = EntryId { term, index };
            }
        }
    }

    fn trim_others(&mut self, number: usize, index: LogIndex) {
        let sequence = self.pages.get(number).sequence;
        self.pages.update_live(|page| {
            if page.sequence != sequence {
                page.trim(index);
            }
        });
    }

    /// Reads the header of a live page.
    pub(super) fn header(&mut self, number: usize) -> Result<PageHeader, Error<M::Error>> {
        match self.io.header(number)? {
            Some(Ok(header)) => Ok(header),
            _ => Err(corrupt(number, 0, Damage::Order)),
        }
    }

    pub(super) fn begin_scan(&self, number: usize) -> PageScan {
        let (format, page) = (&self.io.format, self.pages.get(number));
        PageScan::new(format, number, format.page_seed(page.sequence, page.salt))
    }

    /// Scans a page that was recovered or written since the start. Its batches need no further
    /// check.
    pub(super) fn begin_trusted_scan(&self, number: usize) -> PageScan {
        let scan = self.begin_scan(number);
        if self.pages.get(number).torn { scan } else { scan.trusted() }
    }
}

/// Returns the error for damage at an offset of a page.
pub(super) const fn corrupt<E>(page: usize, offset: u32, damage: Damage) -> Error<E> {
    Error::Corrupt { page: page as u32, offset, damage }
}
