//! A follower that needs a snapshot catches up, if necessary at the cost of the clients.
//!
//! The leader must keep its snapshot and the entries after it until the follower has them. If it
//! saved the next snapshot whenever its log is full, a follower on a slow link would keep starting
//! over. So it saves none while a follower is *catching up*:
//!
//! ```text
//!            stores a chunk                      has all committed entries,
//!   other ------------------> catching up -----> makes no progress for STALL_TIMEOUTS,
//!     ^                                          or must restart the snapshot
//!     '------------------------------------------------------'
//! ```
//!
//! Clients would then fill the log and wait for the rest of the transfer. Instead, they get the
//! last eighth of their space in proportion to the follower's progress: one half with the snapshot,
//! and one half with the entries after it.

use crate::base::division::divide;
use crate::planted::Planted;
use crate::raft::Raft;
use crate::raft::clients::admission::Fill;
use crate::raft::replication::progress::{Progress, ReplicationMode};
use crate::report::event::Role;

/// The number of election timeouts without progress after which the leader stops waiting.
const STALL_TIMEOUTS: u32 = 4;

impl Progress {
    const fn is_catching_up(&self) -> bool {
        self.catch_up_ticks > 0
    }

    /// Records that the peer has stored a chunk or more entries.
    pub(crate) fn record_progress(&mut self) {
        let takes_snapshot = self.mode == ReplicationMode::Snapshot && self.snapshot_failures == 0;
        self.catch_up_ticks = u8::from(takes_snapshot || self.is_catching_up());
    }
}

impl Raft<'_> {
    /// Returns whether this node leads, and saves no snapshot because a follower is catching up.
    pub(crate) fn waits_for_follower(&self) -> bool {
        if self.has_fault(Planted::AbandonSnapshot) {
            return false;
        }
        self.state.role == Role::Leader && self.peers.iter().any(Progress::is_catching_up)
    }

    /// Handles the heartbeat tick of a leader.
    pub(crate) fn tick_catch_up(&mut self) {
        if !self.waits_for_follower() {
            return;
        }
        let (committed, interval) = (self.committed(), self.config.heartbeat_interval);
        let stall_limit = self.config.election_timeout.times(STALL_TIMEOUTS);
        for peer in self.peers.iter_mut().filter(|peer| peer.is_catching_up()) {
            let has_arrived = peer.mode == ReplicationMode::Replicate && peer.next > committed;
            let has_stalled = interval.times(peer.catch_up_ticks.into()) > stall_limit;
            peer.catch_up_ticks = if has_arrived || has_stalled { 0 } else { peer.catch_up_ticks.wrapping_add(1) };
        }
        // Less space may be withheld now.
        self.notify_clients();
    }

    /// Returns the bytes of the store that clients get only when the followers have made progress.
    pub(crate) fn withheld_space(&self) -> usize {
        let Some(snapshot) = self.snapshot().filter(|_| self.state.store.fill() > Fill::Low) else { return 0 };
        let half = self.state.store.capacity() as u64 / 16;
        let last = self.last();
        let mut most = 0;
        for peer in self.peers.iter().filter(|peer| peer.is_catching_up()) {
            let (later, left, all) = match peer.mode {
                ReplicationMode::Snapshot => {
                    (half, snapshot.length.saturating_sub(peer.snapshot_offset), snapshot.length)
                }
                _ => (0, last.since(peer.commit_limit), last.since(peer.snapshot_index)),
            };
            let (share, _) = divide(half.wrapping_mul(left), all);
            most = most.max(later + share.min(half));
        }
        usize::try_from(most).unwrap_or(usize::MAX)
    }
}
