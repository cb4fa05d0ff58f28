//! Leadership transfer (Raft thesis, section 3.10). The leader accepts no more commands, waits
//! until the successor has its whole log, and tells it to start an election at once.
//!
//! That request may be lost, delayed or repeated: an unneeded election costs a term, but is safe.
//! The successor can win while voters still grant a lease, so the old leader gives up its lease for
//! the rest of its term. If the transfer times out, it becomes its own successor, so that an output
//! is driven again.

use super::progress::Progress;
use crate::base::types::{Instant, NodeId};
use crate::planted::Planted;
use crate::raft::Raft;
use crate::raft::pending::Pending;
use crate::report::error::TransferError;
use crate::report::event::Role;
use crate::wire::TimeoutNow;

/// The rules that apply while a transfer is in progress. Only [`Raft::transfer`] names them, so a
/// program that never hands over does not contain them.
pub(crate) struct TransferRules {
    pub(super) tick: fn(&mut Raft<'_>),
    pub(super) ask_successor: fn(&mut Raft<'_>),
}

impl Raft<'_> {
    /// Transfers the leadership to `to`, or to the peer with the most complete log. Returns the
    /// successor. Until the transfer ends, commands are refused as [`Busy`](crate::Refused::Busy).
    ///
    /// # Errors
    /// See [`TransferError`].
    pub fn transfer(&mut self, now: Instant, to: Option<NodeId>) -> Result<NodeId, TransferError> {
        self.now = now;
        self.check_leader().map_err(TransferError::Refused)?;
        if !self.state.leading.can_transfer(now) {
            return Err(TransferError::TimedOut);
        }
        let timeout = self.config.election_timeout;
        let voters = self.config.without_witness(self.members().voters);
        let is_available = |peer: &&Progress| {
            now - peer.responded_at <= timeout && voters.contains(peer.node) && to.is_none_or(|to| peer.node == to)
        };
        let best =
            self.peers.iter().filter(is_available).max_by_key(|peer| (peer.matched, core::cmp::Reverse(peer.node)));
        let target = best.ok_or(TransferError::NoSuccessor)?.node;
        if !self.has_fault(Planted::KeepLease) {
            self.end_lease();
        }
        self.state.leading.begin_transfer(target, self.handover_time(target).max(now) + timeout);
        self.transfer_rules =
            Some(&TransferRules { tick: |raft| raft.tick_transfer(), ask_successor: |raft| raft.ask_successor() });
        self.ask_successor();
        // A transfer to another node has ended.
        self.notify_clients();
        Ok(target)
    }

    /// Returns the successor of the transfer in progress.
    pub fn transfer_target(&self) -> Option<NodeId> {
        self.state.leading.successor().filter(|_| self.state.role == Role::Leader)
    }

    /// Repeats the request to the successor until the transfer times out.
    pub(super) fn tick_transfer(&mut self) {
        if !self.state.leading.is_transfer_overdue(self.now) {
            return self.ask_successor();
        }
        self.abort_transfer(self.now + self.config.election_timeout);
        if self.lease().is_some() && self.can_campaign() {
            // A new term, in which the late request is ignored.
            self.become_follower(None);
            self.state.is_successor = true;
            self.start_election();
        }
        self.notify_clients();
    }

    /// Gives up the transfer, and accepts commands again. The next one may start at `retry_at`.
    pub(crate) const fn abort_transfer(&mut self, retry_at: Instant) {
        self.state.leading.successor = None;
        self.state.leading.no_transfer_before = retry_at;
    }

    /// Tells the successor, if there is one, to start an election once it has the whole log.
    pub(super) fn ask_successor(&mut self) {
        let last = self.last();
        if let Some(successor) = self.state.leading.successor()
            && self.peer(successor).is_some_and(|peer| peer.matched == last)
            && self.now >= self.handover_time(successor)
        {
            self.schedule(successor, Pending::TIMEOUT_NOW);
        }
    }

    pub(super) fn timeout_now(&self) -> Option<TimeoutNow> {
        self.state.leading.successor().map(|_| TimeoutNow { last: self.last() })
    }

    /// Handles the leader's request to take over.
    pub(crate) fn handle_timeout_now(&mut self, from: NodeId, request: &TimeoutNow) {
        if !self.follows(from) || self.last() < request.last || !self.state.hard.is_durable() {
            return self.count_stale();
        }
        if self.can_campaign() {
            self.state.is_successor = true;
            self.start_election();
        }
    }
}
