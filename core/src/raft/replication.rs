//! How a leader copies its log to the followers and commits entries, until it hands over.

pub(super) mod follower;
pub(crate) mod in_flight;
pub(super) mod leader;
mod no_op;
pub(crate) mod progress;
mod shared_append;
pub(super) mod stored_commit;
#[cfg(test)]
mod tests;
pub(super) mod transfer;
mod transmit;
