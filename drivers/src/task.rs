//! The tasks of a node. Each one waits for a value to change, does the I/O, and steps the core.
//!
//! | task | waits for | does |
//! |---|---|---|
//! | log writer | accepted entries | appends them to the store, then moves `flushed` |
//! | replicator, one for each peer | its doorbell | sends the peer entries or a snapshot |
//! | receiver | frames | passes them to the core, writes snapshots to the store |
//! | ticker | the next deadline | tells the core that time has passed |

mod log_writer;
mod receiver;
mod replicator;
mod runner;
mod ticker;

pub use log_writer::LogWriter;
pub use receiver::Receiver;
pub(crate) use replicator::COMMIT_ROUNDS;
pub use replicator::Replicator;
pub use runner::{Runner, Tasks};
pub use ticker::Ticker;
