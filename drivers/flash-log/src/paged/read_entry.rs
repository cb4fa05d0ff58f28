//! Reading single entries.

use quoring_core::LogIndex;
use quoring_ports::{Medium, ReadError};
use quoring_ring::Checksum;

use super::PagedLog;
use super::buffers::Buffers;
use super::error::Error;
use super::scan::LiveRecords;

impl<M: Medium, const MAX_PAGES: usize, const MAX_WORD: usize, const MAX_RECORD: usize, B: Buffers>
    PagedLog<M, MAX_PAGES, MAX_WORD, MAX_RECORD, B>
{
    /// Copies the record of entry `index` into `buffer`, and returns its size.
    pub(super) fn read_entry(
        &mut self,
        index: LogIndex,
        buffer: &mut [u8],
    ) -> Result<usize, ReadError<Error<M::Error>>> {
        let position = self.read_positions.find(index, &self.pages);
        let (number, from, mut live) = match &position {
            Some(position) => {
                let number = usize::from(position.page);
                (number, position.next, LiveRecords::resumed(&self.io.format, position, self.pages.get(number)))
            }
            None => {
                let holds = |number: &usize| self.pages.get(*number).holds(index);
                let number = self.pages.in_order().find(holds).ok_or(ReadError::Missing)?;
                let live = self.live_records(number, self.begin_trusted_scan(number))?;
                // The reader that continues from the page before.
                (number, index, live)
            }
        };
        while let Some((found, here)) = self.io.next_live(&mut live)? {
            if here == index {
                let size = found.header.size();
                let mut next = index.next();
                if size > buffer.len() {
                    // The caller will ask for this record again with a larger buffer.
                    live.step_back(&found);
                    next = index;
                }
                self.read_positions.remember(from, live.position(number, next));
                return self.copy_record(number, found.at, size, index, buffer);
            }
        }
        let base = self.io.format.base(number);
        Err(ReadError::Store(self.entry_damage(number, base)))
    }

    /// Copies a record into `buffer`, and verifies its checksum if all of it fits.
    fn copy_record(
        &mut self,
        number: usize,
        at: u32,
        size: usize,
        index: LogIndex,
        buffer: &mut [u8],
    ) -> Result<usize, ReadError<Error<M::Error>>> {
        let count = size.min(buffer.len());
        let bytes = buffer.get_mut(..count).unwrap_or_default();
        self.io.read(at, bytes).map_err(Error::Medium)?;
        if count < size {
            return Err(ReadError::TooSmall(size));
        }
        let checksum = Checksum::new(self.io.format.owner.cluster.0, self.io.format.crc);
        checksum.entry(bytes, index.0).map_err(|_| ReadError::Store(self.entry_damage(number, at)))?;
        Ok(size)
    }
}
