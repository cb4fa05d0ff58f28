//! Leadership transfer (Raft thesis, section 3.10).

use core::fmt;
use core::pin::Pin;
use core::task::{Context, Poll};

use quoring_core::{Instant, NodeId, Refused, Role, TransferError};

use crate::node::Platform;
use crate::shared::waiter_list::ListWaiter;
use crate::shared::{Shared, State};

/// A transfer of leadership to another node. Await it for the id of that node; this node is then no
/// longer the leader.
///
/// Dropping it does not cancel a transfer that has begun.
#[must_use = "the transfer begins only when this is awaited"]
pub struct LeadershipTransfer<'a, P: Platform> {
    waiter: ListWaiter<'a, P>,
    to: Option<NodeId>,
    has_begun: bool,
}

impl<'a, P: Platform> LeadershipTransfer<'a, P> {
    pub(crate) const fn new(shared: &'a Shared<'a, P>, to: Option<NodeId>) -> Self {
        Self { waiter: ListWaiter::new(shared), to, has_begun: false }
    }
}

impl<P: Platform> Future for LeadershipTransfer<'_, P> {
    type Output = Result<NodeId, TransferError>;

    fn poll(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Self::Output> {
        let Self { waiter, to, has_begun } = self.get_mut();
        waiter.poll(cx, |state, now| state.advance_transfer(now, to, has_begun))
    }
}

impl State<'_> {
    fn advance_transfer(
        &mut self,
        now: Instant,
        to: &mut Option<NodeId>,
        has_begun: &mut bool,
    ) -> Option<Result<NodeId, TransferError>> {
        let successor = match *to {
            Some(to) if *has_begun => to,
            _ => match self.raft.transfer(now, *to) {
                Ok(successor) => successor,
                Err(error) => return Some(Err(error)),
            },
        };
        (*to, *has_begun) = (Some(successor), true);
        match self.raft.status().role {
            Role::Leader => (self.raft.transfer_target() != Some(successor)).then_some(Err(TransferError::TimedOut)),
            // The successor did not take over, so this node begins another term.
            Role::Candidate => None,
            Role::Halted => Some(Err(TransferError::Refused(Refused::Halted))),
            Role::Follower | Role::PreCandidate => Some(Ok(successor)),
        }
    }
}

impl<P: Platform> fmt::Debug for LeadershipTransfer<'_, P> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("LeadershipTransfer").field(&self.to).finish()
    }
}
