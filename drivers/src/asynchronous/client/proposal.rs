//! An accepted command, and the slot in which its client waits for the response.

use core::fmt;
use core::pin::Pin;
use core::task::{Context, Poll};

use quoring_core::{EntryId, LogIndex, Lost, Response, Term};
use quoring_ring::{Expected, WakerCell};

use crate::asynchronous::Platform;
use crate::asynchronous::shared::Shared;

/// A command that the leader has accepted into its log. Await it for the application's response.
///
/// Cancel-safe: dropping it frees its slot; the command may still be committed.
#[must_use = "the outcome is known only when this is awaited"]
pub struct Proposal<'a, P: Platform> {
    pub(super) waiter: Waiter<'a, P>,
    pub(super) entry: EntryId,
}

impl<P: Platform> Proposal<'_, P> {
    /// The index of the entry in the log.
    pub const fn index(&self) -> LogIndex {
        self.entry.index
    }

    /// The term of the entry.
    pub const fn term(&self) -> Term {
        self.entry.term
    }
}

impl<P: Platform> fmt::Debug for Proposal<'_, P> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Proposal").field(&self.entry).finish()
    }
}

impl<P: Platform> Future for Proposal<'_, P> {
    type Output = Result<Response, Lost>;

    fn poll(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Self::Output> {
        self.waiter.poll_outcome(cx, true)
    }
}

/// A client's slot in the waiter table. Dropping it frees the slot.
pub(crate) struct Waiter<'a, P: Platform> {
    pub(crate) shared: &'a Shared<'a, P>,
    pub(crate) slot: usize,
}

impl<P: Platform> Waiter<'_, P> {
    pub(crate) fn register(&self, cx: &Context<'_>) {
        if let Some(waker) = self.shared.wakers.waiters.get(self.slot).expected() {
            waker.register(cx.waker());
        }
    }

    /// Returns the outcome, if there is one. Set `registers` if there is probably none yet; the
    /// waker is then registered before the first check.
    pub(super) fn poll_outcome(&self, cx: &Context<'_>, mut registers: bool) -> Poll<Result<Response, Lost>> {
        loop {
            if registers {
                self.register(cx);
            }
            match self.shared.with(|state| state.waiter_table.outcome(self.slot)) {
                Some(outcome) => return Poll::Ready(outcome),
                None if registers => return Poll::Pending,
                None => registers = true,
            }
        }
    }
}

impl<P: Platform> Drop for Waiter<'_, P> {
    fn drop(&mut self) {
        let has_stream = self.shared.with(|state| {
            state.waiter_table.release(self.slot);
            state.has_stream()
        });
        // The stream may have waited for a free slot.
        if has_stream {
            self.shared.wakers.stream.notify();
        }
    }
}
