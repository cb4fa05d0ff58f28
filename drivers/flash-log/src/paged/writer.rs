//! Sequential byte writes to a medium that accepts only whole words.

use quoring_ports::Medium;

use super::buffers::Aligned;

/// A sequential write. The first `filled` bytes of the word at `at` are buffered.
#[derive(Clone, Debug)]
#[repr(C)] // The buffer comes last, as in `Io`.
pub(super) struct Writer<const MAX_WORD: usize> {
    at: u32,
    filled: u16,
    /// Bytes of a word.
    word: u16,
    buffer: Aligned<MAX_WORD>,
}

impl<const MAX_WORD: usize> Writer<MAX_WORD> {
    pub(super) const fn new(word: u32) -> Self {
        Self { at: 0, filled: 0, word: word as u16, buffer: Aligned([0; MAX_WORD]) }
    }

    /// Starts a write with the word at `at`.
    pub(super) const fn begin(&mut self, at: u32) {
        self.at = at;
        self.filled = 0;
    }

    /// Completes the buffered word, writes whole words directly, and buffers the rest.
    pub(super) fn push<M: Medium>(&mut self, medium: &mut M, mut bytes: &[u8]) -> Result<(), M::Error> {
        let word = usize::from(self.word);
        let buffer = self.buffer.0.get_mut(..word).unwrap_or_default();
        while !bytes.is_empty() {
            let (words, taken) = if self.filled == 0 && bytes.len() >= word {
                // A mask works because words are powers of two.
                let whole = bytes.len() & word.wrapping_neg();
                (bytes.get(..whole).unwrap_or_default(), whole)
            } else {
                let taken = copy_bytes(buffer.get_mut(usize::from(self.filled)..).unwrap_or_default(), bytes);
                self.filled += taken as u16;
                if self.filled < self.word {
                    break;
                }
                (&*buffer, taken)
            };
            medium.write(self.at, words)?;
            self.at += words.len() as u32;
            self.filled = 0;
            bytes = bytes.get(taken..).unwrap_or_default();
        }
        Ok(())
    }

    /// Appends bytes through `buffer`, so that the medium gets an aligned one.
    pub(super) fn push_copy<M: Medium>(
        &mut self,
        medium: &mut M,
        buffer: &mut [u8],
        mut bytes: &[u8],
    ) -> Result<(), M::Error> {
        while !bytes.is_empty() {
            // What remains when the buffered word is complete begins at a multiple of 4 again.
            let copy = buffer.get_mut(usize::from(self.filled) % 4..).unwrap_or_default();
            let taken = copy_bytes(copy, bytes);
            self.push(medium, copy.get(..taken).unwrap_or_default())?;
            bytes = bytes.get(taken..).unwrap_or_default();
        }
        Ok(())
    }

    /// Returns the offset of the next byte.
    pub(super) const fn end(&self) -> u32 {
        self.at + self.filled as u32
    }

    pub(super) const fn has_incomplete_word(&self) -> bool {
        self.filled > 0
    }
}

/// Copies as many bytes as there are and fit, and returns their number.
pub(super) fn copy_bytes(to: &mut [u8], from: &[u8]) -> usize {
    to.iter_mut().zip(from).for_each(|(to, &byte)| *to = byte);
    to.len().min(from.len())
}
