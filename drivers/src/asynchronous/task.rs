//! The tasks as futures. Each is a short loop: it waits for a value to change, asks the engine what
//! to do, and awaits the device. The loop of the applier is in `app.rs`.
//!
//! | task | waits for | does |
//! |---|---|---|
//! | log writer | accepted entries | appends them to the store, then moves `flushed` |
//! | replicator of a peer | a flag that the core raises | sends the peer entries or a snapshot |
//! | receiver | messages | passes them to the core, writes snapshots to the store |
//! | ticker | the next deadline | tells the core that time has passed |

mod log_writer;
mod one_loop;
mod receiver;
mod replicator;
mod runner;
mod schedule;
mod ticker;

pub use log_writer::LogWriter;
pub use receiver::Receiver;
pub use replicator::Replicator;
pub use runner::{Runner, Tasks};
pub use ticker::Ticker;
