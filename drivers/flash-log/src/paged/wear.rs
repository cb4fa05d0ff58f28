//! Estimates of flash wear.

use super::format::{BATCH_HEADER, HEADER, LENGTH_UNIT, PROGRAM, TRAILER};

/// An estimate of the flash wear that a configuration causes, computed from sizes alone.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
pub struct WearEstimate {
    /// Bytes that the medium programs at once.
    pub word: u32,
    /// Bytes of a page.
    pub page: u32,
    /// Pages of the log.
    pub log_pages: u16,
}

impl WearEstimate {
    const fn unit(&self) -> u32 {
        if self.word > LENGTH_UNIT { self.word } else { LENGTH_UNIT }
    }

    /// Returns the bytes that one flush with `records` bytes of records programs.
    #[must_use]
    pub const fn flush_bytes(&self, records: u32) -> u32 {
        (records + BATCH_HEADER + TRAILER).next_multiple_of(self.unit())
    }

    /// Returns the bytes that a new page programs for both copies of its header.
    #[must_use]
    pub const fn page_header_bytes(&self) -> u32 {
        2 * (HEADER as u32).next_multiple_of(self.unit())
    }

    /// Returns the bytes of a page that a start takes up: one vote, which begins at the next
    /// multiple of 256 bytes. Flash with [ordered writes](quoring_ports::Geometry::ordered) needs
    /// less.
    #[must_use]
    pub const fn start_bytes(&self) -> u32 {
        (2 * self.unit() + self.flush_bytes(2 * LENGTH_UNIT)).next_multiple_of(PROGRAM)
    }

    /// Returns the bytes of a page before its first batch.
    #[must_use]
    pub const fn page_overhead(&self) -> u32 {
        self.page_header_bytes() + self.unit()
    }

    /// Returns the number of such flushes that fit on a page.
    #[must_use]
    pub const fn batches_per_page(&self, records: u32) -> u32 {
        self.page.saturating_sub(self.page_overhead()) / self.flush_bytes(records)
    }

    /// Returns the bytes that `flushes` flushes program on an empty log, headers included.
    #[must_use]
    pub const fn bytes_programmed(&self, flushes: u64, records: u32) -> u64 {
        flushes * self.flush_bytes(records) as u64 + self.erases(flushes, records) * self.page_header_bytes() as u64
    }

    /// Returns the number of pages that `flushes` flushes open. Each costs an erase.
    #[must_use]
    pub const fn erases(&self, flushes: u64, records: u32) -> u64 {
        match self.batches_per_page(records) {
            0 => 0,
            per_page => flushes.div_ceil(per_page as u64),
        }
    }

    /// Returns the number of flushes that wear out a medium whose pages endure `endurance` erases.
    #[must_use]
    pub const fn flushes_until_worn(&self, endurance: u32, records: u32) -> u64 {
        endurance as u64 * self.log_pages as u64 * self.batches_per_page(records) as u64
    }
}
