//! What all nodes must agree on while their firmware changes: capabilities, time and state.

mod capabilities;
#[cfg(feature = "time")]
pub(crate) mod cluster_clock;
#[cfg(feature = "digests")]
mod compare;
#[cfg(feature = "digests")]
pub(crate) mod digests;
pub(crate) mod reports;
#[cfg(feature = "time")]
mod time;
