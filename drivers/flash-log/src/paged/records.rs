//! Scanning the batches of a page for records.

use core::mem;

use quoring_core::LogIndex;
use quoring_ports::Medium;
use quoring_ring::{HEADER, Header, Kind, extend};

use super::buffers::Buffers;
use super::failure::{Failure, Flaw};
use super::io::Io;
use super::page::Page;
use super::scan::{PageScan, Scanned};

/// A position among the records of a page.
#[derive(Clone, Copy, Debug)]
#[repr(C)] // The scan has the address of the cursor.
pub(super) struct RecordCursor {
    pub(super) scan: PageScan,
    /// The number of the batch before which the cursor stops.
    batches: u16,
    /// The offsets in the medium of the next record and of the end of its batch.
    at: u32,
    end: u32,
    /// The offset in the medium of the record that was found last, and its header.
    pub(super) found_at: u32,
    pub(super) header: Header,
}

impl RecordCursor {
    /// Begins with the first of `batches` batches of a page. With none, the caller scans the page
    /// and [enters](Self::enter_batch) each batch.
    #[inline(never)]
    pub(super) const fn new(scan: PageScan, batches: u16) -> Self {
        let header = Header { checksum: 0, term: 0, index_low: 0, len: 0, kind: Kind::NoOp, flags: 0 };
        Self { scan, batches, at: 0, end: 0, found_at: 0, header }
    }

    /// Continues with the first record of the batch that the scan has found last.
    pub(super) const fn enter_batch(&mut self) {
        self.at = self.scan.first_record();
        self.end = self.at + self.scan.header.body;
    }

    /// Returns whether the batch has no more records.
    pub(super) const fn has_left_batch(&self) -> bool {
        self.at >= self.end
    }

    /// Returns the bytes of the record that was found last.
    pub(super) const fn size(&self) -> u32 {
        self.at - self.found_at
    }

    /// Returns the offset of that record in its page.
    pub(super) const fn offset(&self) -> u32 {
        self.found_at - self.scan.base
    }
}

impl<M: Medium, const MAX_WORD: usize, B: Buffers> Io<M, MAX_WORD, B> {
    /// Reads the next record header into the cursor. Returns `false` after the last one.
    pub(super) fn next_record(&mut self, cursor: &mut RecordCursor) -> Result<bool, Failure<M::Error>> {
        while cursor.has_left_batch() {
            if cursor.scan.number >= cursor.batches {
                return Ok(false);
            }
            match self.next_batch(&mut cursor.scan)? {
                Scanned::Batch => cursor.enter_batch(),
                Scanned::Torn | Scanned::Stray => {}
                Scanned::Corrupt(_) | Scanned::End => {
                    return Err(self.corrupt(cursor.scan.page(), cursor.scan.found_at, Flaw::Entry));
                }
            }
        }
        if self.read_record_header(cursor)? { Ok(true) } else { Err(self.corrupt_record(cursor)) }
    }

    /// Moves the cursor past the record at its position. Returns `false` unless the header is valid
    /// and the record ends within its batch.
    pub(super) fn read_record_header(&mut self, cursor: &mut RecordCursor) -> Result<bool, M::Error> {
        cursor.found_at = cursor.at;
        let Ok(header) = Header::decode(self.readable(cursor.at, HEADER as u32)?) else { return Ok(false) };
        cursor.header = header;
        let size = header.size() as u32;
        let fits = size <= cursor.end - cursor.at;
        cursor.at += size;
        Ok(fits)
    }

    /// Notes that the record which was found last is damaged.
    pub(super) const fn corrupt_record(&mut self, cursor: &RecordCursor) -> Failure<M::Error> {
        self.corrupt(cursor.scan.page(), cursor.offset(), Flaw::Entry)
    }
}

/// Whether a scan verifies the checksums of batches.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Checksums {
    Verify,
    /// The page was replayed or written since the start. Only a torn one needs another check.
    Trust,
}

/// An iterator over the live records of a page: its last reset record, and the newest record of
/// each live entry.
#[derive(Clone, Copy, Debug)]
#[repr(C)] // The cursor has the address of the iterator.
pub(super) struct LiveRecords {
    pub(super) cursor: RecordCursor,
    /// The live entries of the page.
    first: LogIndex,
    last: LogIndex,
    /// The offset in the medium of the last reset record, or 0. Records before it are dead.
    reset: u32,
    /// The page has such a record, and it was not searched yet.
    needs_reset: bool,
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
        Self { next: LogIndex(u64::MAX), count: 0, scan_offset: 0, batch: 0, page: 0, at: 0, end: 0 };
}

impl LiveRecords {
    /// Starts an iteration over the live entries of `page`.
    pub(super) const fn new(cursor: RecordCursor, page: &Page) -> Self {
        let (none, all) = (LogIndex::ZERO, LogIndex(u64::MAX));
        // Without replacements on this page, indices only rise, and no search for replacements is
        // needed.
        let before = if page.has_replacements { all } else { none };
        Self { cursor, first: page.begin, last: page.end, reset: 0, needs_reset: page.has_reset, before, limit: all }
    }

    /// Continues from a remembered position of this page.
    pub(super) const fn resume(&mut self, position: &ReadPosition) {
        self.cursor.scan.seek(position.scan_offset, position.batch);
        self.cursor.at = position.at;
        self.cursor.end = position.end;
        self.needs_reset = false;
        self.before = position.next.previous();
        if position.count < u32::MAX {
            self.limit = LogIndex(position.next.0.saturating_add(position.count as u64));
        }
    }

    /// Returns the current position, so that a later read of `next` can continue here.
    pub(super) const fn position(&self, next: LogIndex) -> ReadPosition {
        let RecordCursor { scan, at, end, .. } = self.cursor;
        let count = self.limit.since(next);
        let count = if count < u32::MAX as u64 { count as u32 } else { u32::MAX };
        ReadPosition { next, count, scan_offset: scan.at, at, end, batch: scan.number, page: scan.page() as u16 }
    }

    /// Goes back to the record that was found last.
    pub(super) const fn step_back(&mut self) {
        self.cursor.at = self.cursor.found_at;
    }

    /// Returns the index of that record; 0 for a reset record.
    pub(super) fn found_index(&self) -> LogIndex {
        if self.cursor.header.kind == Kind::Reset { LogIndex::ZERO } else { self.before }
    }

    fn index(&self, header: &Header) -> LogIndex {
        LogIndex(extend(self.last.0, header.index_low))
    }
}

impl<M: Medium, const MAX_WORD: usize, B: Buffers> Io<M, MAX_WORD, B> {
    /// Finds the last reset record.
    fn find_reset(&mut self, live: &mut LiveRecords) -> Result<(), Failure<M::Error>> {
        let mut cursor = live.cursor;
        while self.next_record(&mut cursor)? {
            if cursor.header.kind == Kind::Reset {
                live.reset = cursor.found_at;
            }
        }
        Ok(())
    }

    /// Moves the cursor to the next live record. Returns `false` after the last one.
    pub(super) fn next_live(&mut self, live: &mut LiveRecords) -> Result<bool, Failure<M::Error>> {
        if mem::take(&mut live.needs_reset) {
            self.find_reset(live)?;
        }
        while self.next_record(&mut live.cursor)? {
            let kind = live.cursor.header.kind;
            if kind == Kind::Reset && live.cursor.found_at == live.reset {
                return Ok(true);
            }
            if !kind.is_entry() || live.cursor.found_at < live.reset {
                continue;
            }
            let index = live.index(&live.cursor.header);
            if index <= mem::replace(&mut live.before, index) {
                self.find_limit(live)?;
            }
            if index >= live.first && index <= live.last && index < live.limit {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Finds the lowest index that a later record of this page replaces.
    fn find_limit(&mut self, live: &mut LiveRecords) -> Result<(), Failure<M::Error>> {
        let mut cursor = live.cursor;
        let mut before = live.before;
        live.limit = LogIndex(u64::MAX);
        while self.next_record(&mut cursor)? {
            if cursor.header.kind.is_entry() {
                let index = live.index(&cursor.header);
                if index <= before && index < live.limit {
                    live.limit = index;
                }
                before = index;
            }
        }
        Ok(())
    }
}
