//! The payload of the newest vote record that has one: the promise of the node, and its commit
//! index. Like the vote, it must survive the page with that record. A page header has no space for
//! it, so each new page gets it in the place of the mark.

use quoring_core::{LogIndex, Recovery};
use quoring_ports::Medium;

use super::PagedLog;
use super::buffers::Buffers;
use super::format::{Format, field};

/// Bytes of the payload and its checksum.
const MARK: u32 = 16;

/// The payload of a vote record. Fields that the record lacks are 0.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) struct VotePayload {
    promise: u32,
    commit_low: u32,
    commit_high: u32,
}

impl VotePayload {
    /// Bytes of a payload with all fields.
    pub(super) const SIZE: u16 = 12;
    pub(super) const NONE: Self = Self { promise: 0, commit_low: 0, commit_high: 0 };

    pub(super) fn decode(payload: &[u8]) -> Self {
        Self { promise: field(payload, 0), commit_low: field(payload, 4), commit_high: field(payload, 8) }
    }

    /// Handles a reset record. The entries after it may be those of another cluster.
    pub(super) const fn cancel_commit(&mut self) {
        self.commit_low = 0;
        self.commit_high = 0;
    }

    /// Passes the payload to the replay.
    pub(super) const fn replay(&self, log: &mut Recovery) {
        log.removed_promise(self.promise.to_le_bytes());
        log.removed_commit(LogIndex(self.commit()));
    }

    const fn commit(&self) -> u64 {
        (self.commit_high as u64) << 32 | self.commit_low as u64
    }

    /// Returns the checksum for a mark. It covers the commit index only if there is one.
    fn sum(&self, format: &Format) -> u32 {
        let sum = format.sum_field(1, self.promise);
        if self.commit() == 0 {
            return sum;
        }
        format.sum_field(format.sum_field(sum, self.commit_low), self.commit_high)
    }
}

impl<M: Medium, const MAX_PAGES: usize, const MAX_WORD: usize, const MAX_RECORD: usize, B: Buffers>
    PagedLog<M, MAX_PAGES, MAX_WORD, MAX_RECORD, B>
{
    /// Writes the payload, if there is one, to a page that is opened. Call it before the header is
    /// written, so that no page counts without it.
    pub(super) fn write_vote_payload(&mut self, number: usize) -> Result<(), M::Error> {
        let payload = &self.vote_payload;
        if *payload == VotePayload::NONE {
            return Ok(());
        }
        self.io.writer.begin(self.io.format.base(number) + self.io.format.mark());
        for field in &[payload.promise, payload.sum(&self.io.format), payload.commit_low, payload.commit_high] {
            self.io.push_field(*field)?;
        }
        self.io.push_repeated(0, self.io.format.unit() - MARK)
    }

    /// Takes the payload with which a page was opened. Call it before its records are scanned.
    pub(super) fn read_vote_payload(&mut self, number: usize) -> Result<(), M::Error> {
        let at = self.io.format.base(number) + self.io.format.mark();
        let Some(bytes) = self.io.array::<{ MARK as usize }>(at)? else { return Ok(()) };
        let payload =
            VotePayload { promise: field(bytes, 0), commit_low: field(bytes, 8), commit_high: field(bytes, 12) };
        if field(bytes, 4) == payload.sum(&self.io.format) {
            self.vote_payload = payload;
        }
        Ok(())
    }
}
