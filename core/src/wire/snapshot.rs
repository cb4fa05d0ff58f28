//! The messages that transfer a snapshot. `WIRE.md` describes their bytes.

use core::num::NonZeroU32;

use quoring_ring::Crc32c;

use super::bytes::{put_u32, put_u64, u32_at, u64_at};
use super::frame::{FixedPart, FrameError};
use super::message::CHUNK_HEADER;
use crate::base::members::Members;
use crate::base::types::{EntryId, LogIndex, Term};
use crate::log::snapshot::Snapshot;

/// A chunk of a snapshot.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
pub struct InstallSnapshot<'b> {
    /// The description of the snapshot. Every chunk contains it, so any chunk may arrive first.
    pub snapshot: Snapshot,
    /// The offset of the chunk in the snapshot.
    pub offset: u64,
    /// The pipeline of this chunk.
    pub pipeline: u32,
    /// The bytes.
    pub data: &'b [u8],
}

/// The progress of a follower with an incomplete snapshot. For a complete one, the follower sends
/// an [`AppendResponse`](super::AppendResponse).
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
pub struct SnapshotResponse {
    /// The pipeline of the chunk.
    pub pipeline: u32,
    /// The last entry that the snapshot covers.
    pub last: LogIndex,
    /// The number of bytes that the follower has. The leader continues there.
    pub received: u64,
}

impl<'b> InstallSnapshot<'b> {
    pub(super) fn decode(frame: &FixedPart, data: &'b [u8], crc: Crc32c) -> Result<Self, FrameError> {
        if data.len() != u32_at::<60, CHUNK_HEADER>(frame) as usize {
            return Err(FrameError::Length);
        }
        if crc(0, data) != u32_at::<56, CHUNK_HEADER>(frame) {
            return Err(FrameError::Checksum);
        }
        let last = EntryId {
            index: LogIndex(u64_at::<16, CHUNK_HEADER>(frame)),
            term: Term(u32_at::<40, CHUNK_HEADER>(frame)),
        };
        let snapshot = Snapshot {
            last,
            length: u64_at::<24, CHUNK_HEADER>(frame),
            checksum: u32_at::<44, CHUNK_HEADER>(frame),
            bootstrap_id: NonZeroU32::MIN,
            members: Members::from_bits([
                u32_at::<48, CHUNK_HEADER>(frame),
                u32_at::<64, CHUNK_HEADER>(frame),
                u32_at::<68, CHUNK_HEADER>(frame),
            ]),
        };
        let offset = u64_at::<32, CHUNK_HEADER>(frame);
        let is_within = offset.checked_add(data.len() as u64).is_some_and(|end| end <= snapshot.length);
        if !is_within || last.index > LogIndex::CEILING {
            return Err(FrameError::Malformed);
        }
        Ok(Self { snapshot, offset, pipeline: u32_at::<52, CHUNK_HEADER>(frame), data })
    }

    pub(super) fn write(&self, frame: &mut FixedPart, crc: Crc32c) -> Option<()> {
        let [voters, outgoing, learners] = self.snapshot.members.bits();
        put_u64::<16, CHUNK_HEADER>(frame, self.snapshot.last.index.0);
        put_u64::<24, CHUNK_HEADER>(frame, self.snapshot.length);
        put_u64::<32, CHUNK_HEADER>(frame, self.offset);
        put_u32::<40, CHUNK_HEADER>(frame, self.snapshot.last.term.0);
        put_u32::<44, CHUNK_HEADER>(frame, self.snapshot.checksum);
        put_u32::<48, CHUNK_HEADER>(frame, voters);
        put_u32::<52, CHUNK_HEADER>(frame, self.pipeline);
        put_u32::<56, CHUNK_HEADER>(frame, crc(0, self.data));
        put_u32::<60, CHUNK_HEADER>(frame, u32::try_from(self.data.len()).ok()?);
        put_u32::<64, CHUNK_HEADER>(frame, outgoing);
        put_u32::<68, CHUNK_HEADER>(frame, learners);
        Some(())
    }
}

impl SnapshotResponse {
    pub(super) fn decode(frame: &FixedPart) -> Self {
        Self {
            last: LogIndex(u64_at::<16, CHUNK_HEADER>(frame)),
            received: u64_at::<24, CHUNK_HEADER>(frame),
            pipeline: u32_at::<32, CHUNK_HEADER>(frame),
        }
    }

    pub(super) fn write(&self, frame: &mut FixedPart) {
        put_u64::<16, CHUNK_HEADER>(frame, self.last.0);
        put_u64::<24, CHUNK_HEADER>(frame, self.received);
        put_u32::<32, CHUNK_HEADER>(frame, self.pipeline);
    }
}
