//! The clock of a loop, and the tasks that sleep on it.

use std::collections::BTreeMap;
use std::future::poll_fn;
use std::sync::{Arc, Mutex};
use std::task::{Poll, Waker};
use std::time::Duration;

use quoring_core::Instant;

use super::lock;
use super::queue::RunQueue;
use crate::clock::Clock;
use crate::clock::system::SystemClock;

/// The monotonic clock of the host, with sleeps that an [`EventLoop`](super::EventLoop) ends.
///
/// A sleep ends only when the loop has looked at its sockets after the deadline. So a node that was
/// blocked by its disk first receives the heartbeats that have arrived meanwhile, and does not
/// assume that its leader has failed. On Linux, a sleep ends up to a millisecond late.
#[derive(Clone, Debug)]
pub struct LoopClock {
    time: SystemClock,
    sleeps: Arc<Mutex<Sleeps>>,
    queue: Arc<RunQueue>,
}

#[derive(Debug, Default)]
struct Sleeps {
    /// The wakers by deadline and number.
    wakers: BTreeMap<(Instant, u64), Waker>,
    /// The number of the last sleep that started.
    number: u64,
    /// When the loop last looked at its sockets.
    reached: Instant,
}

/// The place of a sleep in the table, which is freed when this is dropped.
struct SleepEntry<'c> {
    clock: &'c LoopClock,
    key: (Instant, u64),
}

impl LoopClock {
    pub(super) fn new(queue: Arc<RunQueue>) -> Self {
        Self { time: SystemClock::new(), sleeps: Arc::default(), queue }
    }

    /// Returns the time until the next deadline; `None` if there is none.
    pub(super) fn time_to_sleep(&self) -> Option<Duration> {
        /// Systems refuse timeouts that are too long.
        const LONGEST: Duration = Duration::from_secs(60 * 60);
        let (deadline, _) = *lock(&self.sleeps).wakers.first_key_value()?.0;
        Some(Duration::from_micros(deadline.0.saturating_sub(self.now().0)).min(LONGEST))
    }

    /// Ends the sleeps whose deadlines have come. The loop has just looked at its sockets.
    pub(super) fn end_sleeps(&self) {
        let now = self.now();
        loop {
            let mut sleeps = lock(&self.sleeps);
            sleeps.reached = now;
            let Some(due) = sleeps.wakers.first_entry().filter(|first| first.key().0 <= now) else { return };
            let waker = due.remove();
            drop(sleeps); // The waker of another executor may run its task at once.
            waker.wake();
        }
    }
}

impl Clock for LoopClock {
    fn now(&self) -> Instant {
        self.time.now()
    }

    fn seed(&self) -> u64 {
        self.time.seed()
    }

    async fn sleep_until(&self, deadline: Instant) {
        let sleep = {
            let mut sleeps = lock(&self.sleeps);
            sleeps.number += 1;
            SleepEntry { clock: self, key: (deadline, sleeps.number) }
        };
        poll_fn(|cx| sleep.poll(cx.waker())).await;
    }
}

impl SleepEntry<'_> {
    fn poll(&self, waker: &Waker) -> Poll<()> {
        let mut sleeps = lock(&self.clock.sleeps);
        if self.key.0 <= sleeps.reached {
            return Poll::Ready(());
        }
        if let Some(known) = sleeps.wakers.get_mut(&self.key) {
            known.clone_from(waker);
        } else {
            sleeps.wakers.insert(self.key, waker.clone());
            // If this is another thread, the loop may sleep beyond the new deadline.
            self.clock.queue.notify(None);
        }
        Poll::Pending
    }
}

impl Drop for SleepEntry<'_> {
    fn drop(&mut self) {
        lock(&self.clock.sleeps).wakers.remove(&self.key);
    }
}
