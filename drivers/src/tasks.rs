//! The tasks of a node one by one, for several priorities or threads.
//!
//! [`Runner::split`](crate::Runner::split) returns them. Most programs need only
//! [`Runner::run`](crate::Runner::run).

pub use crate::asynchronous::task::{LogWriter, Receiver, Replicator, Tasks, Ticker};
