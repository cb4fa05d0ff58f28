//! The handle for the executor: it runs the tasks of a node, together or one by one.

use core::fmt;
use core::future::poll_fn;
use core::pin::pin;
use core::sync::atomic::{Ordering, fence};
use core::task::{Context, Poll};

use embassy_futures::select::select_array;

use crate::engine::Halt;
use crate::node::Platform;
use crate::shared::Wakers;
use crate::task::{COMMIT_ROUNDS, LogWriter, Receiver, Replicator, Ticker};

/// The handle for the executor: all tasks of a node. Nothing happens before they run.
///
/// Dropping it, or one of its futures, stops the node like a loss of power.
pub struct Runner<'a, P: Platform, const PEERS: usize> {
    tasks: Tasks<'a, P, PEERS>,
}

/// The tasks of a node one by one, for several executors or threads. All of them must run.
pub struct Tasks<'a, P: Platform, const PEERS: usize> {
    /// Makes accepted entries durable.
    pub log_writer: LogWriter<'a, P>,
    /// Send messages, one task for each peer.
    pub replicators: [Replicator<'a, P>; PEERS],
    /// Receives messages.
    pub receiver: Receiver<'a, P>,
    /// Keeps the timeouts.
    pub ticker: Ticker<'a, P>,
}

impl<'a, P: Platform, const PEERS: usize> Runner<'a, P, PEERS> {
    pub(crate) const fn new(tasks: Tasks<'a, P, PEERS>) -> Self {
        Self { tasks }
    }

    /// Runs all tasks in one future, until the node halts. Returns the reason.
    ///
    /// This works also with a store that blocks while it writes, such as a log in a file. The node
    /// then receives nothing during a write, so the election timeout must be longer than the
    /// longest write.
    pub async fn run(self) -> Halt {
        let Tasks { log_writer, replicators, receiver, ticker } = self.split();
        let shared = receiver.shared();
        shared.has_one_loop.store(true, Ordering::Relaxed);
        // Either a step sees this flag, or the tasks see what it has changed.
        fence(Ordering::SeqCst);
        let mut replicators = pin!(select_array(replicators.map(Replicator::run_in::<true>)));
        let (mut receiver, mut ticker) = (pin!(receiver.run_in::<true>()), pin!(ticker.run_in::<true>()));
        let mut log_writer = pin!(log_writer.run_in::<true>());
        let Wakers { log_writer: wake, replicators: doorbells, .. } = &shared.wakers;
        let doorbells = doorbells.get(..shared.peers.len() as usize).unwrap_or_default();
        let mut send = |cx: &mut Context<'_>| {
            let is_due = doorbells.iter().any(|doorbell| doorbell.is_set() || !doorbell.idle.get());
            if is_due { replicators.as_mut().poll(cx).map(|(halt, _)| halt) } else { Poll::Pending }
        };
        let (mut pauses, mut accepted) = (0, shared.ring.accepted());
        poll_fn(|cx| {
            if pauses > 0 && shared.ring.accepted() == accepted {
                pauses -= 1;
                cx.waker().wake_by_ref();
                return Poll::Pending;
            }
            shared.awaits_entry.store(false, Ordering::Relaxed);
            // What the steps of this round make due is found below, without a wake-up.
            wake.mute();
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
            if !shared.writer_idle.get() || shared.has_work_for_store() {
                if let Poll::Ready(halt) = log_writer.as_mut().poll(cx) {
                    return Poll::Ready(halt);
                }
                // A follower acknowledges the entries that it has written.
                if shared.ring.leading() == 0
                    && let Poll::Ready(halt) = send(cx)
                {
                    return Poll::Ready(halt);
                }
            }
            (pauses, accepted) = (0, shared.ring.accepted());
            if shared.awaits_entry.load(Ordering::Relaxed) {
                // The replicator has woken this task already.
                pauses = COMMIT_ROUNDS - 1;
                return shared.halted().map_or(Poll::Pending, Poll::Ready);
            }
            let is_due = || {
                doorbells.iter().any(|doorbell| doorbell.is_set() && doorbell.idle.get())
                    || shared.writer_idle.get() && shared.has_work_for_store()
                    || shared.wakers.ticker.is_set()
            };
            // The application and its clients run before the next round.
            if wake.poll_next(cx, || is_due().then_some(())).is_ready() {
                cx.waker().wake_by_ref();
            }
            shared.halted().map_or(Poll::Pending, Poll::Ready)
        })
        .await
    }

    /// Returns the tasks one by one.
    ///
    /// Use this if the store blocks for long: run the log writer on its own thread, so that the
    /// node can send and receive during a write. Run all other tasks on one thread. A log in a file
    /// needs only `FileLog::with_sync_thread`.
    pub fn split(self) -> Tasks<'a, P, PEERS> {
        self.tasks
    }
}

impl<P: Platform, const PEERS: usize> fmt::Debug for Runner<'_, P, PEERS> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Runner").field(&self.tasks).finish()
    }
}

impl<P: Platform, const PEERS: usize> fmt::Debug for Tasks<'_, P, PEERS> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let peers = self.replicators.iter().filter_map(Replicator::peer);
        f.debug_struct("Tasks").field("peers", &peers.collect::<quoring_core::NodeSet>()).finish_non_exhaustive()
    }
}
