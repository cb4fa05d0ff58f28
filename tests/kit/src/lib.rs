//! Test clusters of complete Quoring nodes on one thread, in virtual time. A test runs in the same
//! way each time.
//!
//! ```
//! use quoring_kit::{Cluster, response, commands};
//!
//! let cluster = Cluster::new();
//! cluster.run(async {
//!     let leader = cluster.leader().await;
//!     assert_eq!(cluster.node(leader).propose(b"one").await, Ok(response(1)));
//!     cluster.idle().await;
//!     (0..3).for_each(|node| assert_eq!(cluster.applied(node), commands(&["one"])));
//! });
//! ```
//!
//! A test can stop and restart nodes ([`Cluster`]), cut links and lose frames ([`Links`]), make
//! stores slow or let them fail ([`Store`]), pause applications ([`Application`]), and count how
//! often a client is polled ([`Client`]).

mod application;
mod cluster;
mod links;
mod random;
mod store;

pub use application::{Application, commands, numbers, response};
pub use cluster::{Cluster, Mailboxes, SmallCluster, TestPlatform, node_id};
pub use links::{CLUSTER, Link, Links};
pub use quoring::testing::{Client, Executor, VirtualClock};
pub use random::Random;
pub use store::{Counts, Fault, Log, Store, log};

/// Returns the size of a long test: `full` if the variable `QUORING_LONG` is 1, otherwise `short`.
#[must_use]
pub fn short_or_full<T>(short: T, full: T) -> T {
    if std::env::var_os("QUORING_LONG").is_some_and(|value| value == "1") { full } else { short }
}
