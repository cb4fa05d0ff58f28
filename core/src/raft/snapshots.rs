//! How snapshots replace entries, in the node's own log and for a follower that lags.

mod catch_up;
pub(super) mod install;
#[cfg(test)]
mod tests;
#[cfg(feature = "typed")]
mod typed;
