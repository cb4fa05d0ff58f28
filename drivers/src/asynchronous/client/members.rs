//! Membership changes (Raft paper, section 6).

use core::fmt;
use core::pin::Pin;
use core::task::{Context, Poll};

use quoring_core::{Members, MembersError};

use crate::asynchronous::Platform;
use crate::asynchronous::shared::Shared;
use crate::asynchronous::shared::waiter_list::ListWaiter;
use crate::engine::clients::ChangeOfMembers;

/// A membership change. Await it until the new membership is in effect.
///
/// Dropping it does not cancel a change that has started.
#[must_use = "the change begins only when this is awaited"]
pub struct MembersChange<'a, P: Platform> {
    waiter: ListWaiter<'a, P>,
    change: ChangeOfMembers,
}

impl<'a, P: Platform> MembersChange<'a, P> {
    pub(crate) const fn new(shared: &'a Shared<'a, P>, target: Members) -> Self {
        Self { waiter: ListWaiter::new(shared), change: ChangeOfMembers::new(target) }
    }
}

impl<P: Platform> Future for MembersChange<'_, P> {
    type Output = Result<(), MembersError>;

    fn poll(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Self::Output> {
        let Self { waiter, change } = self.get_mut();
        waiter.poll(cx, |state, now| change.poll(&mut state.raft, now))
    }
}

impl<P: Platform> fmt::Debug for MembersChange<'_, P> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("MembersChange").field(self.change.target()).finish()
    }
}
