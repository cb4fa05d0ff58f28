//! Leadership transfer (Raft thesis, section 3.10).

use quoring_core::{Instant, NodeId, Refused, Role, TransferError};

use crate::engine::Core;

#[derive(Clone, Copy, Debug)]
pub(crate) struct Transfer {
    /// It shall go to this peer, or to the best one.
    to: Option<NodeId>,
    /// Whether the output lease is given up, instead of running out.
    is_at_once: bool,
    /// The peer to which the core hands over.
    successor: Option<NodeId>,
}

impl Transfer {
    pub(crate) const fn planned(to: Option<NodeId>) -> Self {
        Self { to, is_at_once: false, successor: None }
    }

    pub(crate) const fn at_once(to: Option<NodeId>) -> Self {
        Self { to, is_at_once: true, successor: None }
    }

    /// Returns the successor when this node no longer leads, or the reason for a failure. Users
    /// switch this node off after a planned transfer, so it also waits for the successor's lease.
    pub(crate) fn poll(&mut self, raft: &mut Core<'_>, now: Instant) -> Option<Result<NodeId, TransferError>> {
        let successor = match self.successor {
            // The core may choose again.
            Some(successor) => Ok(self.to.or(raft.transfer_target()).unwrap_or(successor)),
            None if self.is_at_once => raft.transfer_at_once(now, self.to),
            None => raft.transfer(now, self.to),
        };
        let Ok(successor) = successor else { return Some(successor) };
        self.successor = Some(successor);
        match raft.status().role {
            Role::Leader => (raft.transfer_target() != Some(successor)).then_some(Err(TransferError::TimedOut)),
            // The successor did not take over, so this node starts another term.
            Role::Candidate => None,
            Role::Halted => Some(Err(TransferError::Refused(Refused::Halted))),
            _ if self.is_at_once || raft.config().lease_drift.is_none() => Some(Ok(successor)),
            _ if raft.awaits_successor() => None,
            // Another node leads, or none, if the successor has failed meanwhile.
            Role::Follower | Role::PreCandidate => Some(raft.leader().ok_or(TransferError::TimedOut)),
        }
    }

    pub(crate) const fn is_at_once(self) -> bool {
        self.is_at_once
    }

    pub(crate) const fn has_begun(self) -> bool {
        self.successor.is_some()
    }

    pub(crate) fn target(self) -> Option<NodeId> {
        self.successor.or(self.to)
    }
}
