//! What a leader knows about its term, apart from the `Progress` of each peer.

use quoring_ring::Position;

use crate::base::node_set::NodeSet;
use crate::base::types::{Duration, Instant, LogIndex, NodeId};

/// The state of a leader in its term.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default)]
pub(crate) struct Leading {
    pub(super) first_index: LogIndex,
    /// The peers that have acknowledged entries beyond the commit index. One that has lost
    /// them since may still be among them.
    pub(super) ahead: NodeSet,
    pub(super) ticks_without_commit: u16,
    /// The heartbeat ticks since the election.
    pub(super) ticks_as_leader: u32,
    /// The position up to which the leader's own log was durable at the last tick.
    last_flushed: Position,
    /// When that position last moved.
    flush_moved_at: Instant,
    pub(super) successor: Option<NodeId>,
    /// When the transfer to the successor times out.
    transfer_deadline: Instant,
    /// A new transfer may start after this time, because the last one timed out.
    pub(super) no_transfer_before: Instant,
    has_allowed_election: bool,
}

impl Leading {
    /// Starts a term whose first entry is `first_index`.
    pub(super) fn begin(&mut self, now: Instant, first_index: LogIndex, flushed: Position) {
        *self = Self {
            first_index,
            last_flushed: flushed,
            flush_moved_at: now,
            // This node may have led the last term, too.
            no_transfer_before: self.no_transfer_before,
            ..Self::default()
        };
    }

    pub(super) const fn count_tick(&mut self) {
        self.ticks_as_leader = self.ticks_as_leader.saturating_add(1);
    }

    /// Counts a tick in which entries wait to be committed, or starts to count again.
    pub(super) const fn watch_commits(&mut self, is_waiting: bool) {
        self.ticks_without_commit = if is_waiting { self.ticks_without_commit.saturating_add(1) } else { 0 };
    }

    /// Returns for how long the leader's own store has had records to write and written none.
    pub(super) fn watch_store(&mut self, now: Instant, flushed: Position, accepted: Position) -> Duration {
        if flushed != self.last_flushed || flushed == accepted {
            self.last_flushed = flushed;
            self.flush_moved_at = now;
        }
        now - self.flush_moved_at
    }

    /// Starts a transfer. If one is in progress, its deadline stays: commands are refused so long.
    pub(super) const fn begin_transfer(&mut self, successor: NodeId, deadline: Instant) {
        if self.successor.is_none() {
            self.transfer_deadline = deadline;
        }
        self.successor = Some(successor);
        self.has_allowed_election = true;
    }

    /// Sets all times to fixed values, for the explorer.
    #[cfg(feature = "planted-faults")]
    pub(crate) const fn normalize(&mut self, now: Instant, transfer_deadline: Instant) {
        self.flush_moved_at = now;
        self.ticks_without_commit = 0;
        self.ticks_as_leader = 0;
        self.transfer_deadline = transfer_deadline;
        self.no_transfer_before = Instant(0);
    }

    /// Returns this state without its position in the ring, and without `ahead`, which only saves a
    /// look at the peers.
    #[cfg(feature = "planted-faults")]
    pub(crate) fn canonical(&self) -> Self {
        Self { last_flushed: Position::default(), ahead: NodeSet::EMPTY, ..*self }
    }

    /// Returns the first entry of the term. Entries before it are of earlier terms.
    pub(crate) const fn first_index(&self) -> LogIndex {
        self.first_index
    }

    pub(crate) const fn ticks_as_leader(&self) -> u32 {
        self.ticks_as_leader
    }

    /// Returns the number of ticks for which entries have waited to be committed.
    pub(crate) const fn ticks_without_commit(&self) -> u32 {
        self.ticks_without_commit as u32
    }

    /// Returns the successor, while a leadership transfer is in progress.
    pub(crate) const fn successor(&self) -> Option<NodeId> {
        self.successor
    }

    pub(crate) fn can_transfer(&self, now: Instant) -> bool {
        now >= self.no_transfer_before
    }

    pub(super) fn is_transfer_overdue(&self, now: Instant) -> bool {
        self.successor.is_some() && now >= self.transfer_deadline
    }

    /// Returns whether a peer may start an election although voters granted a lease.
    pub(crate) const fn has_allowed_election(&self) -> bool {
        self.has_allowed_election
    }
}
