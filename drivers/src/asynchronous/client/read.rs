//! Linearizable reads on any node (Raft thesis, section 6.4).

use core::fmt;
use core::pin::Pin;
use core::task::{Context, Poll};

use quoring_core::{LogIndex, Refused};

use crate::asynchronous::Platform;
use crate::asynchronous::shared::Shared;
use crate::asynchronous::shared::waiter_list::ListWaiter;
use crate::engine::clients::Read;

/// A linearizable read that has not been confirmed yet. It is ready when everything that was
/// committed before the first poll is applied on this node. Then read the state of the application
/// before you await anything else.
///
/// Any number of reads can wait. They share the leader's confirmation rounds and use none of the
/// node's memory.
///
/// Cancel-safe. Once it was polled, poll it again whenever it is woken, or drop it: each waiting
/// read wakes the next one.
#[must_use = "the read is linearizable only after this was awaited"]
pub struct ReadBarrier<'a, P: Platform> {
    waiter: ListWaiter<'a, P>,
    read: Read,
}

impl<'a, P: Platform> ReadBarrier<'a, P> {
    pub(crate) const fn new(shared: &'a Shared<'a, P>) -> Self {
        Self { waiter: ListWaiter::new(shared), read: Read::Begin }
    }

    /// Waits until the node has recovered, and the application has restored the newest snapshot.
    pub(crate) const fn recovered(shared: &'a Shared<'a, P>) -> Self {
        Self { waiter: ListWaiter::new(shared), read: Read::RECOVERED }
    }
}

impl<P: Platform> Future for ReadBarrier<'_, P> {
    type Output = Result<LogIndex, Refused>;

    fn poll(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Self::Output> {
        let Self { waiter, read } = self.get_mut();
        waiter.poll(cx, |state, now| {
            let result = read.poll(&mut state.raft, now);
            if result.is_none() {
                state.read_target.watch(read, &state.raft);
            }
            result
        })
    }
}

impl<P: Platform> fmt::Debug for ReadBarrier<'_, P> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("ReadBarrier").field(&self.read).finish()
    }
}
