//! The set of voters: membership changes, and use of a witness.

pub(super) mod change;
mod witness;
#[cfg_attr(not(feature = "witness"), path = "members/without_witness.rs")]
pub(super) mod witness_use;
