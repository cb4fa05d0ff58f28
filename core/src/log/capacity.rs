//! The capacity of a log store.

use crate::base::types::LogIndex;

/// The capacity of the log, and where it starts.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
#[cfg_attr(feature = "recording", derive(serde::Serialize, serde::Deserialize))]
pub struct Capacity {
    /// The size in bytes of the records that are guaranteed to fit into an empty log.
    pub total: u64,
    /// The size in bytes of the records that are guaranteed to fit after everything that may be
    /// purged was removed.
    pub free: u64,
    /// The last entry that was removed. The log starts after it.
    pub start: LogIndex,
}

impl Capacity {
    /// The capacity of a log that never fills and keeps all entries.
    pub const UNLIMITED: Self = Self { total: u64::MAX, free: u64::MAX, start: LogIndex::ZERO };

    /// Returns the capacity of a log that starts after `start`, with `free` of `total` bytes.
    #[must_use]
    pub const fn new(total: u64, free: u64, start: LogIndex) -> Self {
        Self { total, free, start }
    }
}
