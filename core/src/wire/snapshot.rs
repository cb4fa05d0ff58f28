//! The messages that transfer a snapshot. `WIRE.md` describes their bytes.

use core::num::NonZeroU32;

use quoring_ring::Crc32c;

use super::fixed_part::FixedPart;
use super::header::FrameError;
use crate::base::members::Members;
use crate::base::types::{EntryId, LogIndex, Term};
use crate::log::snapshot::Snapshot;

/// A chunk of a snapshot.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
pub struct InstallSnapshot<'b> {
    /// The description of the snapshot. Every chunk contains it, so any chunk may arrive first.
    pub snapshot: Snapshot,
    /// The chunk offset in the snapshot.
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
    pub(super) fn decode(part: &FixedPart, data: &'b [u8], crc: Crc32c) -> Result<Self, FrameError> {
        if data.len() != part.u32_at::<60>() as usize {
            return Err(FrameError::Length);
        }
        if crc(0, data) != part.u32_at::<56>() {
            return Err(FrameError::Checksum);
        }
        let last = EntryId { index: LogIndex(part.u64_at::<16>()), term: Term(part.u32_at::<40>()) };
        let snapshot = Snapshot {
            last,
            length: part.u64_at::<24>(),
            checksum: part.u32_at::<44>(),
            bootstrap_id: NonZeroU32::MIN,
            members: Members::from_bits([part.u32_at::<48>(), part.u32_at::<64>(), part.u32_at::<68>()]),
        };
        let offset = part.u64_at::<32>();
        let is_within = offset.checked_add(data.len() as u64).is_some_and(|end| end <= snapshot.length);
        if !is_within || last.index > LogIndex::CEILING {
            return Err(FrameError::Malformed);
        }
        Ok(Self { snapshot, offset, pipeline: part.u32_at::<52>(), data })
    }

    pub(super) fn write(&self, part: &mut FixedPart, crc: Crc32c) -> Option<()> {
        let [voters, outgoing, learners] = self.snapshot.members.bits();
        part.put_u64::<16>(self.snapshot.last.index.0);
        part.put_u64::<24>(self.snapshot.length);
        part.put_u64::<32>(self.offset);
        part.put_u32::<40>(self.snapshot.last.term.0);
        part.put_u32::<44>(self.snapshot.checksum);
        part.put_u32::<48>(voters);
        part.put_u32::<52>(self.pipeline);
        part.put_u32::<56>(crc(0, self.data));
        part.put_u32::<60>(u32::try_from(self.data.len()).ok()?);
        part.put_u32::<64>(outgoing);
        part.put_u32::<68>(learners);
        Some(())
    }
}

impl SnapshotResponse {
    pub(super) fn decode(part: &FixedPart) -> Self {
        Self { last: LogIndex(part.u64_at::<16>()), received: part.u64_at::<24>(), pipeline: part.u32_at::<32>() }
    }

    pub(super) fn write(&self, part: &mut FixedPart) {
        part.put_u64::<16>(self.last.0);
        part.put_u64::<24>(self.received);
        part.put_u32::<32>(self.pipeline);
    }
}
