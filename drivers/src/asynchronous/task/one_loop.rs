//! All tasks in one future. They leave no wakers: the loop polls those that have work. A `select`
//! would poll all of them in each round, and take more rounds.
//!
//! ```text
//! .--> receiver --> replicators --> ticker --> log writer --> replicators of a follower --.
//! |                                                                                       |
//! '-- a wake-up, or a pause in which the application and its clients run <----------------'
//! ```

use core::future::poll_fn;
use core::pin::pin;
use core::sync::atomic::{Ordering, fence};
use core::task::{Context, Poll};

use embassy_futures::select::select_array;
use embassy_futures::yield_now;
use embassy_sync::blocking_mutex::raw::RawMutex;

use super::schedule::Schedule;
use super::{Replicator, Tasks};
use crate::asynchronous::Platform;
use crate::asynchronous::shared::wake::Sleeper;
use crate::asynchronous::shared::{Shared, Wakers};
use crate::engine::Halt;
use crate::engine::replicator::CommitHold;

struct OneLoop;

impl Schedule for OneLoop {
    #[inline(always)]
    fn poll<M: RawMutex>(task: &Sleeper<M>, _: &mut Context<'_>, mut has_work: impl FnMut() -> bool) -> Poll<()> {
        let is_idle = !has_work();
        task.is_idle.store(is_idle, Ordering::Relaxed);
        if is_idle { Poll::Pending } else { Poll::Ready(()) }
    }

    fn await_next_entry<P: Platform>(shared: &Shared<'_, P>) -> impl Future<Output = ()> {
        // The loop then pauses for all replicators.
        shared.awaits_entry.store(true, Ordering::Relaxed);
        yield_now()
    }
}

fn is_idle(task: &Sleeper<impl RawMutex>) -> bool {
    task.is_idle.load(Ordering::Relaxed)
}

/// Runs the tasks until the node halts, and returns the reason.
pub(super) async fn run<P: Platform, const PEERS: usize>(tasks: Tasks<'_, P, PEERS>) -> Halt {
    let Tasks { log_writer, replicators, receiver, ticker } = tasks;
    let shared = receiver.shared();
    shared.has_one_loop.store(true, Ordering::Relaxed);
    // Either a step sees this flag, or the tasks see what it has changed.
    fence(Ordering::SeqCst);
    let mut replicators = pin!(select_array(replicators.map(Replicator::run_in::<OneLoop>)));
    let mut receiver = pin!(receiver.run_in::<OneLoop>());
    let mut ticker = pin!(ticker.run_in::<OneLoop>());
    let mut log_writer = pin!(log_writer.run_in::<OneLoop>());
    let Wakers { log_writer: writer, replicators: doorbells, .. } = &shared.wakers;
    let doorbells = doorbells.get(..shared.peers.len() as usize).unwrap_or_default();
    let mut send = |cx: &mut Context<'_>| {
        let is_due = doorbells.iter().any(|doorbell| doorbell.flag.is_raised() || !is_idle(&doorbell.task));
        if is_due { replicators.as_mut().poll(cx).map(|(halt, _)| halt) } else { Poll::Pending }
    };
    let mut hold: Option<CommitHold> = None;
    poll_fn(|cx| {
        if hold.as_mut().is_some_and(|hold| hold.goes_on(&shared.common)) {
            cx.waker().wake_by_ref();
            return Poll::Pending;
        }
        shared.awaits_entry.store(false, Ordering::Relaxed);
        // What the steps of this round make due is found below, without a wake-up.
        writer.wake.mute();
        if let Poll::Ready(halt) = receiver.as_mut().poll(cx) {
            return Poll::Ready(halt);
        }
        // Before the log writer: a blocking store then writes while the peers write.
        if let Poll::Ready(halt) = send(cx) {
            return Poll::Ready(halt);
        }
        // In every round, because some clocks keep only one deadline for each waker.
        if let Poll::Ready(halt) = ticker.as_mut().poll(cx) {
            return Poll::Ready(halt);
        }
        if !is_idle(writer) || shared.common.has_work_for_store() {
            if let Poll::Ready(halt) = log_writer.as_mut().poll(cx) {
                return Poll::Ready(halt);
            }
            // A follower acknowledges the entries that it has written.
            if shared.common.ring.leading() == 0
                && let Poll::Ready(halt) = send(cx)
            {
                return Poll::Ready(halt);
            }
        }
        hold = shared.awaits_entry.load(Ordering::Relaxed).then(|| CommitHold::begin(&shared.common));
        if hold.is_some() {
            // The replicator has woken this task already.
            return shared.halted().map_or(Poll::Pending, Poll::Ready);
        }
        let is_due = || {
            doorbells.iter().any(|doorbell| doorbell.flag.is_raised() && is_idle(&doorbell.task))
                || is_idle(writer) && shared.common.has_work_for_store()
                || shared.wakers.ticker.flag.is_raised()
        };
        // The application and its clients run before the next round.
        if writer.wake.poll_next(cx, || is_due().then_some(())).is_ready() {
            cx.waker().wake_by_ref();
        }
        shared.halted().map_or(Poll::Pending, Poll::Ready)
    })
    .await
}
