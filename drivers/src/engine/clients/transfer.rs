//! Leadership transfer (Raft thesis, section 3.10).

use quoring_core::{Instant, NodeId, Refused, Role, TransferError};

use crate::engine::Core;

#[derive(Clone, Copy, Debug)]
pub(crate) enum Transfer {
    /// It shall go to this peer, or to the one whose log is most up to date.
    Wanted(Option<NodeId>),
    /// The core hands over to this peer.
    Begun(NodeId),
}

impl Transfer {
    /// Returns the successor when this node no longer leads, or the reason for a failure.
    pub(crate) fn poll(&mut self, raft: &mut Core<'_>, now: Instant) -> Option<Result<NodeId, TransferError>> {
        let successor = match *self {
            Self::Begun(successor) => successor,
            Self::Wanted(to) => match raft.transfer(now, to) {
                Ok(successor) => successor,
                Err(error) => return Some(Err(error)),
            },
        };
        *self = Self::Begun(successor);
        match raft.status().role {
            Role::Leader => (raft.transfer_target() != Some(successor)).then_some(Err(TransferError::TimedOut)),
            // The successor did not take over, so this node begins another term.
            Role::Candidate => None,
            Role::Halted => Some(Err(TransferError::Refused(Refused::Halted))),
            Role::Follower | Role::PreCandidate => Some(Ok(successor)),
        }
    }

    pub(crate) const fn target(self) -> Option<NodeId> {
        match self {
            Self::Wanted(to) => to,
            Self::Begun(successor) => Some(successor),
        }
    }
}
