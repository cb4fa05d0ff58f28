//! What the C library, the simulator and the macros need beyond the public API. This module may
//! change in any version.

pub use quoring_core::Late;
pub use quoring_ring::Memory;

pub use crate::engine::controller;
pub use crate::engine::diagnosis::Symptoms;
pub use crate::engine::timing;
pub use crate::plain::memory::{Parts, Sizes};
#[cfg(feature = "std")]
pub use crate::readable::Readable;
pub use crate::sizes::{checked_entries, checked_ring, peers_of, usual_entries};
