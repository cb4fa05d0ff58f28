//! Three plain nodes with the output lease in virtual time, and how long none drives the output.
//!
//! A [`Setup`] names the link, the chip of the log and the timeouts. `cluster.rs` starts such
//! boards in the kit of the tests, `measure.rs` disturbs them, and `table.rs` has the rows of
//! `benches/RESULTS.md`. `marginal.rs` has those for boards that are only half broken.

mod board;
mod chip;
mod cluster;
mod ethernet;
mod link;
pub mod marginal;
mod measure;
mod output;
mod setup;
pub mod table;

pub use chip::Chip;
pub use link::Link;
pub use measure::{Calm, Incident, Times, calm, takeovers};
pub use setup::Setup;

const BOARDS: usize = 3;

/// The bytes of the longest message.
const FRAME: usize = 256;
