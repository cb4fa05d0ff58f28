//! Three boards with the output lease in virtual time, and how long none of them drives the output.
//!
//! A [`Setup`] names the link, the chip of the log and the timeouts. `rack.rs` builds the boards
//! from it, `measure.rs` disturbs them, and `table.rs` has the rows of `benches/RESULTS.md`.

mod board;
mod chip;
mod ethernet;
mod link;
mod measure;
mod models;
mod output;
mod processor;
mod rack;
mod setup;
pub mod table;

pub use chip::Chip;
pub use link::Link;
pub use measure::{Calm, Incident, Times, calm, takeovers};
pub use setup::Setup;

const BOARDS: usize = 3;

/// The bytes of the longest message.
const FRAME: usize = 256;
