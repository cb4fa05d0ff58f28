//! The asynchronous front end: a future for each task of the engine, and the core under a lock.

pub(crate) mod app;
pub(crate) mod client;
mod platform;
pub(crate) mod resources;
mod shared;
pub(crate) mod start;
pub(crate) mod task;
#[cfg(feature = "witness")]
pub(crate) mod witness;

pub use platform::Platform;
