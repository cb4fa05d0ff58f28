//! How a leader copies its log to the followers and commits entries, until it hands over.

mod follower;
pub(super) mod following;
pub(crate) mod in_flight;
mod leader;
pub(super) mod leading;
mod no_op;
pub(crate) mod progress;
mod shared_append;
pub(super) mod stored_commit;
#[cfg(test)]
mod tests;
pub(super) mod transfer;
mod transmit;
