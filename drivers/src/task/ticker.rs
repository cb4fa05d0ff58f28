//! The task that keeps the deadlines of the core.

use core::fmt;
use core::future::poll_fn;
use core::task::Poll;

use embassy_futures::select::select;

use crate::clock::Clock;
use crate::halt::Halt;
use crate::platform::Platform;
use crate::shared::Shared;

/// The task that keeps the deadlines of the node, such as election timeouts. It sleeps until the
/// next one.
pub struct Ticker<'a, P: Platform> {
    shared: &'a Shared<'a, P>,
}

impl<P: Platform> fmt::Debug for Ticker<'_, P> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Ticker")
    }
}

impl<'a, P: Platform> Ticker<'a, P> {
    pub(crate) const fn new(shared: &'a Shared<'a, P>) -> Self {
        Self { shared }
    }

    /// Runs until the node halts, and returns the reason. Cancel-safe.
    pub fn run(self) -> impl Future<Output = Halt> {
        self.run_in::<false>()
    }

    /// Runs as a task of its own, or in the loop of all tasks, which ends when the node halts.
    pub(crate) async fn run_in<const IN_LOOP: bool>(self) -> Halt {
        let shared = self.shared;
        let mut latest = shared.clock.now();
        loop {
            if let Some(halt) = shared.halted() {
                return halt;
            }
            shared.wakers.ticker.clear();
            let deadline = shared.with(|state| {
                state.ticker_deadline = state.raft.poll_timeout();
                state.ticker_deadline
            });
            // A step that brings the deadline forward from now on sets the doorbell.
            let doorbell = &shared.wakers.ticker;
            let earlier = poll_fn(|cx| match IN_LOOP {
                true if doorbell.is_set() => Poll::Ready(()),
                true => Poll::Pending,
                false => doorbell.wake.poll_next(cx, || (doorbell.is_set() || shared.is_halted()).then_some(())),
            });
            match deadline {
                Some(deadline) => _ = select(shared.clock.sleep_until(deadline), earlier).await,
                None => earlier.await,
            }
            let now = shared.checked_now(&mut latest);
            shared.step(|state| state.raft.handle_timeout(now));
        }
    }
}
