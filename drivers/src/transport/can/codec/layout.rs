//! The fields of the nodes' messages that the short forms depend on. `WIRE.md` draws them.

use quoring_core::wire::{APPEND_HEADER, FORWARD_HEADER, HEADER, VERSION};
use quoring_ring::Crc32c;

/// A little-endian integer in a message: its offset and size in bytes.
#[derive(Clone, Copy)]
pub(crate) struct Field(usize, usize);

const CHECKSUM: Field = Field(0, 4);
const KIND: Field = Field(4, 1);
pub(crate) const INSTANCE: Field = Field(5, 1);
const RECEIVER: Field = Field(7, 1);
pub(crate) const TERM: Field = Field(12, 4);

// An append.
pub(crate) const PREV: Field = Field(16, 8);
pub(crate) const COMMIT: Field = Field(24, 8);
pub(crate) const PREV_TERM: Field = Field(32, 4);
pub(crate) const PIPELINE: Field = Field(36, 4);
pub(crate) const RECORD_BYTES: Field = Field(40, 2);
pub(crate) const FLAGS: Field = Field(42, 2);
pub(crate) const PREV_CHECKSUM: Field = Field(44, 4);
pub(crate) const RESPOND: u8 = 1;
pub(crate) const ACKNOWLEDGED: u8 = 2;

// The response to an append.
pub(crate) const MATCHED: Field = Field(16, 8);
pub(crate) const RECEIVED: Field = Field(24, 8);
pub(crate) const RESPONSE_PIPELINE: Field = Field(32, 4);
/// The bits of the pipeline that a response repeats. The others depend on its sender's generation.
pub(crate) const UNSIGNED: u32 = 0x00FF_FFFF;
pub(crate) const CREDIT: Field = Field(36, 4);

// A request to confirm the leadership, and its response.
pub(crate) const ROUND: Field = Field(16, 4);

// Forwarded commands.
const ITEMS_CHECKSUM: Field = Field(32, 4);

impl Field {
    /// Returns the value. Bytes after the end of the message count as 0.
    #[inline(never)]
    pub(crate) fn get(self, message: &[u8]) -> u64 {
        let bytes = message.get(self.0..self.0 + self.1).unwrap_or_default();
        bytes.iter().rev().fold(0, |value, byte| value << 8 | u64::from(*byte))
    }

    /// Writes the low bytes of `value`.
    #[inline(never)]
    pub(crate) fn set(self, message: &mut [u8], value: u64) {
        let bytes = message.get_mut(self.0..self.0 + self.1).unwrap_or_default();
        bytes.iter_mut().zip(value.to_le_bytes()).for_each(|(place, byte)| *place = byte);
    }

    const fn contains(self, offset: usize) -> bool {
        offset.wrapping_sub(self.0) < self.1
    }
}

/// The kinds of messages that the transport treats differently.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum MessageKind {
    /// An append without entries: a heartbeat or a new commit index.
    EmptyAppend,
    Entries,
    AppendResponse,
    Confirm,
    ConfirmResponse,
    Election,
    Forward,
    Snapshot,
    /// Any other bytes, also encrypted ones.
    Other,
}

impl MessageKind {
    #[inline(never)]
    pub(crate) fn of(message: &[u8]) -> Self {
        let has_records = || message.len() == APPEND_HEADER + RECORD_BYTES.get(message) as usize;
        match (KIND.get(message) as u8 ^ VERSION << 5, message.len()) {
            (5, APPEND_HEADER) => Self::EmptyAppend,
            (5, _) if has_records() => Self::Entries,
            (6, 40) => Self::AppendResponse,
            (10, 28) => Self::Confirm,
            (11, 28) => Self::ConfirmResponse,
            (1..=4 | 14 | 15 | 23, HEADER..) => Self::Election,
            (16, FORWARD_HEADER..) => Self::Forward,
            (8, HEADER..) => Self::Snapshot,
            _ => Self::Other,
        }
    }

    pub(crate) const fn is_append(self) -> bool {
        matches!(self, Self::EmptyAppend | Self::Entries)
    }

    /// Returns whether the byte at this offset is part of a checksum that [`finish`] writes.
    pub(crate) fn is_checksum(self, offset: usize) -> bool {
        CHECKSUM.contains(offset) || self == Self::Forward && ITEMS_CHECKSUM.contains(offset)
    }
}

/// Returns whether a message only tells a new commit index.
pub(crate) fn is_commit_only(message: &[u8]) -> bool {
    MessageKind::of(message) == MessageKind::EmptyAppend && FLAGS.get(message) as u8 & RESPOND == 0
}

/// Writes the checksums of a message, except for those of its records.
pub(crate) fn finish(crc: Crc32c, message: &mut [u8]) {
    let end = match MessageKind::of(message) {
        MessageKind::Entries => APPEND_HEADER,
        MessageKind::Forward => {
            let sum = crc(0, message.get(FORWARD_HEADER..).unwrap_or_default());
            ITEMS_CHECKSUM.set(message, sum.into());
            FORWARD_HEADER
        }
        _ => message.len(),
    };
    let sum = crc(0, message.get(CHECKSUM.1..end).unwrap_or_default());
    CHECKSUM.set(message, sum.into());
}

/// A message without what differs between the followers that get it: the checksum of the header,
/// the receiver, the pipeline of an append, and whether the entry before new ones is acknowledged.
#[derive(PartialEq, Eq)]
pub(crate) struct CommonPart<'m> {
    head: [u8; APPEND_HEADER],
    len: usize,
    rest: &'m [u8],
}

impl<'m> CommonPart<'m> {
    #[inline(never)]
    pub(crate) fn of(message: &'m [u8]) -> Self {
        let (mut head, kind) = ([0; APPEND_HEADER], MessageKind::of(message));
        let len = crate::transport::fill(&mut head, &mut message.iter().copied());
        CHECKSUM.set(&mut head, 0);
        RECEIVER.set(&mut head, 0);
        if kind.is_append() {
            PIPELINE.set(&mut head, 0);
        }
        if kind == MessageKind::Entries {
            FLAGS.set(&mut head, FLAGS.get(message) & !u64::from(ACKNOWLEDGED));
        }
        Self { head, len, rest: message.get(len..).unwrap_or_default() }
    }

    /// Continues the checksum `sum` over these bytes.
    pub(crate) fn checksum(&self, crc: Crc32c, sum: u32) -> u32 {
        crc(crc(sum, self.head.get(..self.len).unwrap_or_default()), self.rest)
    }
}
