//! A clock for programs without an executor.

use embassy_futures::yield_now;
use quoring_core::Instant;
use quoring_ports::Clock;

/// A clock that is one function, which returns the time as [`Clock::now`] describes it. Wrap it in
/// [`OnBoard`](crate::clock::OnBoard).
///
/// It has no timer, because a polled node never sleeps. An async node would spin with it.
#[derive(Clone, Copy, Debug)]
pub struct Uptime(pub fn() -> Instant);

impl Clock for Uptime {
    fn now(&self) -> Instant {
        (self.0)()
    }

    async fn sleep_until(&self, deadline: Instant) {
        while self.now() < deadline {
            yield_now().await;
        }
    }
}
