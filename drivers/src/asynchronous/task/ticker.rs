//! The task that handles the core's deadlines.

use core::fmt;
use core::future::poll_fn;
use core::task::Poll;

use embassy_futures::select::select3;
use quoring_ports::{Clock, Transport};

use super::schedule::{OwnWaker, Schedule, until};
use crate::asynchronous::Platform;
use crate::asynchronous::shared::{NEVER, Shared};
use crate::engine::Halt;
use crate::engine::ticker::tick;

/// The task that handles the node's deadlines, such as election timeouts. It sleeps until the next
/// one.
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
        self.run_in::<OwnWaker>()
    }

    pub(super) async fn run_in<S: Schedule>(self) -> Halt {
        let mut shared = self.shared;
        let doorbell = &shared.wakers.ticker;
        loop {
            if let Some(halt) = shared.halted() {
                return halt;
            }
            doorbell.flag.lower();
            let deadline = shared.with(|state| {
                let deadline = state.raft.poll_timeout();
                state.ticker_deadline = deadline.unwrap_or(NEVER);
                deadline
            });
            // A step that brings the deadline forward from now on rings the doorbell.
            let earlier = until::<S>(&doorbell.task, move || doorbell.flag.is_raised() || shared.is_halted());
            match deadline {
                Some(deadline) => _ = select3(shared.clock.sleep_until(deadline), watch_clock(shared), earlier).await,
                None => earlier.await,
            }
            let now = shared.now();
            let unlisted = shared.transport.take_unlisted_node();
            tick(&mut shared, now, unlisted);
        }
    }
}

/// Checks the clock whenever the task is woken, and never ends. After a counter has wrapped around,
/// the timer of a sleep still wakes the task, but the deadline does not come.
fn watch_clock<P: Platform>(shared: &Shared<'_, P>) -> impl Future<Output = ()> {
    poll_fn(move |_| {
        shared.now();
        Poll::Pending
    })
}
