//! Whose votes count: changes of the members, and the use of a witness.

pub(super) mod change;
mod witness;
#[cfg_attr(not(feature = "witness"), path = "members/without_witness.rs")]
pub(super) mod witness_use;
