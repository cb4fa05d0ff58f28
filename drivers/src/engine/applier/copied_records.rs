//! The records that the applier has copied and not applied yet.

use quoring_ring::{ALIGN, Expected, HEADER, Header};

/// The records in the buffer of the applier: the current one, and later entries that were copied
/// from the ring with it. They are committed and durable, so they never change.
#[derive(Clone, Copy)]
pub(super) struct CopiedRecords {
    /// Where the current record starts.
    start: usize,
    /// Where its payload ends.
    payload_end: usize,
    /// Where the last record ends.
    end: usize,
}

impl CopiedRecords {
    /// Returns the records in the first `end` bytes of the buffer.
    pub(super) const fn new(end: usize) -> Self {
        Self { start: 0, payload_end: 0, end }
    }

    pub(super) const fn is_empty(self) -> bool {
        self.start == self.end
    }

    /// Decodes the header of the current record.
    pub(super) fn header(&mut self, buffer: &[u8]) -> Option<Header> {
        let header = buffer.get(self.start..).and_then(|bytes| Header::decode(bytes).ok()).expected()?;
        self.payload_end = self.start + HEADER + usize::from(header.len);
        Some(header)
    }

    /// Returns the payload of the current record.
    pub(super) fn payload(self, buffer: &[u8]) -> &[u8] {
        buffer.get(self.start + HEADER..self.payload_end).expected().unwrap_or_default()
    }

    pub(super) const fn advance(&mut self) {
        self.start = self.payload_end.next_multiple_of(ALIGN);
    }
}
