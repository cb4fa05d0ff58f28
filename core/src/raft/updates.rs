//! What all nodes must agree on while their firmware changes: capabilities, time and state.

mod capabilities;
#[cfg(feature = "time")]
pub(super) mod cluster_clock;
#[cfg(feature = "digests")]
mod compare;
#[cfg(feature = "digests")]
pub(super) mod digests;
pub(super) mod reports;
#[cfg(feature = "time")]
mod time;
