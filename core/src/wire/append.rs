//! The messages of replication. `WIRE.md` describes their bytes.

use quoring_ring::{Crc32c, Expected};

use super::fixed_part::FixedPart;
use super::header::{Envelope, FrameError, check, finish};
use super::kinds::{APPEND, APPEND_HEADER, APPEND_RESPONSE, APPEND_RESPONSE_SIZE};
use crate::base::bytes::{put_u32, put_u64, u32_at, u64_at};
use crate::base::types::{Fingerprint, LogIndex, NodeId, Term};

/// The flags of an append.
const RESPOND: u32 = 1;
const ACKNOWLEDGED: u32 = 2;

/// Entries from `prev + 1` on.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
pub struct Append<'b> {
    /// The entry before the first one.
    pub prev: LogIndex,
    /// The fingerprint of that entry.
    pub prev_fingerprint: Fingerprint,
    /// Whether the follower has acknowledged `prev` to this leader. If it does not have that entry,
    /// it has lost entries.
    pub is_acknowledged: bool,
    /// The commit index, at most the last entry of the message, or the last one that the follower
    /// is known to have.
    pub commit: LogIndex,
    /// The pipeline of this append. Responses repeat the number.
    pub pipeline: u32,
    /// Whether the follower should respond at once.
    pub respond: bool,
    /// The size of the records in bytes.
    pub bytes: u16,
    /// The records, in a received append.
    pub records: &'b [u8],
}

/// The progress of a follower.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
pub struct AppendResponse {
    /// The pipeline of the append.
    pub pipeline: u32,
    /// The number of bytes that the follower can accept now.
    pub credit: u32,
    /// The last entry that matches the leader's log and is durable.
    pub matched: LogIndex,
    /// The last entry that matches the leader's log, durable or not.
    pub received: LogIndex,
}

/// The rejection of an append, with a hint where the logs may match.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
pub struct AppendRefusal {
    /// The `prev` that was refused.
    pub refused: LogIndex,
    /// An entry of the follower. The logs may match at or below it.
    pub hint: LogIndex,
    /// The pipeline of the append.
    pub pipeline: u32,
    /// The number of bytes that the follower can accept now.
    pub credit: u32,
    /// The term of the entry `hint`.
    pub hint_term: Term,
}

impl<'b> Append<'b> {
    pub(crate) fn decode(bytes: &'b [u8], crc: Option<Crc32c>) -> Result<Self, FrameError> {
        let part: &[u8; APPEND_HEADER] = check(bytes, crc)?;
        let records = bytes.get(APPEND_HEADER..).expected().unwrap_or_default();
        let lengths = u32_at::<40, APPEND_HEADER>(part);
        let flags = lengths >> 16;
        if flags > RESPOND | ACKNOWLEDGED {
            return Err(FrameError::Malformed);
        }
        let append = Self {
            prev: LogIndex(u64_at::<16, APPEND_HEADER>(part)),
            commit: LogIndex(u64_at::<24, APPEND_HEADER>(part)),
            prev_fingerprint: Fingerprint {
                term: Term(u32_at::<32, APPEND_HEADER>(part)),
                checksum: u32_at::<44, APPEND_HEADER>(part),
            },
            pipeline: u32_at::<36, APPEND_HEADER>(part),
            respond: flags & RESPOND != 0,
            is_acknowledged: flags & ACKNOWLEDGED != 0,
            bytes: lengths as u16,
            records,
        };
        if records.len() == usize::from(append.bytes) { Ok(append) } else { Err(FrameError::Length) }
    }

    /// Encodes the whole message except for its records. Returns the length, or `None` if it does
    /// not fit.
    pub(crate) fn encode(&self, envelope: &Envelope, to: NodeId, term: Term, buffer: &mut [u8]) -> Option<usize> {
        let part = buffer.first_chunk_mut::<APPEND_HEADER>()?;
        envelope.write_header(to, term, APPEND, part.first_chunk_mut()?);
        self.write(part);
        Some(finish(part, envelope.crc))
    }

    /// Writes the fields that depend on the receiver into an encoded append with the same
    /// entries.
    #[inline(always)]
    pub(crate) fn readdress(&self, envelope: &Envelope, to: NodeId, part: &mut [u8; APPEND_HEADER]) {
        part[7] = to.get();
        put_u64::<24, APPEND_HEADER>(part, self.commit.0);
        put_u32::<36, APPEND_HEADER>(part, self.pipeline);
        part[42] = u8::from(self.respond) | u8::from(self.is_acknowledged) << 1;
        finish(part, envelope.crc);
    }

    pub(super) fn write(&self, part: &mut [u8; APPEND_HEADER]) {
        put_u64::<16, APPEND_HEADER>(part, self.prev.0);
        put_u64::<24, APPEND_HEADER>(part, self.commit.0);
        put_u32::<32, APPEND_HEADER>(part, self.prev_fingerprint.term.0);
        put_u32::<36, APPEND_HEADER>(part, self.pipeline);
        let flags = u32::from(self.respond) | u32::from(self.is_acknowledged) << 1;
        put_u32::<40, APPEND_HEADER>(part, u32::from(self.bytes) | flags << 16);
        put_u32::<44, APPEND_HEADER>(part, self.prev_fingerprint.checksum);
    }
}

impl AppendResponse {
    pub(crate) fn decode(bytes: &[u8], crc: Option<Crc32c>) -> Result<Self, FrameError> {
        if bytes.len() != APPEND_RESPONSE_SIZE {
            return Err(FrameError::Length);
        }
        let part: &[u8; APPEND_RESPONSE_SIZE] = check(bytes, crc)?;
        Ok(Self {
            matched: LogIndex(u64_at::<16, APPEND_RESPONSE_SIZE>(part)),
            received: LogIndex(u64_at::<24, APPEND_RESPONSE_SIZE>(part)),
            pipeline: u32_at::<32, APPEND_RESPONSE_SIZE>(part),
            credit: u32_at::<36, APPEND_RESPONSE_SIZE>(part),
        })
    }

    /// Encodes the whole message. Returns its length, or `None` if it does not fit.
    pub(crate) fn encode(&self, envelope: &Envelope, to: NodeId, term: Term, buffer: &mut [u8]) -> Option<usize> {
        let part = buffer.first_chunk_mut::<APPEND_RESPONSE_SIZE>()?;
        envelope.write_header(to, term, APPEND_RESPONSE, part.first_chunk_mut()?);
        self.write(part);
        Some(finish(part, envelope.crc))
    }

    pub(super) fn write(&self, part: &mut [u8; APPEND_RESPONSE_SIZE]) {
        put_u64::<16, APPEND_RESPONSE_SIZE>(part, self.matched.0);
        put_u64::<24, APPEND_RESPONSE_SIZE>(part, self.received.0);
        put_u32::<32, APPEND_RESPONSE_SIZE>(part, self.pipeline);
        put_u32::<36, APPEND_RESPONSE_SIZE>(part, self.credit);
    }
}

impl AppendRefusal {
    pub(super) fn decode(part: &FixedPart) -> Self {
        Self {
            refused: LogIndex(part.u64_at::<16>()),
            hint: LogIndex(part.u64_at::<24>()),
            pipeline: part.u32_at::<32>(),
            credit: part.u32_at::<36>(),
            hint_term: Term(part.u32_at::<40>()),
        }
    }

    pub(super) fn write(&self, part: &mut FixedPart) {
        part.put_u64::<16>(self.refused.0);
        part.put_u64::<24>(self.hint.0);
        part.put_u32::<32>(self.pipeline);
        part.put_u32::<36>(self.credit);
        part.put_u32::<40>(self.hint_term.0);
    }
}
