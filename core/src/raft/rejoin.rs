//! How a board without a log becomes a voter, in a new cluster or in the place of another board.

mod ask_all;
mod duplicate_id;
mod factory;
pub(crate) mod instances;
mod recover;
pub(crate) mod recovering;
mod same_cluster;
pub(crate) mod seat;
pub(crate) mod support;
#[cfg(test)]
mod tests;
