//! Which other nodes belong to the cluster of a recovering node. Blank nodes begin no new cluster
//! beside one with a log that they have heard of.

use super::Raft;
use crate::event::count;
use crate::members::CAN_CHANGE;
use crate::planted::Planted;
use crate::types::{Instant, LogIndex, NodeId};
use crate::wire::Recover;

/// The number of election timeouts after which a node forgets that the cluster had a log. It asks
/// all nodes again when half of this time is over.
const LOG_TIMEOUTS: u32 = 10;

impl Raft<'_> {
    /// Records whether the sender has a log. If it has none and two nodes have its id, it must
    /// stop, even if it was heard first.
    pub(super) fn note_log(&mut self, now: Instant, from: NodeId, state: &Recover) {
        let is_own = state.bootstrap_id == self.state.envelope.bootstrap_id;
        if state.last.index > LogIndex::ZERO
            && self.knows_all(&state.members)
            && (is_own || !self.state.recovering.has_found_log)
        {
            self.state.recovering.hear_log(now, is_own);
        }
        if let Some(peer) = self.peer(from).filter(|_| state.is_recovering) {
            peer.instances.note_missing_log();
        }
    }

    /// Returns whether this cluster has a log, as far as this node has heard.
    pub(super) fn has_heard_log(&self) -> bool {
        self.state.recovering.log_heard_at > Instant(0) && !self.has_fault(Planted::FoundBesideLog)
    }

    /// Forgets the cluster with a log if no node of it was heard for a long time. Blank nodes may
    /// then begin a new one. Returns whether all nodes must be asked again before that.
    pub(super) fn forget_silent_cluster(&mut self, now: Instant) -> bool {
        let (silence, timeout) = (now - self.state.recovering.log_heard_at, self.config.election_timeout);
        if !self.has_heard_log() || silence <= timeout.times(LOG_TIMEOUTS) {
            return self.has_heard_log() && silence > timeout.times(LOG_TIMEOUTS / 2);
        }
        self.state.recovering.forget_log();
        if !self.state.hard.is_voter && self.last() == LogIndex::ZERO {
            self.state.envelope.bootstrap_id = 0;
            if self.state.recovering.has_found_log {
                self.state.recovering.forget_cluster();
            }
        }
        true
    }

    /// Returns whether a blank node leaves its cluster for another one with a log. It stays while
    /// it hears a log of its own, because it could otherwise change between both for ever. But a
    /// cluster that an operator has continued after a loss goes first: its bootstrap id is even.
    const fn leaves_cluster(&self, bootstrap_id: u32) -> bool {
        !self.state.recovering.has_found_log
            || bootstrap_id.is_multiple_of(2) && !self.state.envelope.bootstrap_id.is_multiple_of(2)
    }

    /// Returns whether the sender belongs to the same cluster: a new one with the same voters, or
    /// one whose members are all configured here. A node with an empty log adopts the bootstrap id
    /// of a node with entries, or with a lower id.
    pub(super) fn check_cluster(&mut self, now: Instant, from: NodeId, state: &Recover) -> bool {
        self.state.random.add_entropy(now.0 ^ u64::from(state.nonce) << 32);
        let (bootstrap_id, own) = (state.bootstrap_id, self.state.envelope.bootstrap_id);
        let (is_blank, has_log) = (self.last() == LogIndex::ZERO, state.last.index > LogIndex::ZERO);
        let differs = bootstrap_id != own && bootstrap_id != 0;
        let is_same = if CAN_CHANGE && has_log {
            self.knows_all(&state.members)
        } else {
            CAN_CHANGE && !is_blank || state.members.voters == self.config.voters
        };
        if !is_same || differs && has_log && !(is_blank && self.leaves_cluster(bootstrap_id)) {
            count(&mut self.refusals.voters);
            return false;
        }
        // A blank node does not pass on the id of a cluster with a log.
        let names_cluster = has_log || !state.is_recovering && (own == 0 || from < self.config.id);
        if differs && is_blank && names_cluster {
            if own != 0 {
                self.state.recovering.forget_cluster();
            }
            self.state.envelope.bootstrap_id = bootstrap_id;
            self.note_log(now, from, state);
        }
        true
    }
}
