//! Whose votes count: changes of the members, and the use of a witness.

mod change;
pub(super) mod member_change;
mod witness;
#[cfg(feature = "witness")]
pub(super) mod witness_use;
