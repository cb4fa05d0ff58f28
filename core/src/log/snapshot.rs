//! The description of a snapshot.

use core::num::NonZeroU32;

use super::Membership;
use crate::base::members::Members;
use crate::base::types::EntryId;

/// The description of a snapshot. The engine defines its bytes, which must include the
/// [generations](crate::Raft::generations_at). `drivers/SNAPSHOT.md` describes those of `quoring`.
///
/// Snapshots with equal descriptions have equal bytes, whichever node made them. A new leader can
/// therefore continue a transfer that another one started.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
#[cfg_attr(feature = "recording", derive(serde::Serialize, serde::Deserialize))]
pub struct Snapshot {
    /// The last entry that the snapshot covers.
    pub last: EntryId,
    /// The size in bytes.
    pub length: u64,
    /// The CRC-32C of the bytes.
    pub checksum: u32,
    /// The cluster's bootstrap id. It is not in messages with snapshot chunks, because their
    /// message contains it.
    pub bootstrap_id: NonZeroU32,
    /// The cluster members as of the last entry.
    pub members: Members,
}

impl Snapshot {
    /// Equivalent to `==`, but compiled only once on a microcontroller.
    #[doc(hidden)]
    #[cfg_attr(target_pointer_width = "32", inline(never))]
    pub fn equals(&self, other: &Self) -> bool {
        self == other
    }

    /// Returns the membership of a log that starts after this snapshot.
    pub(crate) const fn membership(&self) -> Membership {
        Membership::after(self.last.index, self.members)
    }

    /// Returns the last entry that a snapshot covers, or the position before the first entry.
    pub(crate) fn covered(snapshot: Option<&Self>) -> &EntryId {
        snapshot.map_or(&EntryId::ZERO, |snapshot| &snapshot.last)
    }
}
