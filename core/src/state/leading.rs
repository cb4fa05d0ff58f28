//! The state of a leader in its term.

use core::num::NonZeroU64;

use quoring_ring::Position;

use crate::members::Members;
use crate::node_set::NodeSet;
use crate::types::{Instant, LogIndex, NodeId};

/// The state of a leader in its term.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default)]
pub(crate) struct Leading {
    /// The first entry of the term. Entries before it are of earlier terms.
    pub(crate) first_index: LogIndex,
    /// The peers that have acknowledged entries beyond the commit index. One that has lost them
    /// since may still be among them.
    pub(crate) ahead: NodeSet,
    /// The position up to which the leader's own log was durable at the last tick.
    pub(crate) last_flushed: Position,
    /// When that position last moved.
    pub(crate) flush_moved_at: Instant,
    /// The successor, while a leadership transfer is in progress.
    pub(crate) successor: Option<NodeId>,
    /// When that transfer times out.
    pub(crate) transfer_deadline: Instant,
    /// The output lease begins at this time. After a transfer, a timer of the earlier leader may
    /// still drive an output until the end of its lease.
    pub(crate) outputs_from: Instant,
    /// A new transfer may start after this time, because the last one timed out.
    pub(crate) no_transfer_before: Instant,
    /// Whether this leader asked a peer to start an election.
    pub(crate) allowed_election: bool,
    /// Whether a change of voters ends as soon as all entries are committed. Clients must wait.
    pub(crate) is_ending_change: bool,
    /// The read round in which the peers report their features, once a client needs them.
    pub(crate) capability_round: Option<NonZeroU64>,
    /// The entry with the capabilities of all members that this leader has appended.
    #[cfg(feature = "versions")]
    pub(crate) capabilities_index: LogIndex,
    /// The peers whose reports of their capabilities are recent enough for such an entry.
    #[cfg(feature = "versions")]
    pub(crate) reporters: NodeSet,
    /// When these reports become too old.
    #[cfg(feature = "versions")]
    pub(crate) reports_expire_at: Instant,
    /// The nodes that get entries: the members, and removed ones that do not know of it yet.
    pub(crate) receivers: NodeSet,
    /// The members that a client wants; see `raft/membership.rs`.
    pub(crate) target: Option<Members>,
    /// The number of ticks for which entries have waited to be committed.
    pub(crate) ticks_without_commit: u16,
    /// The entry that a peer must acknowledge before a leader with the vote of the witness hands
    /// over to it.
    #[cfg(feature = "witness")]
    pub(crate) handover_index: LogIndex,
    /// The peers that have confirmed this leader since it began to adopt a blank witness.
    #[cfg(feature = "witness")]
    pub(crate) confirmed: NodeSet,
}

impl Leading {
    pub(crate) const fn begin_transfer(&mut self, successor: NodeId, deadline: Instant) {
        (self.successor, self.transfer_deadline) = (Some(successor), deadline);
        self.allowed_election = true;
    }

    /// Returns whether a peer may start an election although voters granted a lease.
    pub(crate) const fn has_allowed_election(&self) -> bool {
        self.allowed_election
    }
}
