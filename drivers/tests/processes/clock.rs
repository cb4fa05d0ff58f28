//! `check_clock`, which runs in real time, accepts the system clock and finds mistakes in others.

use futures_lite::future::block_on;
use quoring::clock::system::SystemClock;
use quoring::testing::check_clock;
use quoring::{Clock, Duration, Instant};
use quoring_kit::assert_found;

/// A clock that counts `.1` ticks in a microsecond, from `.2` on, and keeps the bits of mask `.3`.
struct Counter(SystemClock, u64, u64, u64);

impl Clock for Counter {
    fn now(&self) -> Instant {
        Instant((self.0.now().0 * self.1).wrapping_add(self.2) & self.3)
    }

    async fn sleep_until(&self, deadline: Instant) {
        let left = (deadline.0 & self.3).saturating_sub(self.now().0);
        self.0.sleep_until(self.0.now() + Duration(left.div_ceil(self.1))).await;
    }
}

#[test]
fn a_clock_is_tested_against_its_contract() {
    let check = |ticks, start: u64, mask| {
        let clock = SystemClock::new();
        block_on(check_clock(&Counter(clock, ticks, start.wrapping_sub(clock.now().0), mask)));
    };
    block_on(check_clock(&SystemClock::new()));
    assert_found(&["microseconds"], || check(1000, 0, u64::MAX));
    for start in [0, u32::MAX - 20_000] {
        assert_found(&["32 bits", "went back", "before the deadline"], || check(1, start.into(), u32::MAX.into()));
    }
}
