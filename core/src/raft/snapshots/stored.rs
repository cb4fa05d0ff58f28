//! The state of a node's snapshots.

use quoring_ring::Position;

use crate::base::types::{EntryId, Instant, LogIndex};
use crate::log::replay::Recovered;
use crate::log::snapshot::Snapshot;

/// The state of a node's snapshots.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default)]
pub(crate) struct Snapshots {
    /// The newest snapshot that is durable on this node.
    pub(super) newest: Option<Snapshot>,
    /// The snapshot that the leader is sending, and the number of bytes stored. It stays when the
    /// leader changes: equal snapshots have equal bytes.
    pub(super) incoming: Option<(Snapshot, u64)>,
    /// The last entry of an installed snapshot, while the record that resets the log to it waits
    /// for space in the ring.
    pub(crate) pending_install: Option<EntryId>,
    /// Entries up to this one may be purged.
    pub(super) purgeable: LogIndex,
    /// The position at which the record that resets the log ends, until it is durable.
    pub(super) reset_end: Option<Position>,
    /// The last applied entry when the application declined to make a snapshot.
    pub(crate) declined_at: LogIndex,
    /// When the application last declined, or a chunk of a snapshot last arrived.
    pub(super) progress_at: Instant,
}

impl Snapshots {
    /// Returns the state after a restart.
    #[cfg_attr(target_pointer_width = "32", inline(never))]
    pub(crate) fn new(log: &Recovered) -> Self {
        let pending_install = log.needs_reset.then_some(log.start);
        Self { newest: log.snapshot, pending_install, purgeable: log.purgeable(), ..Self::default() }
    }
}
