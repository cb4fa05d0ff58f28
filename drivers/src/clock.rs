//! The clock of a node: the trait [`Clock`], and clocks to choose from.
//!
//! | module | feature | provides |
//! |---|---|---|
//! | `embassy` | `embassy-time` | `EmbassyClock`, for boards with a time driver of `embassy-time` |
//! | `system` | `std` | `SystemClock`, for hosts |
//!
//! With the feature `event-loop`, hosts also have `event_loop::LoopClock`.
//!
//! [`OnBoard`] adds a random number and the id of the chip to a clock.

mod check;
#[cfg(feature = "embassy-time")]
pub mod embassy;
mod on_board;
#[cfg(feature = "std")]
pub mod system;

pub use on_board::OnBoard;
pub use quoring_ports::Clock;
