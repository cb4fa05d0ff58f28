//! The async front end: a future for each task of the engine, and the core under a lock.

// First, because rustdoc shows the methods of `Node` in the order of the modules.
pub(crate) mod client;

pub(crate) mod app;
mod platform;
pub(crate) mod resources;
mod shared;
pub(crate) mod start;
pub(crate) mod task;
#[cfg(feature = "witness")]
pub(crate) mod witness;

pub use platform::Platform;
