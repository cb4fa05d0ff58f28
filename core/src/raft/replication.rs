//! Log replication (Raft paper, section 5.3): how a leader copies its log to the followers and
//! commits entries, until it hands over.
//!
//! ```text
//!   leader                                      follower
//!   leader.rs      begins its term              follower.rs      follows it
//!   send.rs        sends AppendEntries    -->   append.rs        checks and appends the entries
//!   responses.rs   records the progress   <--   acknowledge.rs   responds when they are durable
//!   commit.rs      commits them
//! ```

mod acknowledge;
mod append;
mod commit;
mod follower;
pub(super) mod following;
pub(crate) mod in_flight;
mod leader;
pub(super) mod leading;
mod no_op;
pub(crate) mod progress;
mod quorum;
mod responses;
mod send;
mod shared_append;
pub(super) mod stored_commit;
#[cfg(test)]
mod tests;
pub(super) mod transfer;
