//! Scanning a page for batches.

use core::mem;

use super::batch::BatchHeader;
use super::buffers::Buffers;
use super::failure::Flaw;
use super::format::{BATCH_HEADER, Format};
use super::io::Io;
use quoring_ports::Medium;

/// The CRC-32C of any bytes that end with their own CRC-32C, and of no others.
const WHOLE: u32 = 0x4867_4BC7;

/// A scan through a page, from its first batch to its end.
#[derive(Clone, Copy, Debug)]
#[repr(C)] // Single bytes come first, as in `Page`.
pub(super) struct PageScan {
    /// The content of the unit before `at`.
    before: Before,
    /// All batches are known to be whole, so their checksums are skipped.
    pub(super) trusted: bool,
    /// A batch that may have been the last one at a start is repaired if possible.
    pub(super) may_repair: bool,
    /// A batch was repaired.
    pub(super) has_repaired: bool,
    page: u16,
    /// The number of the next batch, and so of the batches found so far.
    pub(super) number: u16,
    pub(super) base: u32,
    seed: u32,
    /// The offset in the page at which the scan continues.
    pub(super) at: u32,
    /// The offset in the page of what was found last.
    pub(super) found_at: u32,
    /// The seed of the checksums of a batch at that offset.
    batch_seed: u32,
    /// The header of the last whole or torn batch.
    pub(super) header: BatchHeader,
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

/// A result of scanning a page. The [`PageScan`] has its offset and its header.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Scanned {
    /// A whole batch.
    Batch,
    /// A batch whose writing was interrupted.
    Torn,
    /// A written unit without a batch header. A write was interrupted in its first word.
    Stray,
    /// Damage that no power loss explains.
    Corrupt(Flaw),
    /// The end of the page.
    End,
}

/// The offsets in the medium of the parts of a batch.
pub(super) struct BatchParts {
    /// The first record.
    pub(super) start: u32,
    /// The part that an interrupted write of the last word can damage.
    pub(super) tail: u32,
    pub(super) end: u32,
}

impl PageScan {
    /// Starts a scan of page `number`, whose checksums start from `seed`.
    pub(super) const fn new(format: &Format, number: usize, seed: u32) -> Self {
        Self {
            before: Before::Batch,
            trusted: false,
            may_repair: true,
            has_repaired: false,
            page: number as u16,
            number: 0,
            base: format.base(number),
            seed,
            at: format.data(),
            found_at: 0,
            batch_seed: 0,
            header: BatchHeader::NONE,
        }
    }

    /// Continues with batch `number` at offset `at`.
    pub(super) const fn seek(&mut self, at: u32, number: u16) {
        self.at = at;
        self.number = number;
    }

    /// Returns the page number.
    pub(super) const fn page(&self) -> usize {
        self.page as usize
    }

    /// Returns the offset in the medium of the first record of the batch that was found last.
    pub(super) const fn first_record(&self) -> u32 {
        self.base + self.found_at + BATCH_HEADER
    }
}

impl<M: Medium, const MAX_WORD: usize, B: Buffers> Io<M, MAX_WORD, B> {
    /// Returns the next batch or damage of a page.
    ///
    /// An interrupted write leaves whole words, one torn word, and erased words after it. So on
    /// media with ordered words, written data after a broken word proves real damage.
    pub(super) fn next_batch(&mut self, scan: &mut PageScan) -> Result<Scanned, M::Error> {
        while scan.at + self.format.unit() <= self.format.page() {
            if self.read_batch_header(scan)? {
                return self.batch(scan);
            }
            let at = scan.base + scan.at;
            let erases = self.format.geometry.erased.is_some();
            let is_used = (erases || self.format.geometry.ordered) && !self.is_blank(at, at + self.format.unit())?;
            if is_used && scan.may_repair && self.repair_header(scan)? {
                return Ok(Scanned::Batch);
            }
            if erases && is_used {
                scan.at += self.format.unit();
                if mem::replace(&mut scan.before, Before::Stray) == Before::Stray && self.format.geometry.ordered {
                    scan.found_at -= self.format.unit();
                    return Ok(Scanned::Corrupt(Flaw::Header));
                }
                return Ok(Scanned::Stray);
            }
            self.skip_unit(scan)?;
        }
        scan.found_at = self.format.page();
        Ok(Scanned::End)
    }

    /// Moves past a unit without a batch, and past all blank ones that follow it.
    fn skip_unit(&mut self, scan: &mut PageScan) -> Result<(), M::Error> {
        let used = self.find_used(scan.base + scan.at + self.format.unit(), scan.base + self.format.page())?;
        scan.at = (used - scan.base) & self.format.unit().wrapping_neg();
        scan.before = Before::Nothing;
        Ok(())
    }

    /// Returns the first damage in the next batches of a page that should have `expected` batches.
    pub(super) fn find_damage(&mut self, scan: &mut PageScan, expected: u16) -> Result<Option<Flaw>, M::Error> {
        while scan.number < expected {
            match self.next_batch(scan)? {
                Scanned::Batch | Scanned::Torn | Scanned::Stray => {}
                Scanned::Corrupt(flaw) => return Ok(Some(flaw)),
                Scanned::End => return Ok(Some(Flaw::Missing)),
            }
        }
        Ok(None)
    }

    /// Reads the header of a batch at the current position. Returns whether there is a valid one.
    fn read_batch_header(&mut self, scan: &mut PageScan) -> Result<bool, M::Error> {
        let at = scan.base + scan.at;
        scan.found_at = scan.at;
        scan.batch_seed = self.format.batch_seed(scan.seed, scan.at);
        let crc = self.format.crc;
        let written_bit = self.format.written_bit();
        let Some(bytes) = self.array(at)? else { return Ok(false) };
        let Some(header) = BatchHeader::decode(bytes, written_bit, crc, scan.batch_seed) else { return Ok(false) };
        scan.header = header;
        // After a torn write, the inside of a batch may remain without its header, and a client can
        // make a command look like the next batch. A real one never begins there: after a restart,
        // the first batch begins at a boundary of what the flash programs together.
        Ok(scan.before == Before::Batch || self.format.is_program_boundary(at) || header.number != scan.number)
    }

    /// Accepts the batch at the current position if its only error is one header bit.
    fn repair_header(&mut self, scan: &mut PageScan) -> Result<bool, M::Error> {
        let at = scan.base + scan.at;
        let crc = self.format.crc;
        let Some(bytes) = self.array(at)? else { return Ok(false) };
        let syndrome = BatchHeader::syndrome(bytes, crc, scan.batch_seed);
        let before = self.corrections;
        if !self.correct(syndrome, at + BATCH_HEADER, BATCH_HEADER)? {
            return Ok(false);
        }
        let mut after = *scan;
        after.may_repair = false;
        after.trusted = false;
        if self.read_batch_header(&mut after)?
            && matches!(self.batch(&mut after)?, Scanned::Batch)
            && self.was_last(&after)?
        {
            after.may_repair = true;
            after.trusted = scan.trusted;
            after.has_repaired = true;
            *scan = after;
            return Ok(true);
        }
        self.set_corrections(before);
        Ok(false)
    }

    /// Returns whether the batch that ends at the current position was the last one at a start, and
    /// that start did not write another batch in its place.
    fn was_last(&mut self, scan: &PageScan) -> Result<bool, M::Error> {
        let mut next = *scan;
        next.number = scan.header.number;
        while next.at + self.format.unit() <= self.format.page() {
            if self.read_batch_header(&mut next)? {
                return Ok(next.at > scan.at && next.header.number != next.number);
            }
            self.skip_unit(&mut next)?;
        }
        Ok(true)
    }

    /// Moves past the batch whose header was just read.
    fn batch(&mut self, scan: &mut PageScan) -> Result<Scanned, M::Error> {
        let end = scan.at + self.format.extent(scan.header.body);
        if scan.header.number != scan.number || end > self.format.page() {
            return Ok(Scanned::Corrupt(Flaw::Number));
        }
        scan.at = end;
        scan.before = Before::Batch;
        let found = if scan.trusted { Scanned::Batch } else { self.check(scan)? };
        if matches!(found, Scanned::Batch) {
            // The number is that of the header, which has 15 bits.
            scan.number += 1;
        }
        Ok(found)
    }

    /// Determines whether the batch that ends at the current position is whole, torn or damaged.
    fn check(&mut self, scan: &mut PageScan) -> Result<Scanned, M::Error> {
        let (start, end) = (scan.first_record(), scan.base + scan.at);
        if self.sum(scan.batch_seed, start, end)? == Some(WHOLE) {
            return Ok(Scanned::Batch);
        }
        let tail = (end - self.format.tail()).max(start);
        let found = self.sum(scan.batch_seed, start, tail)?;
        if let Some(found) = found
            && scan.may_repair
            && self.was_last(scan)?
            && self.repair_batch(scan, &BatchParts { start, tail, end }, found)?
        {
            scan.has_repaired = true;
            return Ok(Scanned::Batch);
        }
        let provable = self.format.geometry.ordered && self.format.geometry.erased.is_some();
        if provable && found != Some(scan.header.prefix) && !self.is_blank(tail, end)? {
            return Ok(Scanned::Corrupt(Flaw::Batch));
        }
        Ok(Scanned::Torn)
    }
}
