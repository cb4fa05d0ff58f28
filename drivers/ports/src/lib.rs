//! The interfaces between a Quoring node and its platform.
//!
//! | trait | role | implemented by |
//! |---|---|---|
//! | [`LogStore`] | the storage of the replicated log | `quoring-flash-log` |
//! | [`Medium`] | the storage device under `quoring-flash-log` | adapters for flash and files |
//! | [`Transport`] | the network between nodes | `quoring` |
//! | [`Clock`] | the time of a node | `quoring` |
//!
//! A polled node, which has no executor, uses its store as a [`PolledStore`], and a [`Link`] in
//! place of a transport.
//!
//! Depend on this crate to write your own implementation. To run a node, depend on `quoring`, which
//! exports these traits too.
// docs.rs shows which feature an item needs.
#![cfg_attr(docsrs, feature(doc_cfg))]
#![no_std]
#![warn(missing_debug_implementations)]

mod clock;
mod link;
mod link_report;
mod log_store;
mod medium;
mod pause;
mod polled_store;
mod transport;

pub use clock::Clock;
pub use link::{Link, Received, Sending};
pub use link_report::LinkReport;
pub use log_store::{LogStore, ReadError, SnapshotError};
pub use medium::{Defect, Geometry, Medium, WithoutReadBack};
#[doc(hidden)]
pub use pause::let_others_run;
pub use polled_store::{PolledStore, SnapshotPiece, Write, WriteError};
pub use transport::Transport;
