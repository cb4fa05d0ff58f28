//! Keeping the cluster time of the followers current, so that a failover loses none.
//!
//! A follower counts from the moment at which it received the last entry. If it got that entry
//! late, or has read it from its log after a restart, its time is behind by the age of the entry.
//! So the leader appends an entry with the time, a *refresh*, once such a peer has caught up. It
//! knows these peers by three signs:
//!
//! - The peer lacks an entry that is older than an election timeout, or is silent for that long.
//! - The peer reads with a new incarnation. Each follower reads once after its start, because a
//!   short restart shows in no other message.
//! - The leader is new, and does not know what happened to its peers before.
//!
//! Until its refresh, a node that has restarted lets the others campaign first.
//!
//! A refresh is an ordinary entry with the leader's time, so the time cannot run ahead. A healthy
//! cluster needs none. A budget bounds the flash wear that a board in a reset loop causes on the
//! others.

use crate::base::node_set::NodeSet;
use crate::base::types::{Duration, Instant, NodeId};
use crate::raft::Raft;
use crate::wire::ReadIndexRequest;

/// A node may append this many refreshes in a row, and then one in each `PERIOD`.
const BURST: u32 = 64;
const PERIOD: Duration = Duration::from_millis(5 * 60 * 1000);

/// The state of the refreshes.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default)]
pub(super) struct Refresh {
    /// The peers of this leader whose time may be behind.
    behind: NodeSet,
    /// Whether this node has told a leader of its start.
    has_asked: bool,
    /// When the budget is complete again.
    recovered_at: Instant,
}

impl Raft<'_> {
    /// Assumes that the time of all peers is behind, when this node starts to lead.
    pub(super) fn reset_refresh(&mut self) {
        self.state.clock.refresh.behind = self.members().all();
    }

    /// Handles the heartbeat tick of a leader.
    pub(crate) fn tick_refresh(&mut self) {
        let (last, timeout) = (self.last(), self.config.election_timeout);
        let is_old = self.is_stamp_old();
        let (mut late, mut current) = (NodeSet::EMPTY, NodeSet::EMPTY);
        for peer in self.peers.iter() {
            let has_all = peer.commit_limit >= last;
            if !self.has_responded(peer, timeout) || is_old && !has_all {
                late.insert(peer.node);
            } else if has_all {
                current.insert(peer.node);
            }
        }
        self.state.clock.refresh.behind = self.state.clock.refresh.behind.union(late);
        self.refresh_time(self.config.without_witness(current));
    }

    /// Appends the time if that of any of these peers may be behind.
    pub(crate) fn refresh_time(&mut self, peers: NodeSet) {
        let Refresh { behind, recovered_at, .. } = self.state.clock.refresh;
        // After a start, the time is known only when the entries of earlier terms are applied. A
        // new leader may hand over before its own no-op is.
        let knows_time = self.applied().next() >= self.state.leading.first_index();
        if behind.intersection(peers).is_empty() || !knows_time || self.ends_provisionally() {
            return;
        }
        if self.is_stamp_old() {
            if recovered_at >= self.now + PERIOD.times(BURST) || !self.append_time() {
                return;
            }
            self.state.clock.refresh.recovered_at = recovered_at.max(self.now) + PERIOD;
        }
        self.state.clock.refresh.behind = behind.difference(peers);
    }

    /// Notes a peer's read request, before it is handled.
    pub(crate) fn note_incarnation(&mut self, from: NodeId, read: &ReadIndexRequest) {
        let earlier = self.peer(from).and_then(|peer| peer.pending_read);
        if earlier.is_none_or(|earlier| earlier.incarnation() != read.incarnation) {
            self.state.clock.refresh.behind.insert(from);
        }
    }

    /// Lets a follower read once, so that its leader notices the restart.
    pub(crate) fn ask_for_refresh(&mut self) {
        if !self.state.clock.refresh.has_asked && self.state.log.time.0 > 0 && self.state.hard.is_voter {
            self.state.clock.refresh.has_asked = true;
            self.join_read_round();
        }
    }

    /// Returns whether this node has just restarted with a log, so that others may know the time
    /// better. Its election timeout runs since `waits_since`.
    pub(crate) fn lacks_time(&self, waits_since: Instant) -> bool {
        let clock = &self.state.clock;
        let has_just_started =
            clock.received_at == clock.started_at && waits_since - clock.started_at < self.config.election_timeout;
        // Firmware on trial starts no timestamps, but the cluster may have them.
        let is_on_trial = self.config.command_version > self.config.capabilities.command_version();
        has_just_started && (self.config.time_stamps || is_on_trial) && self.state.hard.is_voter
    }

    /// Returns whether the time runs, and a peer that counts from the last entry would lose more
    /// than an election timeout.
    fn is_stamp_old(&self) -> bool {
        self.state.log.time.0 > 0 && self.now - self.state.clock.at > self.config.election_timeout
    }
}
