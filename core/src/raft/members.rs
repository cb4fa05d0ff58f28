//! Whose votes count: changes of the members, and the use of a witness.

mod change;
pub(crate) mod member_change;
mod witness;
#[cfg(feature = "witness")]
pub(crate) mod witness_use;
