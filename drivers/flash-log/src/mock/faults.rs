//! Errors that a driver reports while the power is on.

use std::ops::Range;
use std::vec::Vec;

use super::{Error, MockFlash, Tear, Word};

/// The calls that will fail.
#[derive(Clone, Default, Debug)]
pub(super) struct Faults {
    /// The numbers of the reads.
    reads: Range<u64>,
    /// The number of operations before one that fails, and what that one leaves.
    operation: Option<(u64, Tear)>,
    /// The numbers of pages.
    pub(super) unerasable: Vec<u32>,
    /// The offsets of bytes.
    unwritable: Vec<u32>,
}

impl Faults {
    /// Counts an operation. Returns what it leaves if it fails.
    pub(super) const fn count_operation(&mut self) -> Option<Tear> {
        let Some((left, tear)) = self.operation.take() else { return None };
        if left == 0 {
            return Some(tear);
        }
        self.operation = Some((left - 1, tear));
        None
    }
}

impl MockFlash {
    /// Lets `count` reads in a row fail after the next `reads` ones, as on a bus that is busy.
    pub const fn fail_reads(&mut self, reads: u64, count: u64) {
        let first = self.counters.reads + 1 + reads;
        self.faults.reads = first..first.saturating_add(count);
    }

    /// Lets one operation fail after the next `operations` ones. It ends as in a
    /// [power cut](Self::cut_after), but the next one works.
    pub const fn fail_after(&mut self, operations: u64, tear: Tear) {
        self.faults.operation = Some((operations, tear));
    }

    /// Lets each erase of page number `page` fail and change nothing.
    pub fn refuse_erases(&mut self, page: u32) {
        self.faults.unerasable.push(page);
    }

    /// Lets each write to the byte at `offset` fail and change nothing.
    pub fn refuse_writes(&mut self, offset: u32) {
        self.faults.unwritable.push(offset);
    }

    /// Does what a tool does that writes a dump to flash with error correction: the blank words
    /// still read as erased, but refuse a write until their page is erased.
    pub fn program_blank_words(&mut self) {
        self.words.iter_mut().filter(|word| **word == Word::Erased).for_each(|word| *word = Word::Padding);
    }

    pub(super) fn check_failing_reads(&self) -> Result<(), Error> {
        if self.faults.reads.contains(&self.counters.reads) { Err(Error::Refused) } else { Ok(()) }
    }

    pub(super) fn check_unwritable(&self, offset: u32, length: usize) -> Result<(), Error> {
        let written = offset..offset + length as u32;
        if self.faults.unwritable.iter().any(|byte| written.contains(byte)) { Err(Error::Refused) } else { Ok(()) }
    }
}
