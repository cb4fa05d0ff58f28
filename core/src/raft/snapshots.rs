//! How snapshots take the place of entries, in the node's own log and for a follower that lags.

mod catch_up;
mod install;
pub(super) mod stored;
#[cfg(test)]
mod tests;
