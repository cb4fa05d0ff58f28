//! The payload of the newest vote record that has one: the promise of the node. Like the vote, it
//! must survive the page with that record. A page header has no space for it, so each new page gets
//! it in the place of the mark.

use quoring_ports::Medium;

use super::PagedLog;
use super::buffers::Buffers;
use super::format::field;

/// Bytes of the promise and its checksum.
const SIZE: u32 = 8;

impl<M: Medium, const MAX_PAGES: usize, const MAX_WORD: usize, const MAX_RECORD: usize, B: Buffers>
    PagedLog<M, MAX_PAGES, MAX_WORD, MAX_RECORD, B>
{
    /// Writes the promise, if there is one, to a page that is begun. Call it before the header is
    /// written, so that no page counts without it.
    pub(super) fn write_promise(&mut self, number: usize) -> Result<(), M::Error> {
        if self.promise == 0 {
            return Ok(());
        }
        self.io.writer.begin(self.io.format.base(number) + self.io.format.mark());
        self.io.push_field(self.promise)?;
        self.io.push_field(self.io.format.sum_field(1, self.promise))?;
        self.io.push_repeated(0, self.io.format.unit() - SIZE)
    }

    /// Takes the promise with which a page was begun. Call it before its records are scanned.
    pub(super) fn read_promise(&mut self, number: usize) -> Result<(), M::Error> {
        let at = self.io.format.base(number) + self.io.format.mark();
        let Some(bytes) = self.io.array::<{ SIZE as usize }>(at)? else { return Ok(()) };
        let (promise, sum) = (field(bytes, 0), field(bytes, 4));
        if self.io.format.sum_field(1, promise) == sum {
            self.promise = promise;
        }
        Ok(())
    }
}
