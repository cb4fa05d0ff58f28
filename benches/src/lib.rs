//! What several benchmarks share: a cluster of cores, and an executor.

pub mod cluster;
pub mod executor;
