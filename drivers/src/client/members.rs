//! Membership changes (Raft paper, section 6).

use core::fmt;
use core::pin::Pin;
use core::task::{Context, Poll};

use quoring_core::{Members, MembersError, Refused};

use crate::node::Platform;
use crate::shared::Shared;
use crate::shared::waiter_list::ListWaiter;

/// A change of the members of the cluster. Await it until the new members are in force.
///
/// Dropping it does not cancel a change that has begun.
#[must_use = "the change begins only when this is awaited"]
pub struct MembersChange<'a, P: Platform> {
    waiter: ListWaiter<'a, P>,
    target: Members,
    has_begun: bool,
}

impl<'a, P: Platform> MembersChange<'a, P> {
    pub(crate) const fn new(shared: &'a Shared<'a, P>, target: Members) -> Self {
        Self { waiter: ListWaiter::new(shared), target, has_begun: false }
    }
}

impl<P: Platform> Future for MembersChange<'_, P> {
    type Output = Result<(), MembersError>;

    fn poll(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Self::Output> {
        let Self { waiter, target, has_begun } = self.get_mut();
        waiter.poll(cx, |state, now| {
            let begun = if *has_begun { Ok(()) } else { state.raft.set_members(now, target) };
            match begun {
                Err(MembersError::Refused(Refused::Busy)) => None,
                Err(error) => Some(Err(error)),
                Ok(()) => {
                    *has_begun = true;
                    state.raft.poll_members(target)
                }
            }
        })
    }
}

impl<P: Platform> fmt::Debug for MembersChange<'_, P> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("MembersChange").field(&self.target).finish()
    }
}
