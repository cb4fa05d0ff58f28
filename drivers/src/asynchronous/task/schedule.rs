//! How the tasks wait. They declare what they watch, and a [`Schedule`] gets them polled again.

use core::future::poll_fn;
use core::task::{Context, Poll};

use embassy_futures::yield_now;
use embassy_sync::blocking_mutex::raw::RawMutex;

use crate::asynchronous::Platform;
use crate::asynchronous::shared::Shared;
use crate::asynchronous::shared::wake::Sleeper;
use crate::engine::replicator::CommitHold;

pub(super) trait Schedule {
    /// Returns `Ready` if the task has work. Otherwise it is polled again when it may have some.
    fn poll<M: RawMutex>(task: &Sleeper<M>, cx: &mut Context<'_>, has_work: impl FnMut() -> bool) -> Poll<()>;

    /// Lets the other tasks run until one of them has appended an entry, but only for a moment.
    fn await_next_entry<P: Platform>(shared: &Shared<'_, P>) -> impl Future<Output = ()>;
}

/// Waits until the task has work.
pub(super) fn until<S: Schedule>(
    task: &Sleeper<impl RawMutex>,
    mut has_work: impl FnMut() -> bool,
) -> impl Future<Output = ()> {
    poll_fn(move |cx| S::poll(task, cx, &mut has_work))
}

/// Each task is a future of its own, on any thread. It leaves its waker before it sleeps.
pub(super) struct OwnWaker;

impl Schedule for OwnWaker {
    #[inline]
    fn poll<M: RawMutex>(task: &Sleeper<M>, cx: &mut Context<'_>, mut has_work: impl FnMut() -> bool) -> Poll<()> {
        task.wake.poll_until(cx, || has_work().then_some(()))
    }

    async fn await_next_entry<P: Platform>(shared: &Shared<'_, P>) {
        let mut hold = CommitHold::begin(&shared.common);
        yield_now().await;
        while hold.goes_on(&shared.common) {
            yield_now().await;
        }
    }
}
