//! What is built once for an asynchronous node: its platform, its memory and its start, and the
//! checks and repairs before a start.

#[cfg(feature = "versions")]
pub(crate) mod firmware;
mod platform;
pub(crate) mod repair;
pub(crate) mod resources;
pub(crate) mod start;

pub use platform::Platform;
