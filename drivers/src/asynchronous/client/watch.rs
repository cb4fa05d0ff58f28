//! Waiting for changes of the node's status.

use core::fmt;
use core::future::poll_fn;

use quoring_core::Status;

use crate::asynchronous::Platform;
use crate::asynchronous::shared::waiter_list::ListWaiter;
use crate::asynchronous::shared::{Shared, State};

/// A handle to wait for changes of a node's status. Any number of tasks can have one. It uses none
/// of the node's memory.
pub struct NodeWatch<'a, P: Platform> {
    shared: &'a Shared<'a, P>,
    /// The node's count of changes when this watch returned its status.
    seen: Option<u32>,
}

impl<'a, P: Platform> NodeWatch<'a, P> {
    pub(crate) const fn new(shared: &'a Shared<'a, P>) -> Self {
        Self { shared, seen: None }
    }

    /// Waits until the role of the node, the leader or the members have changed since the last
    /// call, or recovery has started or ended. Returns the new status. The first call returns at
    /// once.
    ///
    /// No change is lost: if the status changed between two calls, the second one returns at once,
    /// even if the change was undone. When the node halts, its role is
    /// [`Halted`](crate::Role::Halted), and [`Node::halted`](crate::Node::halted) returns the
    /// reason.
    ///
    /// Cancel-safe. Once the future was polled, poll it again whenever it is woken, or drop it:
    /// each waiting task wakes the next one.
    pub async fn changed(&mut self) -> Status {
        let mut waiter = ListWaiter::<P, true>::new(self.shared);
        let mut look = |state: &mut State<'_>| {
            let before = self.seen.replace(state.status_changes);
            (before != self.seen).then(|| state.raft.status())
        };
        poll_fn(|cx| waiter.poll(cx, |state, _| look(state))).await
    }
}

impl<P: Platform> fmt::Debug for NodeWatch<'_, P> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("NodeWatch").field(&self.seen).finish()
    }
}
