//! A polled node, for programs without an executor, such as a main loop or an RTIC task. It has no
//! future, lock or waker, and works only while you call [`PlainNode::poll`]. The C library is such
//! a node.
//!
//! It runs the same engine as an async node, so a cluster may have both kinds. [Rust in a main
//! loop](crate::guide::main_loop) shows a complete program.
//!
//! In one round of a poll, a received message is processed to its result, and a command reaches the
//! link:
//!
//! ```text
//! receiver --> applier --> ticker --> requests --> replicators --> log writer
//! ```

// First, because rustdoc shows the methods of `PlainNode` in the order of the modules.
mod node;

mod applier;
mod clock;
mod diagnosis;
mod for_controller;
mod front_end;
mod log_writer;
pub(crate) mod memory;
mod receiver;
mod replicator;
mod requests;
mod routine;
mod state_machine;
mod status;
mod store;
#[cfg(feature = "time")]
mod time;
#[cfg(feature = "witness")]
mod witness;

/// Runs a repair such as [`format_log`](crate::repair::format_log) to completion, before the node
/// starts.
pub use embassy_futures::block_on;
pub use quoring_ports::{Link, PolledStore, Received, Sending, SnapshotPiece, Write, WriteError};

pub use self::clock::Uptime;
pub use self::memory::PlainResources;
pub use self::node::PlainNode;
pub use self::requests::Request;
#[cfg(feature = "typed")]
pub use self::state_machine::RestoreOutcome;
pub(crate) use self::state_machine::copy;
pub use self::state_machine::{PIECE, PlainEntry, SnapshotContext, StateMachine, StateRefused};
#[cfg(feature = "witness")]
pub use self::witness::PlainWitness;
pub use crate::engine::clients::RequestError;
pub use crate::engine::health::WaitReports;
