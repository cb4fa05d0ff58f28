//! What the C library and the simulator need beyond the interface for users. This module may change
//! in any version.

pub use quoring_ring::Memory;

pub use crate::plain::memory::{Parts, Sizes};
#[cfg(feature = "std")]
pub use crate::readable::Readable;

/// Lets the core of `node` run the code of a microcontroller, for the simulator.
#[cfg(feature = "general-rules")]
pub fn use_general_rules<P: crate::Platform>(node: crate::Node<'_, P>) {
    node.shared.with(|state| state.raft.use_general_rules());
}
