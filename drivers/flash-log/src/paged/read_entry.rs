//! Reading single entries.

use quoring_core::LogIndex;
use quoring_ports::{Medium, ReadError};
use quoring_ring::Checksum;

use super::PagedLog;
use super::buffers::Buffers;
use super::failure::{Failure, Flaw};
use super::records::{Checksums, RecordCursor};

impl<M: Medium, const MAX_PAGES: usize, const MAX_WORD: usize, const MAX_RECORD: usize, B: Buffers>
    PagedLog<M, MAX_PAGES, MAX_WORD, MAX_RECORD, B>
{
    /// Copies the record of entry `index` into `buffer`, and returns its size.
    pub(super) fn read_entry(
        &mut self,
        index: LogIndex,
        buffer: &mut [u8],
    ) -> Result<usize, ReadError<Failure<M::Error>>> {
        let position = self.read_positions.find(index, &self.pages);
        let number = match position {
            Some(position) => usize::from(position.page),
            None => {
                self.pages.in_order().find(|number| self.pages.get(*number).holds(index)).ok_or(ReadError::Missing)?
            }
        };
        let mut live = self.live_records(number, Checksums::Trust);
        // Without a position, this is the reader that continues from the page before.
        let mut from = index;
        if let Some(position) = position {
            live.resume(position);
            from = position.next;
        }
        while self.io.next_live(&mut live)? {
            if live.found_index() != index {
                continue;
            }
            let size = live.cursor.size() as usize;
            let mut next = index.next();
            if size > buffer.len() {
                // The caller will ask for this record again with a larger buffer.
                live.step_back();
                next = index;
            }
            self.read_positions.remember(from, live.position(next));
            return self.copy_record(&live.cursor, size, index, buffer);
        }
        Err(ReadError::Store(self.io.corrupt(number, 0, Flaw::Entry)))
    }

    /// Copies a record into `buffer`, and verifies its checksum if all of it fits.
    fn copy_record(
        &mut self,
        cursor: &RecordCursor,
        size: usize,
        index: LogIndex,
        buffer: &mut [u8],
    ) -> Result<usize, ReadError<Failure<M::Error>>> {
        let count = size.min(buffer.len());
        let bytes = buffer.get_mut(..count).unwrap_or_default();
        self.io.read(cursor.found_at, bytes).map_err(Failure::Medium)?;
        if count < size {
            return Err(ReadError::TooSmall(size));
        }
        let checksum = Checksum::new(self.io.format.owner.cluster.0, self.io.format.crc);
        checksum.entry(bytes, index.0).map_err(|_| self.io.corrupt_record(cursor))?;
        Ok(size)
    }
}
