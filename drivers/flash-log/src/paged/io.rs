//! Buffered access to a medium.

use core::ops::Range;

use super::buffers::{Aligned, Buffers};
use super::format::{BATCH_HEADER, BatchHeader, Format, HEADER, LENGTH_UNIT, PageHeader, TRAILER};
use super::mend::Corrections;
use super::operation::Operation;
use quoring_ports::Medium;

/// A medium with a read buffer and with write buffers for words that are not complete yet.
#[derive(Clone, Debug)]
pub(super) struct Io<M, const MAX_WORD: usize, B: Buffers> {
    pub(super) medium: M,
    pub(super) format: Format,
    buffer: B::Record,
    /// The range of the medium that `buffer` holds.
    held: Range<u32>,
    pub(super) corrections: Corrections,
    word: Aligned<MAX_WORD>,
    /// The incomplete word of the snapshot that is being written.
    snapshot_word: Aligned<MAX_WORD>,
}

/// The position of a sequential write. The first `filled` bytes of the word at `at` are buffered.
#[derive(Clone, Copy, Debug)]
pub(super) struct WritePosition {
    at: u32,
    filled: u32,
}

impl WritePosition {
    pub(super) const fn at(at: u32) -> Self {
        Self { at, filled: 0 }
    }

    /// Returns the offset of the next byte.
    pub(super) const fn end(&self) -> u32 {
        self.at + self.filled
    }
}

/// The running checksums of a batch.
#[derive(Clone, Copy, Debug)]
pub(super) struct BatchChecksums {
    sum: u32,
    prefix: u32,
    /// Bytes before the last word.
    left: u32,
}

impl BatchChecksums {
    pub(super) const fn new(format: &Format, batch_seed: u32, body: u32) -> Self {
        let extent = format.extent(body);
        let left = extent.saturating_sub(format.tail()).saturating_sub(BATCH_HEADER);
        Self { sum: batch_seed, prefix: batch_seed, left }
    }

    pub(super) fn add(&mut self, format: &Format, bytes: &[u8]) {
        let (first, rest) = bytes.split_at_checked(self.left as usize).unwrap_or((bytes, &[]));
        if !first.is_empty() {
            self.prefix = (format.crc)(self.prefix, first);
            self.sum = self.prefix;
            self.left -= first.len() as u32;
        }
        self.sum = (format.crc)(self.sum, rest);
    }

    /// Adds `count` zeros.
    pub(super) fn pad(&mut self, format: &Format, count: u32) {
        (0..count).for_each(|_| self.add(format, &[0]));
    }

    pub(super) const fn prefix(&self) -> u32 {
        self.prefix
    }

    pub(super) const fn sum(&self) -> u32 {
        self.sum
    }
}

impl<M: Medium, const MAX_WORD: usize, B: Buffers> Io<M, MAX_WORD, B> {
    pub(super) const fn new(medium: M, format: Format, buffer: B::Record) -> Self {
        let (word, snapshot_word) = (Aligned([0; MAX_WORD]), Aligned([0; MAX_WORD]));
        Self { medium, format, buffer, held: 0..0, corrections: Corrections::NONE, word, snapshot_word }
    }

    /// Returns the size in bytes of the largest record, which is that of the read buffer.
    pub(super) fn largest_record(&self) -> u32 {
        self.buffer.as_ref().len() as u32
    }

    /// Discards the read buffer.
    pub(super) const fn forget(&mut self) {
        self.held = 0..0;
    }

    /// Returns the number of bytes that one read can return.
    pub(super) fn max_read(&self) -> u32 {
        max_read(&self.medium, self.largest_record() as usize)
    }

    /// Reads `length` bytes, at most as many as [one read](Self::max_read) can return.
    pub(super) fn get(&mut self, at: u32, length: u32) -> Result<&[u8], M::Error> {
        let range = self.load(at, length)?;
        Ok(self.buffer.as_ref().get(range).unwrap_or_default())
    }

    /// Extends a range to the medium's read alignment.
    fn around(&self, at: u32, length: u32) -> Range<u32> {
        let below = self.medium.read_size().saturating_sub(1);
        (at & !below)..((at + length + below) & !below)
    }

    /// Loads a range of the medium and returns its position in the buffer.
    fn load(&mut self, at: u32, length: u32) -> Result<Range<usize>, M::Error> {
        if at < self.held.start || at + length > self.held.end {
            let page = self.format.page();
            let Range { start, end } = self.around(at, length);
            let into_page = start.checked_rem(page).unwrap_or_default();
            let ahead = (page - into_page).min(self.around(self.largest_record(), 0).start).max(end - start);
            self.forget();
            let mut fill =
                |count| self.medium.read(start, self.buffer.as_mut().get_mut(..count as usize).unwrap_or_default());
            // Words further on may be unreadable: try the requested ones alone.
            self.held = match fill(ahead) {
                Ok(()) => start..start + ahead,
                Err(_) => fill(end - start).map(|()| start..end)?,
            };
            self.corrections.apply(start, self.buffer.as_mut());
        }
        let from = at.saturating_sub(self.held.start) as usize;
        Ok(from..from + length as usize)
    }

    /// Fills `bytes` from any offset.
    pub(super) fn read(&mut self, mut at: u32, bytes: &mut [u8]) -> Result<(), M::Error> {
        // Alignment to 4 bytes takes up to three more bytes at each end.
        let edges = if (at as usize | bytes.len()).is_multiple_of(4) { 0 } else { 8 };
        for piece in bytes.chunks_mut((self.max_read() as usize - edges).max(1)) {
            let length = piece.len() as u32;
            piece.iter_mut().zip(self.get(at, length)?).for_each(|(to, &byte)| *to = byte);
            at += length;
        }
        Ok(())
    }

    /// Converts a read error on erasable media into `None`: it means a torn word, not a failed
    /// medium.
    pub(super) fn torn<T>(&self, read: Result<T, M::Error>) -> Result<Option<T>, M::Error> {
        match read {
            Ok(value) => Ok(Some(value)),
            Err(_) if self.format.geometry.erased.is_some() => Ok(None),
            Err(error) => Err(error),
        }
    }

    /// Reads an array; `None` if it is unreadable.
    pub(super) fn array<const N: usize>(&mut self, at: u32) -> Result<Option<&[u8; N]>, M::Error> {
        let loaded = self.load(at, N as u32);
        Ok(self.torn(loaded)?.and_then(|range| self.buffer.as_ref().get(range)?.first_chunk()))
    }

    /// Continues the checksum `sum` over a range; `None` if the range is unreadable.
    pub(super) fn sum(&mut self, mut sum: u32, mut at: u32, end: u32) -> Result<Option<u32>, M::Error> {
        let crc = self.format.crc;
        while at < end {
            let length = (end - at).min(self.max_read());
            let read = self.get(at, length).map(|bytes| crc(sum, bytes));
            let Some(next) = self.torn(read)? else { return Ok(None) };
            sum = next;
            at += length;
        }
        Ok(Some(sum))
    }

    /// Returns whether a range is [blank](Format::blank).
    pub(super) fn is_blank(&mut self, mut at: u32, end: u32) -> Result<bool, M::Error> {
        let format = self.format;
        while at < end {
            let length = (end - at).min(self.max_read());
            let read = self.get(at, length).map(|bytes| format.is_blank(bytes));
            if self.torn(read)? != Some(true) {
                return Ok(false);
            }
            at += length;
        }
        Ok(true)
    }

    /// Reads the header of a page from the first copy that is valid. `Err` holds an unsupported
    /// version.
    pub(super) fn header(&mut self, number: usize) -> Result<Option<Result<PageHeader, u8>>, M::Error> {
        self.header_at(self.format.base(number))
    }

    /// Does the same for the page that begins at `base`.
    pub(super) fn header_at(&mut self, base: u32) -> Result<Option<Result<PageHeader, u8>>, M::Error> {
        let crc = self.format.crc;
        for at in [base, base + self.format.header()] {
            if let Some(bytes) = self.array::<HEADER>(at)?
                && let Some(header) = PageHeader::decode(bytes, crc)
            {
                return Ok(Some(header));
            }
        }
        Ok(None)
    }

    /// Returns whether both copies of a page header are valid.
    pub(super) fn has_both_headers(&mut self, number: usize) -> Result<bool, M::Error> {
        let (base, crc) = (self.format.base(number), self.format.crc);
        for at in [base, base + self.format.header()] {
            let bytes = self.array::<HEADER>(at)?;
            if !bytes.is_some_and(|bytes| matches!(PageHeader::decode(bytes, crc), Some(Ok(_)))) {
                return Ok(false);
            }
        }
        Ok(true)
    }

    /// Appends bytes to a sequential write.
    pub(super) fn push<const N: usize>(&mut self, words: &mut WritePosition, bytes: [u8; N]) -> Result<(), M::Error> {
        push(&mut self.medium, &mut self.word.0, self.format.geometry.word, words, &Aligned(bytes).0)
    }

    /// Appends bytes to the snapshot.
    pub(super) fn push_snapshot(&mut self, words: &mut WritePosition, bytes: &[u8]) -> Result<(), M::Error> {
        self.forget();
        let word = self.format.geometry.word;
        push_copy(&mut self.medium, self.buffer.as_mut(), &mut self.snapshot_word.0, word, words, bytes)
    }

    /// Pads and writes the last word of a snapshot.
    pub(super) fn end_snapshot(&mut self, words: &mut WritePosition) -> Result<(), M::Error> {
        while words.filled > 0 {
            self.push_snapshot(words, &[0])?;
        }
        Ok(())
    }

    /// Appends `count` zeros.
    pub(super) fn push_zeros(&mut self, words: &mut WritePosition, count: u32) -> Result<(), M::Error> {
        for _ in 0..count {
            self.push(words, [0])?;
        }
        Ok(())
    }

    /// Appends bytes from another batch_seed of the medium, at most as many as [one
    /// read](Self::max_read) can return.
    pub(super) fn copy(&mut self, words: &mut WritePosition, at: u32, length: u32) -> Result<(), M::Error> {
        let range = self.load(at, length)?;
        let bytes = self.buffer.as_ref().get(range).unwrap_or_default();
        push(&mut self.medium, &mut self.word.0, self.format.geometry.word, words, bytes)
    }

    /// Writes a batch, in one operation if it fits the buffer.
    pub(super) fn write_batch(&mut self, at: u32, number: u16, batch_seed: u32, body: &[u8]) -> Result<(), M::Error> {
        let length = body.len() as u32;
        let (format, word) = (&self.format, self.format.geometry.word);
        if let Some(batch) = self.buffer.as_mut().get_mut(..format.extent(length) as usize) {
            self.held = 0..0;
            format.encode_batch(batch, number, batch_seed, body);
            return self.medium.write(at, batch);
        }
        let mut sums = BatchChecksums::new(format, batch_seed, length);
        sums.add(format, body);
        sums.pad(format, padding(format, length));
        let header = BatchHeader { number, length: (length / LENGTH_UNIT) as u16, prefix: sums.prefix() };
        let mut words = WritePosition::at(at);
        self.begin_batch(&mut words, &header, batch_seed)?;
        push_copy(&mut self.medium, self.buffer.as_mut(), &mut self.word.0, word, &mut words, body)?;
        self.end_batch(&mut words, length, sums.sum())
    }

    /// Writes the header of a batch. [`push`](Self::push) writes its records.
    pub(super) fn begin_batch(
        &mut self,
        words: &mut WritePosition,
        header: &BatchHeader,
        batch_seed: u32,
    ) -> Result<(), M::Error> {
        self.forget();
        self.push(words, header.encode(&self.format, batch_seed))
    }

    /// Writes the padding and the checksum at the end of a batch.
    pub(super) fn end_batch(&mut self, words: &mut WritePosition, body: u32, sum: u32) -> Result<(), M::Error> {
        self.push_zeros(words, padding(&self.format, body))?;
        self.push(words, sum.to_le_bytes())
    }

    /// Writes both copies of a page header.
    pub(super) fn write_header(&mut self, number: usize, header: &PageHeader) -> Result<(), M::Error> {
        self.forget();
        let bytes = header.encode(self.format.crc);
        let mut words = WritePosition::at(self.format.base(number));
        for _ in 0..2 {
            self.push(&mut words, bytes)?;
            self.push_zeros(&mut words, self.format.header() - HEADER as u32)?;
        }
        Ok(())
    }

    /// Programs the mark of page `number`: one word of bytes that are not blank. Programming it
    /// again changes no bit.
    pub(super) fn write_mark(&mut self, number: usize) -> Result<Operation, M::Error> {
        self.forget();
        let mut words = WritePosition::at(self.format.base(number) + self.format.mark());
        for _ in 0..self.format.geometry.word {
            self.push(&mut words, [!self.format.blank()])?;
        }
        Ok(Operation::Sync)
    }

    /// Erases the page at `base`. On media without erase, it clears the first `head` bytes instead.
    pub(super) fn wipe(&mut self, base: u32, head: u32) -> Result<Operation, M::Error> {
        self.forget();
        self.corrections.remove_all_in(base..base + self.format.page());
        if self.format.geometry.erased.is_some() {
            return self.prepare_erase(base);
        }
        // Write as much at once as the buffer holds: a write may take as long as that of one word.
        let (mut words, mut left, size) = (WritePosition::at(base), head as usize, self.largest_record() as usize);
        self.buffer.as_mut().iter_mut().take(left).for_each(|byte| *byte = 0);
        while left > 0 {
            let zeros = self.buffer.as_ref().get(..left.min(size)).unwrap_or_default();
            push(&mut self.medium, &mut self.word.0, self.format.geometry.word, &mut words, zeros)?;
            left = left.saturating_sub(size.max(1));
        }
        Ok(Operation::Sync)
    }
}

/// Returns the number of bytes that a buffer of `size` bytes can return from one read, after
/// alignment. The log's own reads are aligned to 4 bytes.
pub(super) fn max_read<M: Medium>(medium: &M, size: usize) -> u32 {
    let read = medium.read_size();
    (size as u32).saturating_sub(if read > 4 { 2 * read } else { 0 })
}

/// Returns the number of zeros between the records of a batch and its checksum.
pub(super) const fn padding(format: &Format, body: u32) -> u32 {
    format.extent(body) - BATCH_HEADER - body - TRAILER
}

/// Appends bytes through `buffer`, so that the medium gets an aligned one.
fn push_copy<M: Medium>(
    medium: &mut M,
    buffer: &mut [u8],
    word_buffer: &mut [u8],
    word: u32,
    words: &mut WritePosition,
    mut bytes: &[u8],
) -> Result<(), M::Error> {
    while !bytes.is_empty() {
        // What remains when the buffered word is complete begins at a multiple of 4 again.
        let copy = buffer.get_mut(words.filled as usize % 4..).unwrap_or_default();
        let (now, rest) = bytes.split_at_checked(copy.len()).unwrap_or((bytes, &[]));
        copy.iter_mut().zip(now).for_each(|(to, &byte)| *to = byte);
        push(medium, word_buffer, word, words, copy.get(..now.len()).unwrap_or_default())?;
        bytes = rest;
    }
    Ok(())
}

/// Completes the buffered word, writes whole words directly, and buffers the rest.
fn push<M: Medium>(
    medium: &mut M,
    buffer: &mut [u8],
    word: u32,
    words: &mut WritePosition,
    mut bytes: &[u8],
) -> Result<(), M::Error> {
    let buffer = buffer.get_mut(..word as usize).unwrap_or_default();
    while !bytes.is_empty() {
        if words.filled == 0 && bytes.len() >= word as usize {
            // A mask works because words are powers of two.
            let whole = bytes.len() & (word as usize).wrapping_neg();
            let (now, rest) = bytes.split_at_checked(whole).unwrap_or((bytes, &[]));
            medium.write(words.at, now)?;
            words.at += whole as u32;
            bytes = rest;
            continue;
        }
        let room = buffer.get_mut(words.filled as usize..).unwrap_or_default();
        let (now, rest) = bytes.split_at_checked(room.len()).unwrap_or((bytes, &[]));
        room.iter_mut().zip(now).for_each(|(to, &byte)| *to = byte);
        words.filled += now.len() as u32;
        bytes = rest;
        if words.filled == word {
            medium.write(words.at, buffer)?;
            *words = WritePosition::at(words.at + word);
        }
    }
    Ok(())
}
