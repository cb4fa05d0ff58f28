//! What several benchmarks share: a cluster of cores, an executor, and the page of results.

pub mod cluster;
pub mod executor;
pub mod results;
