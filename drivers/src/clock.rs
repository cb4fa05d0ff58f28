//! The clock of a node: the trait [`Clock`], and clocks to choose from.
//!
//! | module | feature | provides |
//! |---|---|---|
//! | `embassy` | `embassy-time` | `EmbassyClock`, for boards with a time driver of `embassy-time` |
//! | `system` | `std` | `SystemClock`, for hosts |
//!
//! With the feature `event-loop`, hosts also have `event_loop::LoopClock`.
//!
//! [`OnBoard`] adds a random number and the id of the chip to a clock. [`check_runs_during`] checks
//! on a board that a clock does not stall.

mod check;
#[cfg(feature = "embassy-time")]
pub mod embassy;
mod on_board;
#[cfg(feature = "std")]
pub mod system;

pub use check::{LostTime, check_runs_during};
pub use on_board::OnBoard;
pub use quoring_ports::Clock;

#[cfg(test)]
mod tests {
    use embassy_futures::select::{Either, select};
    use futures_lite::future::block_on;

    use super::{Clock, OnBoard, embassy::EmbassyClock, system::SystemClock};
    use crate::{Duration, Instant};

    #[test]
    fn a_sleep_ends_at_its_deadline_and_a_longer_one_does_not_delay_it() {
        fn check(clock: impl Clock) {
            let deadline = clock.now() + Duration::from_millis(5);
            let first = block_on(select(clock.sleep_until(Instant(u64::MAX)), clock.sleep_until(deadline)));
            assert!(matches!(first, Either::Second(())) && clock.now() >= deadline);
            block_on(clock.sleep_until(Instant(0)));
        }
        check(EmbassyClock);
        check(SystemClock::new());
        check(OnBoard::new(SystemClock::new(), &[], 0));
    }
}
