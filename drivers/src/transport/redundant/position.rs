//! The place of a message among those of its sender. Messages have no running number, but the
//! frequent ones have one that only grows within a term: the round, or an index. The
//! messages of a pre-vote have only their term, but are all that a node without a leader sends.

use core::cmp::Ordering;

use quoring_core::wire::{APPEND_HEADER, VERSION};
use quoring_ring::Crc32c;

/// The kinds of messages that have a position. `WIRE.md` specifies them.
const PRE_VOTE: u8 = 1;
const PRE_VOTE_RESPONSE: u8 = 3;
const APPEND: u8 = 5;
const APPEND_RESPONSE: u8 = 6;
const CONFIRM: u8 = 10;
const CONFIRM_RESPONSE: u8 = 11;

/// The number of a message that has only a term.
const UNKNOWN: u32 = 1;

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
    /// The low 24 bits of the number, at the top, so that differences wrap with it; or [`UNKNOWN`].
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
    pub(super) fn of(bytes: &[u8], scale: Scale, crc: Crc32c) -> Option<Self> {
        let &[a, b, c, d, kind, instance] = bytes.first_chunk()?;
        let (checked, offset) = match (scale, kind ^ VERSION << 5) {
            (Scale::Rounds, CONFIRM | CONFIRM_RESPONSE) => (28, Some(16)),
            (Scale::Indexes, APPEND) => (APPEND_HEADER, Some(24)),
            (Scale::Indexes, APPEND_RESPONSE) => (40, Some(16)),
            (_, PRE_VOTE) => (32, None),
            (_, PRE_VOTE_RESPONSE) => (24, None),
            _ => return None,
        };
        let message = bytes.get(..checked)?;
        if crc(0, message.get(4..)?) != u32::from_le_bytes([a, b, c, d]) {
            return None;
        }
        // Only an append is long enough to have the size of its records there.
        let records = message.get(40..).and_then(<[u8]>::first_chunk).map_or(0, |size| u16::from_le_bytes(*size));
        // All instances of a node repeat the same rounds. But a duplicate node has a log of its
        // own, and the node must keep hearing it.
        let instance = if scale == Scale::Indexes { instance } else { 0 };
        let cluster = message.get(8..12)?;
        let number = offset.and_then(|offset| message.get(offset..)?.first_chunk());
        Some(Self {
            number: number.map_or(UNKNOWN, |number| u32::from_le_bytes(*number) << 8),
            term: *message.get(12)?,
            series: crc(instance.into(), cluster) as u16,
            is_sealed: bytes.len() > checked + usize::from(records),
        })
    }

    /// Returns whether it has a number, and not only a term.
    pub(super) const fn is_exact(self) -> bool {
        self.number != UNKNOWN
    }

    /// Returns whether this position is before, at or after an exact one; `None` if nothing tells.
    pub(super) fn compare(self, other: Self) -> Option<Ordering> {
        let by_term = self.term.wrapping_sub(other.term).cast_signed().cmp(&0);
        let by_number = self.number.wrapping_sub(other.number).cast_signed().cmp(&0);
        let is_known = self.series == other.series && (self.is_exact() || by_term.is_ne());
        is_known.then_some(by_term.then(by_number))
    }
}
