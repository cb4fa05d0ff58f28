//! Measures the failover time of three polled nodes with the output lease, in virtual time.
//!
//! A [`Setup`] names the link, the log's chip and the timeouts. `cluster.rs` starts such boards
//! with the test kit, `measure.rs` injects faults, and `table.rs` builds the rows of
//! `benches/reports/failover.md`.

mod board;
mod chip;
mod cluster;
mod ethernet;
mod link;
mod measure;
mod output;
mod setup;
pub mod table;

pub use chip::Chip;
pub use link::Link;
pub use measure::{Calm, Incident, Times, calm, failover_times};
pub use setup::Setup;

const BOARDS: usize = 3;

/// The bytes of the longest message.
const FRAME: usize = 256;
