//! The place of a message among those of its sender. Messages have no running number, but the
//! frequent ones have one that only grows within a term: the round, or an index.

use core::cmp::Ordering;

use quoring_core::wire::{APPEND_HEADER, VERSION};
use quoring_ring::Crc32c;

/// The kinds of messages that have a position. `WIRE.md` draws them.
const APPEND: u8 = 5;
const APPEND_RESPONSE: u8 = 6;
const CONFIRM: u8 = 10;
const CONFIRM_RESPONSE: u8 = 11;

/// The number that tells the order of messages.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Scale {
    /// The round. With a lease, each heartbeat interval has a new one.
    Rounds,
    /// The commit index of a leader, or the matched index of a follower. Each is often repeated.
    Indexes,
}

/// The place of one message.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) struct Position {
    /// The low 24 bits of the number, at the top, so that differences wrap with it.
    number: u32,
    /// The low bits of the term.
    term: u8,
    /// A hash of what two messages must have in common to be compared.
    series: u16,
    /// Whether a seal follows the message.
    pub(super) is_sealed: bool,
}

impl Position {
    /// Returns the position of a message, if it has one and is intact.
    pub(super) fn of(frame: &[u8], scale: Scale, crc: Crc32c) -> Option<Self> {
        let &[a, b, c, d, kind, instance] = frame.first_chunk()?;
        let (checked, offset) = match (scale, kind ^ VERSION << 5) {
            (Scale::Rounds, CONFIRM | CONFIRM_RESPONSE) => (28, 16),
            (Scale::Indexes, APPEND) => (APPEND_HEADER, 24),
            (Scale::Indexes, APPEND_RESPONSE) => (40, 16),
            _ => return None,
        };
        let message = frame.get(..checked)?;
        if crc(0, message.get(4..)?) != u32::from_le_bytes([a, b, c, d]) {
            return None;
        }
        // Only an append is long enough to have the size of its records there.
        let records = message.get(40..).and_then(<[u8]>::first_chunk).map_or(0, |size| u16::from_le_bytes(*size));
        // All instances of a node repeat the same rounds. But a twin has a log of its own, and the
        // node must go on hearing it.
        let instance = if scale == Scale::Indexes { instance } else { 0 };
        let cluster = message.get(8..12)?;
        Some(Self {
            number: u32::from_le_bytes(*message.get(offset..)?.first_chunk()?) << 8,
            term: *message.get(12)?,
            series: crc(instance.into(), cluster) as u16,
            is_sealed: frame.len() > checked + usize::from(records),
        })
    }

    /// Returns whether this position is before, at or after another one; `None` if the two are of
    /// different series.
    pub(super) fn compare(self, other: Self) -> Option<Ordering> {
        let by_term = self.term.wrapping_sub(other.term).cast_signed().cmp(&0);
        let by_number = self.number.wrapping_sub(other.number).cast_signed().cmp(&0);
        (self.series == other.series).then_some(by_term.then(by_number))
    }
}
