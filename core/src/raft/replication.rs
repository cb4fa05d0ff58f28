//! How a leader copies its log to the followers and commits entries, until it hands over.

mod follower;
pub(crate) mod following;
pub(crate) mod in_flight;
mod leader;
pub(crate) mod leading;
mod no_op;
pub(crate) mod progress;
mod steady;
#[cfg(test)]
mod tests;
pub(crate) mod transfer;
mod transmit;
