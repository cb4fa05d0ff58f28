//! Replay of the log from a medium. It writes nothing, except for one word on a blank medium.

use quoring_core::{EntryId, HardState, LogIndex, Recovery, RecoveryError, Term};
use quoring_ring::{HEADER, Header, Kind, Record};

use super::PagedLog;
use super::append::entry_index;
use super::buffers::Buffers;
use super::correction::Corrections;
use super::error::{Damage, Error};
use super::failure::{Failure, Flaw};
use super::format::field;
use super::headers::{Origin, PageHeader};
use super::oldest::Search;
use super::page::{Page, PageState};
use super::records::{Checksums, RecordCursor};
use super::scan::{PageScan, Scanned};
use super::vote_payload::VotePayload;
use super::writer::copy_bytes;
use quoring_ports::{Geometry, Medium};

/// The fields of a page header that the page table does not keep.
pub(super) struct PageLinks {
    origin: Origin,
    previous: u32,
    previous_batches: u16,
    pub(super) before: EntryId,
}

impl<M: Medium, const MAX_PAGES: usize, const MAX_WORD: usize, const MAX_RECORD: usize, B: Buffers>
    PagedLog<M, MAX_PAGES, MAX_WORD, MAX_RECORD, B>
{
    /// Reads the pages that [`find_pages`](Self::find_pages) found, and passes their content to
    /// `log`.
    ///
    /// The first pass assumes an intact log. Damage and missing entries count only if two more
    /// passes find them, too. The headers are read in between, so one transient medium fault cannot
    /// affect both.
    pub(super) fn find_log(&mut self, log: &mut Recovery) -> Result<(), Failure<M::Error>> {
        let mut search = Search::Nowhere;
        loop {
            let read = self.read_log(log, search);
            let may_miss_snapshot = self.lacks_entries() && self.io.format.layout.snapshot_pages > 0;
            if search == Search::AllPages || read.is_ok() && !may_miss_snapshot {
                return read;
            }
            search = search.wider();
            self.find_pages(true).map_err(|failure| match failure {
                Failure::Medium(_) => failure,
                Failure::Noted => self.io.fail(Error::Unreliable),
            })?;
        }
    }

    /// Returns whether the log begins later than its newest snapshot ends.
    fn lacks_entries(&self) -> bool {
        self.start() > self.covered()
    }

    /// Returns the last entry of the newest snapshot.
    fn covered(&self) -> LogIndex {
        self.snapshots.newest().map_or(LogIndex::ZERO, |snapshot| snapshot.last.index)
    }

    fn read_log(&mut self, log: &mut Recovery, search: Search) -> Result<(), Failure<M::Error>> {
        self.snapshots.find(&mut self.io)?;
        // The snapshot covers these entries. Keep its last entry: the core compares it with the
        // snapshot, and resets the log if they contradict each other.
        self.pages.set_purge_limit(self.covered().previous());
        self.drop_unfinished()?;
        self.drop_superseded();
        self.check_unfinished()?;
        self.drop_half_begun()?;
        let broken = self.drop_broken_oldest(search)?;
        if let Some(oldest) = self.pages.oldest() {
            self.last = self.links(oldest)?.before;
        }
        let first = self.last;
        log.start_anew(self.snapshots.newest(), &first);
        // The first reading may have failed at an entry that turns out to be dead.
        self.replays_at_once = search == Search::Nowhere;
        let end = self.scan_pages(log)?;
        self.recount_live()?;
        if !self.replays_at_once {
            self.replay_live(&first, log)?;
        }
        log.add_hard_state(&self.hard_state);
        // It comes last, because a live reset record would cancel a newer commit index.
        self.vote_payload.replay(log);
        self.check_end(end)?;
        // The damaged pages may be missing only if the snapshot covers them.
        match broken {
            Some(damage) if self.lacks_entries() => Err(damage),
            _ => Ok(()),
        }
    }

    /// Reads all page headers into the page table.
    pub(super) fn read_headers(&mut self) -> Result<(), Failure<M::Error>> {
        self.io.set_corrections(Corrections::NONE);
        self.pages.clear();
        self.reset_state();
        // The sequence number of the page whose header the vote came from.
        let mut vote_sequence = 0;
        for number in 0..self.pages.len() {
            if let Some(header) = &self.io.header(number)? {
                let header = header.as_ref().map_err(|version| self.io.fail(Error::Version(*version)))?;
                self.check_owner(header)?;
                self.sequence = self.sequence.max(header.sequence);
                // A vote in an older page never replaces a newer one.
                let found =
                    HardState::decode(header.term, header.vote, header.incarnation.max(self.hard_state.incarnation));
                if (header.term, header.sequence) >= (self.hard_state.term, vote_sequence) {
                    self.hard_state = found;
                    vote_sequence = header.sequence;
                }
                self.hard_state.incarnation = found.incarnation;
                self.pages.update(number, |page| page.take_header(header, &self.io.format));
                self.pages.set_state(number, PageState::Live);
            }
        }
        Ok(())
    }

    /// Checks that a header belongs to this log.
    fn check_owner(&mut self, header: &PageHeader) -> Result<(), Failure<M::Error>> {
        let format = &self.io.format;
        if header.owner != format.owner {
            return Err(self.io.fail(Error::WrongOwner(header.owner)));
        }
        let Geometry { word, page, ordered, .. } = format.geometry;
        let same = (header.word, header.page, header.ordered) == (word, page, ordered);
        if same && header.layout == format.layout { Ok(()) } else { Err(self.io.fail(Error::WrongGeometry)) }
    }

    /// Takes the board number as the salt of new pages, unless the newest page has that of another
    /// board.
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

    /// Drops merged pages that are not complete. Their sources still contain the records.
    fn drop_unfinished(&mut self) -> Result<(), Failure<M::Error>> {
        for number in 0..self.pages.len() {
            if self.pages.get(number).is(PageState::Live)
                && self.links(number)?.origin == Origin::Merged
                && self.io.find_damage(&mut self.begin_scan(number), 1)?.is_some()
            {
                self.pages.set_state(number, PageState::Dirty);
            }
        }
        Ok(())
    }

    /// Checks that the sources of each incomplete merged page are still there. The sources of a
    /// complete one are erased before anything is added to it.
    fn check_unfinished(&mut self) -> Result<(), Failure<M::Error>> {
        let newest = self.pages.newest().map(|head| self.pages.get(head).last_rank);
        let lost = |page: &Page| page.is_unfinished() && Some(page.last_rank) > newest;
        match self.pages.all().iter().position(lost) {
            Some(number) => Err(self.io.corrupt(number, self.io.format.data(), Flaw::Missing)),
            None => Ok(()),
        }
    }

    /// Marks pages as stale if their beginning was interrupted: merged pages that are not complete,
    /// and a page without its second header that no other one follows. At the next start they may
    /// read differently, so they are erased before anything is written.
    fn drop_half_begun(&mut self) -> Result<(), Failure<M::Error>> {
        for number in 0..self.pages.len() {
            let page = self.pages.get(number);
            let is_needless = page.is(PageState::Live)
                && (page.first_rank == 0 || self.pages.previous(number).is_some())
                && (self.pages.next(number).is_none()
                    || self.pages.count_with_ranks(page.first_rank, page.first_rank) > 1);
            if page.is_unfinished() || is_needless && self.has_only_first_header(number)? {
                self.pages.set_state(number, PageState::Stale);
            }
        }
        Ok(())
    }

    /// Reads twice, and the header in between: a chip that fails for a moment also reads as blank.
    fn has_only_first_header(&mut self, number: usize) -> Result<bool, Failure<M::Error>> {
        let base = self.io.format.base(number);
        let second = base + self.io.format.header();
        let data = base + self.io.format.data();
        for _ in 0..2 {
            self.io.forget();
            if !self.io.is_blank(second, second + self.io.format.header())?
                || !self.io.is_blank(data, data + self.io.format.unit())?
            {
                return Ok(false);
            }
            self.io.forget();
            self.links(number)?;
        }
        Ok(true)
    }

    /// Marks pages as stale if a later merged page replaces them.
    fn drop_superseded(&mut self) {
        for number in 0..self.pages.len() {
            let page = self.pages.get(number);
            let stands =
                |other: &Page| other.is(PageState::Live) && other.sequence > page.sequence && other.covers(page);
            if page.is(PageState::Live) && self.pages.all().iter().any(stands) {
                self.pages.set_state(number, PageState::Stale);
            }
        }
    }

    /// Returns the number of batches of a page according to the next page; `None` for the newest
    /// page. Fails if the next page has never followed this one.
    pub(super) fn expected(&mut self, number: usize) -> Result<Option<u16>, Failure<M::Error>> {
        let Some(next) = self.pages.next(number) else { return Ok(None) };
        let header = self.links(next)?;
        let page = self.pages.get(number);
        let follower = self.pages.get(next);
        let is_named = header.previous == page.sequence;
        // A page that was merged after the next page was opened has one batch.
        let is_merged = page.sequence > follower.sequence;
        if page.last_rank + 1 == follower.first_rank && (is_named || is_merged) {
            return Ok(Some(if is_named { header.previous_batches } else { 1 }));
        }
        Err(self.io.corrupt(next, 0, Flaw::Order))
    }

    /// Reads all pages. Returns the offset after the last batch of the newest one.
    fn scan_pages(&mut self, log: &mut Recovery) -> Result<u32, Failure<M::Error>> {
        let mut next = self.pages.oldest();
        let mut end = 0;
        while let Some(number) = next {
            self.read_vote_payload(number)?;
            end = self.scan(number, log)?;
            next = self.pages.next(number);
            self.check_order(number, next)?;
        }
        self.pages.count_oldest();
        Ok(end)
    }

    /// Reads again what follows the last batch. A medium that fails for a moment may have shown an
    /// end too early. The header is read in between, so one such moment cannot spoil both readings.
    fn check_end(&mut self, end: u32) -> Result<(), Failure<M::Error>> {
        let Some(newest) = self.pages.newest() else { return Ok(()) };
        let batches = self.pages.get(newest).batches;
        let mut scan = self.begin_scan(newest);
        scan.seek(end, batches);
        self.io.forget();
        self.links(newest)?;
        match self.io.find_damage(&mut scan, batches + 1)? {
            Some(Flaw::Missing) => Ok(()),
            _ => Err(self.io.fail(Error::Unreliable)),
        }
    }

    /// Adds the records of a page to the page table. Returns the offset after its last batch.
    fn scan(&mut self, number: usize, log: &mut Recovery) -> Result<u32, Failure<M::Error>> {
        let expected = self.expected(number)?;
        let mut cursor = RecordCursor::new(self.begin_scan(number), 0);
        // The ends of the last whole batch and of the last one of any kind.
        let (mut whole, mut end) = (cursor.scan.at, cursor.scan.at);
        let mut stray = 0;
        let mut torn = false;
        while expected != Some(cursor.scan.number) {
            match self.io.next_batch(&mut cursor.scan)? {
                Scanned::Batch => {
                    whole = cursor.scan.at;
                    end = whole;
                    self.scan_batch(&mut cursor, log)?;
                }
                Scanned::Torn => {
                    end = cursor.scan.at;
                    torn = true;
                }
                Scanned::Stray => {
                    stray = cursor.scan.found_at;
                    torn = true;
                }
                Scanned::Corrupt(flaw) => return Err(self.io.corrupt(number, cursor.scan.found_at, flaw)),
                Scanned::End if expected.is_none() => break,
                Scanned::End => return Err(self.io.corrupt(number, cursor.scan.found_at, Flaw::Missing)),
            }
        }
        if self.io.corrections.is_incomplete {
            return Err(self.io.corrupt(number, whole, Flaw::Batch));
        }
        self.pages.update(number, |page| {
            page.batches = cursor.scan.number;
            page.torn = torn;
        });
        // An interrupted word may read as erased, so nothing is written directly after the end. Two
        // units further on, an erased unit stays before the next batch even if that is torn as
        // well.
        let format = &self.io.format;
        self.tail = format.next_program_boundary(number, end.max(stray) + 2 * format.unit());
        let base = cursor.scan.base;
        if cursor.scan.has_repaired || self.io.corrections.has_any_in(base..base + format.page()) {
            self.pages.set_weak(number);
        }
        // The remains of an interrupted write may read as a batch at the next start. And with one
        // copy of the header left, a single flipped bit would lose the page. Write no more to it.
        let has_remains = format.geometry.erased.is_some() && end.max(stray + 1) > whole;
        if expected.is_none() && (has_remains || !self.io.has_both_headers(number)?) {
            self.tail = self.io.format.page();
        }
        Ok(whole)
    }

    /// Adds the records of the batch that was found last to the page table. As long as each entry
    /// has continued the log, it also passes them to `log`.
    fn scan_batch(&mut self, cursor: &mut RecordCursor, log: &mut Recovery) -> Result<(), Failure<M::Error>> {
        cursor.enter_batch();
        while self.io.next_record(cursor)? {
            let header = &cursor.header;
            if header.kind != Kind::Vote {
                self.replays_at_once &= header.is_entry_of(self.last.index.next().0);
                if self.replays_at_once {
                    self.replay_record(cursor, log)?;
                }
            }
            let mut payload = [0; VotePayload::SIZE as usize];
            let mut length = 0;
            if !header.kind.is_entry() {
                let needed = match header.kind {
                    Kind::Vote => header.len.min(VotePayload::SIZE).into(),
                    Kind::Reset => 8,
                    _ => return Err(self.io.corrupt_record(cursor)),
                };
                length = copy_bytes(&mut payload, self.io.readable(cursor.found_at + HEADER as u32, needed)?);
            }
            self.track(cursor.scan.page(), header, payload.get(..length).unwrap_or_default());
        }
        Ok(())
    }

    /// Reads the pages once more, and leaves only their live records in `log`. Dead ones would not
    /// continue the log, because a merge may have removed the records before them.
    fn replay_live(&mut self, first: &EntryId, log: &mut Recovery) -> Result<(), Failure<M::Error>> {
        let begin = match self.start() {
            index if index == self.last.index => &self.last,
            index if index == first.index => first,
            index => &EntryId { term: Term::ZERO, index },
        };
        log.start_anew(self.snapshots.newest(), begin);
        let mut next = self.pages.oldest();
        while let Some(number) = next {
            let mut live = self.live_records(number, Checksums::Trust);
            while self.io.next_live(&mut live)? {
                self.replay_record(&live.cursor, log)?;
            }
            next = self.pages.next(number);
        }
        Ok(())
    }

    fn replay_record(&mut self, cursor: &RecordCursor, log: &mut Recovery) -> Result<(), Failure<M::Error>> {
        let size = cursor.size();
        if size > self.io.max_read() {
            return Err(self.io.fail(Error::TooLarge(size)));
        }
        let taken = match &Record::parse(self.io.get(cursor.found_at, size)?) {
            // Votes are not replayed, so a chip needs no code for them in `log`.
            Ok(record) if record.header.kind == Kind::Vote => Err(RecoveryError::InvalidRecord),
            Ok(record) => log.record(record),
            Err(error) => Err(RecoveryError::Record(*error)),
        };
        let Err(error) = taken else { return Ok(()) };
        let page = cursor.scan.page() as u32;
        Err(self.io.fail(Error::Corrupt { page, offset: cursor.offset(), damage: Damage::Record(error) }))
    }

    /// Checks that the ranks of the live pages do not overlap.
    fn check_order(&mut self, number: usize, next: Option<usize>) -> Result<(), Failure<M::Error>> {
        let page = self.pages.get(number);
        let is_single = self.pages.count_with_ranks(page.first_rank, page.last_rank) == 1;
        if is_single { Ok(()) } else { Err(self.io.corrupt(next.unwrap_or(number), 0, Flaw::Order)) }
    }

    /// Updates the page table for a durable record on page `number`: a vote, a reset record or an
    /// entry. Only the first 12 bytes of the `payload` count.
    pub(super) fn track(&mut self, number: usize, header: &Header, payload: &[u8]) {
        let size = header.size() as u32;
        let term = Term(header.term);
        self.hard_state.enter(term);
        match header.kind {
            Kind::Vote => {
                if !payload.is_empty() {
                    self.vote_payload = VotePayload::decode(payload);
                }
                let found = HardState::decode(term, header.flags, header.index_low);
                self.hard_state.incarnation = self.hard_state.incarnation.max(found.incarnation);
                // Older pages do not decide about the vote: their headers were read before, and a
                // merge may have removed a newer vote record.
                if self.pages.newest() == Some(number) {
                    self.hard_state.apply(&found);
                }
            }
            Kind::Reset => {
                let index = LogIndex(u64::from(field(payload, 0)) | u64::from(field(payload, 4)) << 32);
                self.pages.update_live(&mut Page::clear);
                self.vote_payload.cancel_commit();
                // The remembered read positions may be among the dead records.
                self.read_positions.forget();
                self.pages.update(number, |page| {
                    (page.begin, page.end) = (index.next(), index);
                    page.live = size;
                    page.has_reset = true;
                });
                self.last = EntryId { term, index };
            }
            _ => {
                let index = entry_index(header, self.last.index);
                if index <= self.last.index {
                    self.trim_others(number, index);
                    // The remembered read positions may be after the replaced entry.
                    self.read_positions.forget();
                }
                self.pages.add(number, index, index, size);
                self.last = EntryId { term, index };
            }
        }
    }

    fn trim_others(&mut self, number: usize, index: LogIndex) {
        let sequence = self.pages.get(number).sequence;
        self.pages.update_live(&mut |page| {
            if page.sequence != sequence {
                page.trim(index);
            }
        });
    }

    /// Reads the header of a live page.
    pub(super) fn links(&mut self, number: usize) -> Result<PageLinks, Failure<M::Error>> {
        match self.io.header(number)? {
            Some(Ok(PageHeader { origin, previous, previous_batches, before, .. })) => {
                Ok(PageLinks { origin, previous, previous_batches, before })
            }
            _ => Err(self.io.corrupt(number, 0, Flaw::Order)),
        }
    }

    #[inline(never)]
    pub(super) fn begin_scan(&self, number: usize) -> PageScan {
        PageScan::new(&self.io.format, number, self.pages.get(number).seed)
    }
}
