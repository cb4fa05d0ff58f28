//! Scanning a page for batches, and batches for records.

use core::mem;

use quoring_core::LogIndex;
use quoring_ring::{HEADER, Header, Kind, extend};

use super::buffers::Buffers;
use super::error::{Damage, Error};
use super::format::{BATCH_HEADER, BatchHeader, Format, TRAILER};
use super::io::Io;
use super::pages::Page;
use super::recover::corrupt;
use quoring_ports::Medium;

/// A scan through a page, from its first batch to its end.
#[derive(Clone, Copy, Debug)]
pub(super) struct PageScan {
    page: u16,
    base: u32,
    seed: u32,
    at: u32,
    /// The number of the next batch.
    number: u16,
    /// The content of the unit before `at`.
    before: Before,
    /// All batches are known to be whole, so their checksums are skipped.
    trusted: bool,
    /// A batch that may have been the last one at a start is mended if possible.
    mends: bool,
    /// A batch was mended.
    pub(super) has_mended: bool,
}

/// The content of a unit of a page.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Before {
    /// The end of a batch, or the beginning of the page.
    Batch,
    /// Written, but not part of a valid batch.
    Stray,
    /// Erased.
    Nothing,
}

/// A result of scanning a page.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Scanned {
    /// A whole batch.
    Batch(Batch),
    /// A batch whose writing was interrupted.
    Torn(Batch),
    /// A unit at this offset that was written but holds no batch header. A write was interrupted in
    /// its first word.
    Stray(u32),
    /// Damage at this offset that no loss of power explains.
    Corrupt(u32, Damage),
    /// The end of the page.
    End,
}

/// The position and size of a batch.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) struct Batch {
    /// The offset in the page.
    pub(super) at: u32,
    pub(super) number: u16,
    /// Bytes of its records.
    pub(super) body: u32,
}

impl Batch {
    /// Returns the offset after the batch.
    pub(super) const fn end(&self, format: &Format) -> u32 {
        self.at + format.extent(self.body)
    }
}

impl PageScan {
    /// Begins a scan of page `number`, whose checksums start from `seed`.
    pub(super) const fn new(format: &Format, number: usize, seed: u32) -> Self {
        let (page, base) = (number as u16, format.base(number));
        Self {
            page,
            base,
            seed,
            at: format.data(),
            number: 0,
            before: Before::Batch,
            trusted: false,
            mends: true,
            has_mended: false,
        }
    }

    /// Continues with batch `number` at offset `at`, which must be exactly as it was written.
    pub(super) const fn at_batch(self, at: u32, number: u16) -> Self {
        Self { at, number, mends: false, ..self }
    }

    /// Skips the checksums of batches that were verified or written since the start.
    pub(super) const fn trusted(self) -> Self {
        Self { trusted: true, ..self }
    }

    /// Decodes the header of a batch, if there is a valid one.
    fn begins(&self, bytes: &[u8; BATCH_HEADER as usize], format: &Format, batch_seed: u32) -> Option<BatchHeader> {
        let header = BatchHeader::decode(bytes, format, batch_seed)?;
        // After a torn write, the inside of a batch may remain without its header, and a client can
        // make a command look like the next batch. A real one never begins there: after a restart,
        // the first batch begins at a boundary of what the flash programs together.
        let apart = self.before == Before::Batch || format.is_program_boundary(self.base + self.at);
        (apart || header.number != self.number).then_some(header)
    }

    /// Returns the error for a damaged record at this offset of the medium.
    const fn entry_damage<E>(&self, at: u32) -> Error<E> {
        corrupt(self.page as usize, at - self.base, Damage::Entry)
    }

    /// Returns the offset in the page at which the scan continues.
    pub(super) const fn position(&self) -> u32 {
        self.at
    }

    /// Returns the number of batches found so far.
    pub(super) const fn batches(&self) -> u16 {
        self.number
    }
}

impl<M: Medium, const MAX_WORD: usize, B: Buffers> Io<M, MAX_WORD, B> {
    /// Returns the next batch or damage of a page.
    ///
    /// An interrupted write leaves whole words, one torn word, and erased words after it. So on
    /// media with ordered words, written data after a broken word proves real damage.
    pub(super) fn next_batch(&mut self, scan: &mut PageScan) -> Result<Scanned, M::Error> {
        let format = self.format;
        let (unit, erases) = (format.unit(), format.geometry.erased.is_some());
        while scan.at + unit <= format.page() {
            let at = scan.at;
            let batch_seed = format.batch_seed(scan.seed, at);
            let head = self.array(scan.base + at)?;
            if let Some(header) = head.and_then(|head| scan.begins(head, &format, batch_seed)) {
                return self.batch(scan, batch_seed, &header);
            }
            let is_used =
                (erases || format.geometry.ordered) && !self.is_blank(scan.base + at, scan.base + at + unit)?;
            if is_used
                && scan.mends
                && let Some(batch) = self.mend_header(scan, batch_seed)?
            {
                return Ok(batch);
            }
            scan.at += unit;
            let written = erases && is_used;
            let before = mem::replace(&mut scan.before, if written { Before::Stray } else { Before::Nothing });
            if written && before == Before::Stray && format.geometry.ordered {
                return Ok(Scanned::Corrupt(at - unit, Damage::Header));
            }
            if written {
                return Ok(Scanned::Stray(at));
            }
        }
        Ok(Scanned::End)
    }

    /// Returns the batch at the current position if one bit of its header is all that is wrong.
    fn mend_header(&mut self, scan: &mut PageScan, batch_seed: u32) -> Result<Option<Scanned>, M::Error> {
        let (format, at) = (self.format, scan.base + scan.at);
        let Some(&[ref fields @ .., a, b, c, d]) = self.array::<{ BATCH_HEADER as usize }>(at)? else {
            return Ok(None);
        };
        let syndrome = (format.crc)(batch_seed, fields) ^ u32::from_le_bytes([a, b, c, d]);
        let before = self.corrections;
        if !self.correct(syndrome, at + BATCH_HEADER, BATCH_HEADER)? {
            return Ok(None);
        }
        let mut after = PageScan { mends: false, trusted: false, ..*scan };
        if let Some(header) = self.array(at)?.and_then(|head| scan.begins(head, &format, batch_seed))
            && let found @ Scanned::Batch(_) = self.batch(&mut after, batch_seed, &header)?
            && self.was_last(&after, header.number)?
        {
            *scan = PageScan { mends: true, has_mended: true, trusted: scan.trusted, ..after };
            return Ok(Some(found));
        }
        self.set_corrections(before);
        Ok(None)
    }

    /// Returns whether batch `number`, which ends at the current position, was the last one at a
    /// start, and that start did not write another batch in its place.
    fn was_last(&mut self, scan: &PageScan, number: u16) -> Result<bool, M::Error> {
        let (format, mut next) = (self.format, PageScan { number, ..*scan });
        while next.at + format.unit() <= format.page() {
            let batch_seed = format.batch_seed(next.seed, next.at);
            if let Some(header) =
                self.array(next.base + next.at)?.and_then(|head| next.begins(head, &format, batch_seed))
            {
                return Ok(next.at > scan.at && header.number != number);
            }
            (next.at, next.before) = (next.at + format.unit(), Before::Nothing);
        }
        Ok(true)
    }

    /// Returns the batch at the current position.
    fn batch(&mut self, scan: &mut PageScan, batch_seed: u32, header: &BatchHeader) -> Result<Scanned, M::Error> {
        let batch = Batch { at: scan.at, number: header.number, body: header.body() };
        let end = batch.end(&self.format);
        if header.number != scan.number || end > self.format.page() {
            return Ok(Scanned::Corrupt(scan.at, Damage::Number));
        }
        (scan.at, scan.before) = (end, Before::Batch);
        let step =
            if scan.trusted { Scanned::Batch(batch) } else { self.check(scan, batch_seed, &batch, header.prefix)? };
        if matches!(step, Scanned::Batch(_)) {
            scan.number = scan.number.saturating_add(1);
        }
        Ok(step)
    }

    /// Determines whether a batch is whole, torn or damaged.
    fn check(&mut self, scan: &mut PageScan, batch_seed: u32, batch: &Batch, prefix: u32) -> Result<Scanned, M::Error> {
        let (format, base) = (self.format, scan.base);
        let start = base + batch.at + BATCH_HEADER;
        let end = base + batch.end(&format);
        let tail = (end - format.tail()).max(start);
        let found = self.sum(batch_seed, start, tail)?;
        let whole = match found {
            Some(sum) => self.sum(sum, tail, end - TRAILER)?,
            None => None,
        };
        let sum = self.array(end - TRAILER)?.copied().map(u32::from_le_bytes);
        if whole.is_some() && whole == sum {
            return Ok(Scanned::Batch(*batch));
        }
        if let Some(found) = found.filter(|_| scan.mends)
            && self.was_last(scan, batch.number)?
            && self.mend(base, batch, prefix, found)?
        {
            scan.has_mended = true;
            return Ok(Scanned::Batch(*batch));
        }
        let provable = format.geometry.ordered && format.geometry.erased.is_some();
        if provable && found != Some(prefix) && !self.is_blank(tail, end)? {
            return Ok(Scanned::Corrupt(batch.at, Damage::Batch));
        }
        Ok(Scanned::Torn(*batch))
    }
}

/// A position among the records of a page.
#[derive(Clone, Copy, Debug)]
pub(super) struct RecordCursor {
    scan: PageScan,
    /// Batches still to come.
    left: u16,
    /// The offsets in the medium of the next record and of the end of its batch.
    at: u32,
    end: u32,
}

/// The position and header of a record.
#[derive(Clone, Copy, Debug)]
pub(super) struct FoundRecord {
    /// The offset in the medium.
    pub(super) at: u32,
    pub(super) header: Header,
}

impl RecordCursor {
    /// Begins with the first of `batches` batches of a page.
    pub(super) const fn new(scan: PageScan, batches: u16) -> Self {
        Self { scan, left: batches, at: 0, end: 0 }
    }

    /// Begins with the first record of one batch.
    pub(super) const fn of(scan: PageScan, batch: &Batch) -> Self {
        let at = scan.base + batch.at + BATCH_HEADER;
        Self { scan, left: 0, at, end: at + batch.body }
    }
}

impl<M: Medium, const MAX_WORD: usize, B: Buffers> Io<M, MAX_WORD, B> {
    /// Reads the next record header; `None` after the last one.
    pub(super) fn next_record(&mut self, cursor: &mut RecordCursor) -> Result<Option<FoundRecord>, Error<M::Error>> {
        while cursor.at >= cursor.end {
            if cursor.left == 0 {
                return Ok(None);
            }
            match self.next_batch(&mut cursor.scan)? {
                Scanned::Batch(batch) => *cursor = Self::into_batch(cursor, &batch),
                Scanned::Torn(_) | Scanned::Stray(_) => {}
                Scanned::Corrupt(at, _) => return Err(cursor.scan.entry_damage(cursor.scan.base + at)),
                Scanned::End => return Err(cursor.scan.entry_damage(cursor.scan.base + cursor.scan.at)),
            }
        }
        let at = cursor.at;
        let header = self.array::<HEADER>(at)?.and_then(|bytes| Header::decode(bytes).ok());
        let header = header.filter(|header| header.size() as u32 <= cursor.end - at);
        let header = header.ok_or_else(|| cursor.scan.entry_damage(at))?;
        cursor.at += header.size() as u32;
        Ok(Some(FoundRecord { at, header }))
    }

    const fn into_batch(cursor: &RecordCursor, batch: &Batch) -> RecordCursor {
        RecordCursor { left: cursor.left - 1, ..RecordCursor::of(cursor.scan, batch) }
    }
}

/// An iterator over the live records of a page: its last reset record, and the newest record of
/// each live entry.
#[derive(Clone, Copy, Debug)]
pub(super) struct LiveRecords {
    cursor: RecordCursor,
    /// The live entries of the page.
    first: LogIndex,
    last: LogIndex,
    /// The last reset record. Records before it are dead.
    start: Option<u32>,
    /// The last entry found, and the lowest index that later records of this page replace.
    before: LogIndex,
    limit: LogIndex,
}

/// A remembered position of a reader in a page, from which the next read continues.
#[derive(Clone, Copy, Debug)]
pub(super) struct ReadPosition {
    /// The next entry. No earlier live entry follows this position.
    pub(super) next: LogIndex,
    /// The number of entries from `next` on that later records of this page do not replace;
    /// `u32::MAX` for all.
    count: u32,
    seed: u32,
    /// The offset and the number of the next batch.
    scan_offset: u32,
    batch: u16,
    pub(super) page: u16,
    /// The offsets in the medium of the next record and of the end of its batch.
    at: u32,
    end: u32,
}

impl ReadPosition {
    /// An unused position.
    pub(super) const NONE: Self =
        Self { next: LogIndex(u64::MAX), count: 0, seed: 0, scan_offset: 0, batch: 0, page: 0, at: 0, end: 0 };
}

impl LiveRecords {
    /// Begins an iteration over the live entries of `page`.
    pub(super) const fn new(cursor: RecordCursor, page: &Page) -> Self {
        let (none, all) = (LogIndex::ZERO, LogIndex(u64::MAX));
        // Without replacements on this page, indices only rise, and no search for replacements is
        // needed.
        let before = if page.has_replacements { all } else { none };
        Self { cursor, first: page.begin, last: page.end, start: None, before, limit: all }
    }

    /// Continues from a remembered position of this page.
    pub(super) const fn resumed(format: &Format, position: &ReadPosition, page: &Page) -> Self {
        let scan = PageScan {
            at: position.scan_offset,
            number: position.batch,
            ..PageScan::new(format, position.page as usize, position.seed)
        };
        let scan = if page.torn { scan } else { scan.trusted() };
        let left = page.batches.saturating_sub(position.batch);
        let mut live = Self::new(RecordCursor { scan, left, at: position.at, end: position.end }, page);
        live.before = position.next.previous();
        if position.count < u32::MAX {
            live.limit = LogIndex(position.next.0.saturating_add(position.count as u64));
        }
        live
    }

    /// Returns the current position in page `page`, so that a later read of `next` can continue
    /// here.
    pub(super) const fn position(&self, page: usize, next: LogIndex) -> ReadPosition {
        let RecordCursor { scan, at, end, .. } = self.cursor;
        let count = self.limit.0.saturating_sub(next.0);
        let count = if count < u32::MAX as u64 { count as u32 } else { u32::MAX };
        ReadPosition {
            next,
            count,
            seed: scan.seed,
            scan_offset: scan.at,
            at,
            end,
            batch: scan.number,
            page: page as u16,
        }
    }

    /// Goes back to this record.
    pub(super) const fn step_back(&mut self, found: &FoundRecord) {
        self.cursor.at = found.at;
    }

    fn index(&self, header: &Header) -> LogIndex {
        LogIndex(extend(self.last.0, header.index_low))
    }
}

impl<M: Medium, const MAX_WORD: usize, B: Buffers> Io<M, MAX_WORD, B> {
    /// Finds the last reset record.
    pub(super) fn find_reset(&mut self, live: &mut LiveRecords) -> Result<(), Error<M::Error>> {
        let mut cursor = live.cursor;
        while let Some(found) = self.next_record(&mut cursor)? {
            if found.header.kind == Kind::Reset {
                live.start = Some(found.at);
            }
        }
        Ok(())
    }

    /// Reads the next live record, and its index if it is an entry.
    pub(super) fn next_live(
        &mut self,
        live: &mut LiveRecords,
    ) -> Result<Option<(FoundRecord, LogIndex)>, Error<M::Error>> {
        while let Some(found) = self.next_record(&mut live.cursor)? {
            if found.header.kind == Kind::Reset && live.start == Some(found.at) {
                return Ok(Some((found, LogIndex::ZERO)));
            }
            if !found.header.kind.is_entry() || live.start.is_some_and(|start| found.at < start) {
                continue;
            }
            let index = live.index(&found.header);
            if index <= live.before {
                live.limit = self.replaced(live, index)?;
            }
            live.before = index;
            if index >= live.first && index <= live.last && index < live.limit {
                return Ok(Some((found, index)));
            }
        }
        Ok(None)
    }

    /// Returns the lowest index that a later record of this page replaces, beginning after entry
    /// `before`.
    fn replaced(&mut self, live: &LiveRecords, mut before: LogIndex) -> Result<LogIndex, Error<M::Error>> {
        let (mut cursor, mut limit) = (live.cursor, LogIndex(u64::MAX));
        while let Some(found) = self.next_record(&mut cursor)? {
            if found.header.kind.is_entry() {
                let index = live.index(&found.header);
                if index <= before {
                    limit = limit.min(index);
                }
                before = index;
            }
        }
        Ok(limit)
    }
}
