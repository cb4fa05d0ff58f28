//! The task that keeps the deadlines of the core.

use core::fmt;

use embassy_futures::select::select;
use quoring_ports::{Clock, Transport};

use super::schedule::{OwnWaker, Schedule, until};
use crate::engine::Halt;
use crate::engine::ticker::{ClockCheck, tick};
use crate::node::Platform;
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
        self.run_in::<OwnWaker>()
    }

    pub(super) async fn run_in<S: Schedule>(self) -> Halt {
        let mut shared = self.shared;
        let doorbell = &shared.wakers.ticker;
        let mut clock = ClockCheck::since(shared.clock.now());
        loop {
            if let Some(halt) = shared.halted() {
                return halt;
            }
            doorbell.flag.lower();
            let deadline = shared.with(|state| {
                state.ticker_deadline = state.raft.poll_timeout();
                state.ticker_deadline
            });
            // A step that brings the deadline forward from now on rings the doorbell.
            let earlier = until::<S>(&doorbell.task, move || doorbell.flag.is_raised() || shared.is_halted());
            match deadline {
                Some(deadline) => _ = select(shared.clock.sleep_until(deadline), earlier).await,
                None => earlier.await,
            }
            let now = clock.now(&mut shared);
            let unlisted = shared.transport.take_unlisted_node();
            tick(&mut shared, now, unlisted);
        }
    }
}
