//! A test cluster of Raft cores in one process. The test decides when each message arrives, when
//! each disk write completes and when each deadline fires. An oracle checks the safety properties
//! after every step.
//!
//! ```text
//!   scenarios, tests --> script --+                       +--> node: core, ring buffer, disk
//!   delays and leases -> timed ---+--> cluster (one step) +--> network: messages in flight
//!   random actions ----> trace ---+         |             +--> replicator: builds messages
//!                          |                v
//!                        model            oracle: safety checks
//!                (Raft as in the paper)
//! ```
//!
//! [`explore`] tries all schedules of a small cluster.

// A normal build of the workspace must not inject bugs into the core.
#![cfg(feature = "planted-faults")]
#![allow(missing_docs, reason = "only tests use this crate, and a comment should say more than a name")]

pub mod cluster;
pub mod disk;
pub mod explore;
pub mod log;
mod model;
pub mod network;
pub mod node;
pub mod oracle;
pub mod random;
pub mod replicator;
pub mod script;
pub mod search;
mod short;
pub mod timed;
pub mod trace;

pub use cluster::{Cluster, Settings, THREE};
pub use network::InFlight;
pub use random::Random;
pub use short::*;
