//! Leadership transfer (Raft thesis, section 3.10).

use core::fmt;
use core::pin::Pin;
use core::task::{Context, Poll};

use quoring_core::{NodeId, TransferError};

use crate::asynchronous::Platform;
use crate::asynchronous::shared::Shared;
use crate::asynchronous::shared::waiter_list::ListWaiter;
use crate::engine::clients::Transfer;

/// A transfer of leadership to another node. Await it for the id of that node; this node is then no
/// longer the leader.
///
/// Dropping it does not cancel a transfer that has started.
#[must_use = "the transfer begins only when this is awaited"]
pub struct LeadershipTransfer<'a, P: Platform> {
    waiter: ListWaiter<'a, P>,
    transfer: Transfer,
}

impl<'a, P: Platform> LeadershipTransfer<'a, P> {
    pub(crate) const fn new(shared: &'a Shared<'a, P>, transfer: Transfer) -> Self {
        Self { waiter: ListWaiter::new(shared), transfer }
    }
}

impl<P: Platform> Future for LeadershipTransfer<'_, P> {
    type Output = Result<NodeId, TransferError>;

    fn poll(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Self::Output> {
        let Self { waiter, transfer } = self.get_mut();
        waiter.poll(cx, |state, now| transfer.poll(&mut state.raft, now))
    }
}

impl<P: Platform> fmt::Debug for LeadershipTransfer<'_, P> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("LeadershipTransfer").field(&self.transfer.target()).finish()
    }
}
