//! How a node becomes the leader: timeouts, votes, and the record that makes them durable.

pub(crate) mod hard;
mod persist;
pub(crate) mod random;
#[cfg(test)]
mod tests;
mod timeouts;
pub(crate) mod timers;
mod vote;
