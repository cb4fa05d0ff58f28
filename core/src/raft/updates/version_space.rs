//! The space that a full log keeps for the entry with a new command version.
//!
//! A typed state with a migration may be unable to save a snapshot before the version rises. So
//! that entry may use the reserve for a leader's entries, and may follow a provisional no-op. Other
//! entries must not use up the reserve first, on the leader or on the followers that commit it.
//! Their logs may be fuller by a page, which only their credit shows. These limits apply only while
//! the leader supports a newer version than the cluster uses:
//!
//! | entry | reserve that it leaves on the leader | and on a quorum, while snapshots are declined |
//! |---|---|---|
//! | of a client | all | three quarters |
//! | ordinary no-op | half | half |
//!
//! A new leader knows no credit yet. So after a run of elections without other entries, its first
//! no-op is provisional if its log is half full.
//!
//! A leader with a newer snapshot may fill the other logs before it tries to save its own state. So
//! as a last resort, the entry may also use the space for no-ops.
//!
//! A follower outside the quorum may run out of space before it has the entry. It can never save a
//! snapshot then, so it gets the leader's.

use quoring_ring::{HEADER, Header, Kind, record_size};

use crate::base::capabilities::Capabilities;
use crate::base::types::LogIndex;
use crate::raft::Raft;
use crate::raft::clients::admission::Fill;
use crate::raft::replication::progress::{Progress, ReplicationMode};

/// Without typed states, none of these rules is linked.
const HAS_MIGRATIONS: bool = cfg!(feature = "typed");

/// The length of that run.
const ELECTIONS: usize = 4;

/// With fewer entries after the snapshot, the limit of `no_op.rs` is enough.
const FEW_ENTRIES: u64 = 16;

/// The heartbeat ticks that a follower with a full log gets to save a snapshot of its own.
const FULL_TICKS: u8 = 64;

impl Raft<'_> {
    /// Returns whether an entry with these capabilities may be appended now.
    pub(super) fn fits_capabilities(&mut self, common: Capabilities) -> bool {
        let is_new_version = common.command_version() > self.state.log.capabilities().command_version();
        if HAS_MIGRATIONS && is_new_version && self.declines_snapshots() {
            return !self.pauses_clients() && self.fits_control(record_size(4));
        }
        !self.ends_provisionally() && self.fits_client_space(record_size(4), 1)
    }

    /// Returns whether the entry with this header may raise the version.
    pub(crate) const fn may_raise_version(header: &Header) -> bool {
        HAS_MIGRATIONS && matches!(header.kind, Kind::Capabilities) && header.len == 4
    }

    /// Returns whether client entries leave enough space on the followers.
    pub(crate) fn spares_followers(&self) -> bool {
        self.has_reserve_on_quorum(3)
    }

    /// Returns whether the first no-op of a leader may be an ordinary one.
    pub(crate) fn fits_first_no_op(&self) -> bool {
        let before_run = LogIndex(self.last().0.saturating_sub(ELECTIONS as u64));
        // A store without snapshots would wait forever for the one that precedes the second no-op.
        let has_snapshots = self.snapshot().is_some() || self.has_declined_snapshot();
        let may_be_stuck = self.awaits_version()
            && has_snapshots
            && self.state.store.fill() > Fill::Low
            && self.last().since(self.covered().index) > FEW_ENTRIES
            && self.state.terms.has_terms_after(before_run, ELECTIONS);
        self.has_reserve_after_no_op() && !may_be_stuck
    }

    /// Returns whether an ordinary no-op may follow a provisional one.
    pub(crate) fn fits_second_no_op(&self) -> bool {
        self.has_reserve_after_no_op() && self.has_reserve_on_quorum(2)
    }

    /// Counts the ticks for which each follower has had no space for entries that the snapshot
    /// covers.
    pub(crate) fn tick_full_followers(&mut self) {
        if !HAS_MIGRATIONS || self.state.log.capabilities().command_version() == 0 {
            return;
        }
        let (covered, largest) = (self.covered().index, self.state.store.largest());
        for peer in self.peers.iter_mut() {
            let is_full = (peer.credit as usize) < largest && peer.in_flight.len() == 0;
            peer.full_ticks = match peer.mode {
                _ if peer.next > covered => 0,
                ReplicationMode::Snapshot => peer.full_ticks,
                _ if is_full => peer.full_ticks.saturating_add(1),
                _ => 0,
            };
        }
    }

    /// Returns whether a follower needs the snapshot because its log stays full.
    pub(crate) fn stays_full(&self, peer: &Progress) -> bool {
        HAS_MIGRATIONS && peer.full_ticks >= FULL_TICKS && peer.next <= self.covered().index
    }

    /// Returns whether this node supports a newer command version than the cluster uses.
    const fn awaits_version(&self) -> bool {
        HAS_MIGRATIONS && self.config.command_version > self.state.log.capabilities().command_version()
    }

    /// A log without entries to purge waits for no snapshot, so it keeps no reserve.
    fn has_reserve_after_no_op(&self) -> bool {
        let needs_reserve = self.awaits_version() && !self.is_purged();
        let kept = if needs_reserve { self.state.store.reserve(self.ring.capacity()) / 2 } else { 0 };
        self.fits_commands(HEADER + kept)
    }

    fn has_reserve_on_quorum(&self, quarters: usize) -> bool {
        // The free space of a follower's ring limits its credit too.
        let kept = self.state.store.reserve(self.ring.capacity() / 2) / 4 * quarters;
        let has_reserve = |peer: &Progress| {
            let follows =
                peer.mode == ReplicationMode::Replicate && self.has_responded(peer, self.config.election_timeout);
            follows && peer.credit as usize >= kept
        };
        !self.awaits_version() || !self.declines_snapshots() || self.is_quorum(has_reserve, true)
    }
}
