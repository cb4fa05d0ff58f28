//! What all nodes must agree on during firmware updates: capabilities, time and state.
//!
//! A file `without_*.rs` contains stubs for a feature that is not compiled. They do nothing, so the
//! other rules call them unconditionally.

pub(super) mod capabilities;
#[cfg(feature = "digests")]
mod compare;
#[cfg(feature = "time")]
mod deadline_context;
#[cfg_attr(not(feature = "digests"), path = "updates/without_digests.rs")]
pub(super) mod digests;
#[cfg_attr(not(feature = "time"), path = "updates/without_time.rs")]
pub(super) mod time;
#[cfg(feature = "time")]
mod time_refresh;
#[cfg(feature = "versions")]
mod version_space;
#[cfg_attr(not(feature = "versions"), path = "updates/without_versions.rs")]
mod versions;
