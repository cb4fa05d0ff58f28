//! Bit error correction for a batch that was the last one at some start, and does not read back as
//! written. The batch may have been acknowledged: a bit has aged, or an interrupted word read as
//! complete at an earlier start. It is kept if its records are intact, or if one bit is wrong.

use core::ops::Range;

use quoring_ports::Medium;
use quoring_ring::{Checksum, HEADER, Kind, Record, extend};

use super::buffers::Buffers;
use super::format::TRAILER;
use super::io::Io;
use super::records::RecordCursor;
use super::scan::{BatchParts, PageScan};

/// The wrong bits that all reads correct, each until its page is erased. There can be several,
/// because a weak bit goes undetected at a start at which it reads correctly.
#[derive(Clone, Copy, Debug)]
pub(super) struct Corrections {
    bits: [Correction; 4],
    /// There was no space for a wrong bit, so its batch looks like an interrupted write.
    pub(super) is_incomplete: bool,
}

/// The value that one bit of the medium should have.
#[derive(Clone, Copy, Debug)]
struct Correction {
    at: u32,
    /// In that byte, the only 1 is a bit to set, or else the only 0 is a bit to clear.
    mask: u8,
}

impl Correction {
    /// No byte has this offset. If both fields were all ones, a chip would link `memset` for them.
    const NONE: Self = Self { at: u32::MAX, mask: 0 };

    const fn is_in(self, offsets: &Range<u32>) -> bool {
        offsets.start <= self.at && self.at < offsets.end
    }
}

impl Corrections {
    pub(super) const NONE: Self = Self { bits: [Correction::NONE; _], is_incomplete: false };

    /// Corrects the bytes that were read from offset `start` on.
    pub(super) fn apply(&self, start: u32, bytes: &mut [u8]) {
        // Each read comes here, and corrections are rare.
        let [first, second, third, fourth] = &self.bits;
        if first.mask | second.mask | third.mask | fourth.mask == Correction::NONE.mask {
            return;
        }
        for bit in self.bits.iter().filter(|bit| bit.mask != Correction::NONE.mask) {
            if let Some(byte) = bytes.get_mut(bit.at.wrapping_sub(start) as usize) {
                *byte = if bit.mask.is_power_of_two() { *byte | bit.mask } else { *byte & bit.mask };
            }
        }
    }

    pub(super) fn has_any_in(&self, offsets: Range<u32>) -> bool {
        self.bits.iter().any(|bit| bit.is_in(&offsets))
    }

    pub(super) fn remove_all_in(&mut self, offsets: Range<u32>) {
        for bit in self.bits.iter_mut().filter(|bit| bit.is_in(&offsets)) {
            *bit = Correction::NONE;
        }
    }
}

/// Finds the one wrong bit in the last `bytes` bytes of data that end with their CRC-32C.
/// `syndrome` has the bits in which this checksum differs from the computed one. Returns the
/// distance of the byte from the end, and the mask of the bit.
pub(super) fn wrong_bit(syndrome: u32, bytes: u32) -> Option<(u32, u8)> {
    const POLYNOMIAL: u32 = 0x82F6_3B78;
    // The syndrome of the last bit, and then that of each bit before it.
    let mut candidate = 1_u32 << 31;
    for bit in 0..8 * bytes {
        if candidate == syndrome {
            return Some((bit / 8 + 1, 0x80 >> (bit % 8)));
        }
        candidate = candidate >> 1 ^ if candidate & 1 == 1 { POLYNOMIAL } else { 0 };
    }
    None
}

impl<M: Medium, const MAX_WORD: usize, B: Buffers> Io<M, MAX_WORD, B> {
    /// Corrects the one wrong bit in the `bytes` bytes before `end`. Returns whether there is such
    /// a bit, and space to remember it.
    pub(super) fn correct(&mut self, syndrome: u32, end: u32, bytes: u32) -> Result<bool, M::Error> {
        let Some((back, mask)) = wrong_bit(syndrome, bytes) else {
            return Ok(false);
        };
        let Some(&[byte]) = self.array(end - back)? else { return Ok(false) };
        let Some(free) = self.corrections.bits.iter_mut().find(|bit| bit.mask == Correction::NONE.mask) else {
            self.corrections.is_incomplete = true;
            return Ok(false);
        };
        *free = Correction { at: end - back, mask: if byte & mask == 0 { mask } else { !mask } };
        self.forget();
        Ok(true)
    }

    pub(super) const fn set_corrections(&mut self, corrections: Corrections) {
        self.corrections = corrections;
        self.forget();
    }

    /// Returns whether the last batch of a scan can be kept despite a wrong checksum. `found` was
    /// computed in the place of the checksum in its header.
    pub(super) fn repair_batch(&mut self, scan: &PageScan, parts: &BatchParts, found: u32) -> Result<bool, M::Error> {
        let BatchParts { start, tail, end } = *parts;
        let prefix = scan.header.prefix;
        if self.is_blank(tail, end)? {
            // It has never read as whole, and the word before the tail may be a weak one.
            return Ok(false);
        }
        let sum = self.field(end - TRAILER)?;
        let expected = self.sum(prefix, tail, end - TRAILER)?;
        let syndrome = expected.zip(sum).map(|(expected, sum)| expected ^ sum);
        // A file loses whole blocks, and old records show in their place.
        let is_file = self.format.geometry.erased.is_none() && !self.format.geometry.ordered;
        if found != prefix {
            // If the tail agrees with the header, the write reached its end.
            let (is_complete, syndrome) = (syndrome == Some(0) && !is_file, found ^ prefix);
            // A syndrome of one bit points to the checksum, which is not behind these bytes.
            return Ok(is_complete
                && !syndrome.is_power_of_two()
                && self.correct(syndrome, tail + TRAILER, tail + TRAILER - start)?);
        }
        if tail >= start + scan.header.body {
            return Ok(true);
        }
        if self.correct(syndrome.unwrap_or(0), end, end - tail)? {
            return Ok(true);
        }
        Ok((!is_file || self.format.tail() <= HEADER as u32) && self.has_whole_records(scan)?)
    }

    /// Returns whether each record of that batch has the right checksum of its own.
    fn has_whole_records(&mut self, scan: &PageScan) -> Result<bool, M::Error> {
        let Some(Ok(page)) = self.header(scan.page())? else { return Ok(false) };
        let checksum = Checksum::new(self.format.owner.cluster.0, self.format.crc);
        let mut cursor = RecordCursor::new(*scan, 0);
        cursor.enter_batch();
        while !cursor.has_left_batch() {
            if !self.read_record_header(&mut cursor)? || cursor.size() > self.max_read() {
                return Ok(false);
            }
            let header = &cursor.header;
            let has_index = !matches!(header.kind, Kind::Vote | Kind::Reset);
            let high = if has_index { extend(page.before.index.0, header.index_low) >> 32 } else { 0 };
            let record = &Record::parse(self.readable(cursor.found_at, cursor.size())?);
            if !record.as_ref().is_ok_and(|record| checksum.verify(record, high as u32).is_ok()) {
                return Ok(false);
            }
        }
        Ok(true)
    }
}
