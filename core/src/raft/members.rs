//! Whose votes count: changes of the members, and the use of a witness.

pub(super) mod change;
pub(super) mod witness;
