//! The header and the checksums of a batch. `STORE.md` shows their bytes.

use quoring_ring::{Crc32c, continue_crc32c};

use super::buffers::Aligned;
use super::format::{BATCH_HEADER, Format, LENGTH_UNIT, TRAILER, field, join};

/// The header of a batch, before its records.
#[derive(Clone, Copy, Debug)]
pub(super) struct BatchHeader {
    pub(super) number: u16,
    /// Bytes of the records.
    pub(super) body: u32,
    /// The checksum of the records without the batch's last word. It tells an interrupted write,
    /// which damages only the end, from other damage.
    pub(super) prefix: u32,
}

impl BatchHeader {
    pub(super) const NONE: Self = Self { number: 0, body: 0, prefix: 0 };

    /// Decodes a header, whose first bit must be the [`written_bit`](Format::written_bit).
    pub(super) fn decode(
        bytes: &[u8; BATCH_HEADER as usize],
        written_bit: u16,
        crc: Crc32c,
        batch_seed: u32,
    ) -> Option<Self> {
        let first = field(bytes, 0);
        let is_valid = first as u16 & 1 == written_bit && Self::syndrome(bytes, crc, batch_seed) == 0;
        is_valid.then(|| Self { number: first as u16 >> 1, body: (first >> 16) * LENGTH_UNIT, prefix: field(bytes, 4) })
    }

    /// Returns the bits in which the checksum of a header is wrong.
    pub(super) fn syndrome(bytes: &[u8; BATCH_HEADER as usize], crc: Crc32c, batch_seed: u32) -> u32 {
        let [fields @ .., _, _, _, _] = bytes;
        continue_crc32c(crc, batch_seed, fields) ^ field(bytes, fields.len())
    }

    fn encode(&self, format: &Format, batch_seed: u32) -> Aligned<{ BATCH_HEADER as usize }> {
        let first = join(self.number << 1 | format.written_bit(), (self.body / LENGTH_UNIT) as u16);
        let mut header = Aligned([0; BATCH_HEADER as usize]);
        let [fields @ .., a, b, c, d] = &mut header.0;
        *fields = (u64::from(first) | u64::from(self.prefix) << 32).to_le_bytes();
        [*a, *b, *c, *d] = continue_crc32c(format.crc, batch_seed, fields).to_le_bytes();
        header
    }
}

/// A batch that is about to be written, with its running checksums.
#[derive(Debug)]
pub(super) struct NewBatch {
    header: BatchHeader,
    seed: u32,
    /// The checksum at the end of the batch.
    pub(super) sum: u32,
    /// The number of zeros between the records and that checksum.
    pub(super) padding: u32,
    /// Bytes before the last word that were not added yet.
    left: u32,
}

impl NewBatch {
    /// Starts batch `number` of a page, which has `body` bytes of records.
    pub(super) const fn new(format: &Format, number: u16, seed: u32, body: u32) -> Self {
        let after_header = format.extent(body) - BATCH_HEADER;
        Self {
            header: BatchHeader { number, body, prefix: seed },
            seed,
            sum: seed,
            padding: after_header - body - TRAILER,
            left: after_header.saturating_sub(format.tail()),
        }
    }

    /// Adds the next records to the checksums.
    #[cfg_attr(target_pointer_width = "32", inline(never))]
    #[cfg_attr(not(target_pointer_width = "32"), inline)]
    pub(super) fn add(&mut self, format: &Format, bytes: &[u8]) {
        let (first, rest) = bytes.split_at_checked(self.left as usize).unwrap_or((bytes, &[]));
        if !first.is_empty() {
            self.sum = (format.crc)(self.sum, first);
            self.header.prefix = self.sum;
            self.left -= first.len() as u32;
        }
        if !rest.is_empty() {
            self.sum = (format.crc)(self.sum, rest);
        }
    }

    /// Completes the checksums after the last record, and returns the header.
    #[inline]
    pub(super) fn seal(&mut self, format: &Format) -> Aligned<{ BATCH_HEADER as usize }> {
        for _ in 0..self.padding / LENGTH_UNIT {
            self.add(format, &[0; LENGTH_UNIT as usize]);
        }
        self.header.encode(format, self.seed)
    }
}
