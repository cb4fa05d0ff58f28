//! The leader's write path for a client: append the command, then wait for its response.

use core::pin::Pin;
use core::task::{Context, Poll, ready};

use quoring_core::{Instant, Refused, Response};

use super::proposal::Waiter;
use crate::asynchronous::Platform;
use crate::asynchronous::shared::{Shared, State};
use crate::engine::clients::{Awaited, ProposeError};

/// The future of [`Node::propose`](super::Node::propose). That of an `async fn` would be twice as
/// large, and could not be moved once it was polled.
pub(super) struct Propose<'c, 'a, P: Platform> {
    shared: &'a Shared<'a, P>,
    /// The command, until it is in the log.
    unsent: Option<&'c [u8]>,
    /// The client's slot, from the first attempt to the result.
    waiter: Option<Waiter<'a, P>>,
}

impl<'c, 'a, P: Platform> Propose<'c, 'a, P> {
    pub(super) const fn new(shared: &'a Shared<'a, P>, command: &'c [u8]) -> Self {
        Self { shared, unsent: Some(command), waiter: None }
    }

    /// Appends the command to the log, and waits until the applier has its response.
    #[inline]
    fn advance(&mut self, cx: &Context<'_>) -> Poll<Result<Response, ProposeError>> {
        let is_new = self.unsent.is_some();
        if let Some(command) = self.unsent {
            ready!(self.poll_append(cx, command))?;
            self.unsent = None;
        }
        let Some(waiter) = &self.waiter else { return Poll::Pending };
        waiter.poll_outcome(cx, is_new).map_err(ProposeError::Lost)
    }

    /// Tries to append the command; pending while the log is full.
    fn poll_append(&mut self, cx: &Context<'_>, command: &[u8]) -> Poll<Result<(), Refused>> {
        let shared = self.shared;
        let now = shared.stamp_time();
        loop {
            if let Some(waiter) = &self.waiter {
                // Before the attempt: space that becomes free in between must wake this task.
                waiter.register(cx);
            }
            let own_slot = self.waiter.as_ref().map(|waiter| waiter.slot);
            let (slot, is_appended) = shared.step(|state| state.propose(now, own_slot, command))?;
            // Only if there is none yet, because dropping a `Waiter` frees its slot.
            self.waiter.get_or_insert_with(|| Waiter { shared, slot });
            if is_appended {
                return Poll::Ready(Ok(()));
            }
            if own_slot.is_some() {
                return Poll::Pending;
            }
        }
    }
}

impl<P: Platform> Future for Propose<'_, '_, P> {
    type Output = Result<Response, ProposeError>;

    #[inline]
    fn poll(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Self::Output> {
        let polled = self.advance(cx);
        if polled.is_ready() {
            self.unsent = None;
            self.waiter = None;
        }
        polled
    }
}

impl State<'_> {
    /// Appends the command of the client in `slot`, or in a free one. Returns the slot, and `false`
    /// if the client must wait for space.
    fn propose(&mut self, now: Instant, slot: Option<usize>, command: &[u8]) -> Result<(usize, bool), Refused> {
        let slot = slot.map_or_else(|| self.free_slot(), Ok)?;
        let appended = self.raft.propose(now, command);
        match appended {
            Ok(entry) => self.waiter_table.wait_for(slot, Awaited::Entry(entry)),
            Err(Refused::Busy) => self.waiter_table.wait_for_space(slot),
            Err(refused) => return Err(refused),
        }
        Ok((slot, appended.is_ok()))
    }

    pub(super) fn free_slot(&self) -> Result<usize, Refused> {
        // First: "not the leader" helps a client more than "too many are waiting".
        self.raft.check_leader()?;
        self.waiter_table.free_slot().ok_or(Refused::TooManyPending)
    }
}
