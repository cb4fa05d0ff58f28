//! The contents of a stored log, and how a node reads it after a restart.

pub(crate) mod bootstrap;
pub(crate) mod capacity;
#[cfg(not(feature = "membership"))]
mod fixed_members;
pub(crate) mod generations;
pub(crate) mod hard_state;
pub(crate) mod log_state;
pub(crate) mod log_tag;
#[cfg(feature = "membership")]
mod membership;
pub(crate) mod replay;
pub(crate) mod snapshot;
pub(crate) mod term_cache;

#[cfg(not(feature = "membership"))]
pub use self::fixed_members::FixedMembers as Membership;
#[cfg(feature = "membership")]
pub use self::membership::Membership;
