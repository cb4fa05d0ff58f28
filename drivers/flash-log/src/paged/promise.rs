//! The payload of the newest vote record that has one: the promise of the node. Like the vote, it
//! must survive the page with that record. A page header has no space for it, so each new page gets
//! it in the place of the mark.

use quoring_ports::Medium;

use super::PagedLog;
use super::buffers::Buffers;
use super::io::WritePosition;

/// Bytes of the promise and its checksum.
const SIZE: u32 = 8;

impl<M: Medium, const MAX_PAGES: usize, const MAX_WORD: usize, const MAX_RECORD: usize, B: Buffers>
    PagedLog<M, MAX_PAGES, MAX_WORD, MAX_RECORD, B>
{
    /// Writes the promise, if there is one, to a page that is begun. Call it before the header is
    /// written, so that no page counts without it.
    pub(super) fn write_promise(&mut self, number: usize) -> Result<(), M::Error> {
        if self.promise == [0; 4] {
            return Ok(());
        }
        let format = self.io.format;
        let mut words = WritePosition::at(format.base(number) + format.mark());
        self.io.push(&mut words, self.promise)?;
        self.io.push(&mut words, (format.crc)(1, &self.promise).to_le_bytes())?;
        self.io.push_zeros(&mut words, format.unit() - SIZE)
    }

    /// Takes the promise with which a page was begun. Call it before its records are scanned.
    pub(super) fn read_promise(&mut self, number: usize) -> Result<(), M::Error> {
        let format = self.io.format;
        if let Some(&[a, b, c, d, ref sum @ ..]) =
            self.io.array::<{ SIZE as usize }>(format.base(number) + format.mark())?
            && (format.crc)(1, &[a, b, c, d]).to_le_bytes() == *sum
        {
            self.promise = [a, b, c, d];
        }
        Ok(())
    }
}
