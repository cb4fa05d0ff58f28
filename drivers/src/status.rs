//! A node's events, progress and faults.
//!
//! Start with [`Node::status`](crate::Node::status) and
//! [`Node::waits_for`](crate::Node::waits_for). [Diagnostics](crate::guide::diagnosis) explains the
//! fault codes.

pub use quoring_core::{Cause, EntryId, Event, LogIndex, PeerStatus, Refusals, StepDownReason, Term, Trouble};
pub use quoring_ring::Position;

pub use crate::asynchronous::client::{NodeWatch, WaitWatch};
pub use crate::engine::Watermarks;
pub use crate::engine::diagnosis::Diagnosis;
pub use crate::engine::health::WaitReport;
pub use crate::engine::health_frame::Health;
