//! What the C library and the simulator need beyond the interface for users. This module may change
//! in any version.

pub use quoring_ring::Memory;

pub use crate::engine::diagnosis::Symptoms;
pub use crate::plain::memory::{Parts, Sizes};
#[cfg(feature = "std")]
pub use crate::readable::Readable;
