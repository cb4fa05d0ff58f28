//! The places in a file that the log may have written after its last successful sync.
//!
//! The log syncs after each wipe, each header of a page, each batch and each finished snapshot, and
//! writes nothing more once a sync has failed. So these are the candidates:
//!
//! | the last write was | it lies in |
//! |---|---|
//! | the wipe of a page | the head of a page that lacks a header |
//! | the header of a page, or a merge | the page with the highest sequence number |
//! | a batch | the page with the highest rank, from its last whole batch on |
//! | the wipe of a snapshot | the header of a slot |
//! | the end of a snapshot | the newest snapshot |
//!
//! The bytes of a snapshot or a page without a header are left out. Nothing reads them, and they
//! are written again before they count.

use core::ops::Range;
use std::vec::Vec;

use quoring_ports::Medium;

use super::buffers::Buffers;
use super::scan::{PageScan, Scanned};
use super::{PageHeader, PagedLog};

impl<M: Medium, const MAX_PAGES: usize, const MAX_WORD: usize, const MAX_RECORD: usize, B: Buffers>
    PagedLog<M, MAX_PAGES, MAX_WORD, MAX_RECORD, B>
{
    /// Returns the offsets of these places. It needs no replay, and accepts any content.
    pub(crate) fn last_writes(&mut self) -> Result<Vec<Range<u32>>, M::Error> {
        self.io.forget();
        let mut places = self.last_writes_of_snapshots()?;
        let mut begun = Vec::new();
        for number in 0..self.pages.len() {
            if !self.io.has_both_headers(number)? {
                places.push(self.head(number));
            }
            if let Some(Ok(header)) = self.io.header(number)? {
                begun.push((number, header));
            }
        }
        let by_sequence = begun.iter().max_by_key(|(_, header)| header.sequence);
        let by_rank = begun.iter().max_by_key(|(_, header)| (header.last_rank, header.sequence));
        for (number, header) in begun.iter().filter(|page| [by_sequence, by_rank].contains(&Some(page))) {
            places.push(self.head(*number));
            places.push(self.last_batches(*number, header)?);
        }
        Ok(places)
    }

    fn last_writes_of_snapshots(&mut self) -> Result<Vec<Range<u32>>, M::Error> {
        let (mut places, mut finished) = (Vec::new(), Vec::new());
        let slots = if self.io.format.layout.snapshot_pages > 0 { 2 } else { 0 };
        for slot in 0..slots {
            let base = self.io.format.slot(slot);
            let start = base + self.io.format.header();
            let mut found = None;
            self.io.read_slot(slot, &mut found)?;
            places.push(base..start);
            finished.extend(found.map(|(sequence, snapshot)| (sequence, start..start + snapshot.length as u32)));
        }
        places.extend(finished.into_iter().max_by_key(|(sequence, _)| *sequence).map(|(_, bytes)| bytes));
        Ok(places)
    }

    /// Returns the place of both headers and the mark of a page.
    const fn head(&self, number: usize) -> Range<u32> {
        let base = self.io.format.base(number);
        base..base + self.io.format.data()
    }

    /// Returns the place of the last whole batch of a page, and of the torn ones after it.
    fn last_batches(&mut self, number: usize, header: &PageHeader) -> Result<Range<u32>, M::Error> {
        let format = &self.io.format;
        let mut scan = PageScan::new(format, number, format.page_seed(header.sequence, header.salt));
        let (mut start, mut end) = (scan.at, scan.at);
        loop {
            match self.io.next_batch(&mut scan)? {
                Scanned::Batch => (start, end) = (scan.found_at, scan.at),
                Scanned::Torn | Scanned::Stray => end = scan.at,
                Scanned::Corrupt(_) | Scanned::End => return Ok(scan.base + start..scan.base + end),
            }
        }
    }
}
