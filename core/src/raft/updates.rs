//! What all nodes must agree on while their firmware changes: capabilities, time and state.

pub(super) mod capabilities;
#[cfg(feature = "digests")]
mod compare;
#[cfg(feature = "digests")]
pub(super) mod digests;
#[cfg(feature = "time")]
pub(super) mod time;
