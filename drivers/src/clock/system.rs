//! The monotonic clock of the host.

use std::hash::{BuildHasher, RandomState};
use std::time;

use async_io::Timer;
use quoring_core::Instant;

use super::Clock;

/// The monotonic clock of the host, in microseconds since it was created.
#[derive(Clone, Copy, Debug)]
pub struct SystemClock {
    origin: time::Instant,
}

impl SystemClock {
    /// Creates a clock that starts at 0 now.
    #[must_use]
    pub fn new() -> Self {
        Self { origin: time::Instant::now() }
    }
}

impl Default for SystemClock {
    fn default() -> Self {
        Self::new()
    }
}

impl Clock for SystemClock {
    fn now(&self) -> Instant {
        Instant(u64::try_from(self.origin.elapsed().as_micros()).unwrap_or(u64::MAX))
    }

    fn seed(&self) -> u64 {
        RandomState::new().hash_one(())
    }

    async fn sleep_until(&self, deadline: Instant) {
        while self.now() < deadline {
            match self.origin.checked_add(time::Duration::from_micros(deadline.0)) {
                Some(deadline) => Timer::at(deadline).await,
                None => Timer::never().await, // The host cannot represent a time this late.
            };
        }
    }
}
