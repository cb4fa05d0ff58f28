//! The tests with emulated boards. They are one program, so that they share images and overlap.
//!
//! Those that need more than Rust are ignored by default. `.ci/setup` installs their tools:
//!
//! ```text
//! cargo test --workspace --test boards -- --include-ignored
//! ```
//!
//! `QUORING_LONG=1` adds images and repetitions. The environment variable `ROUNDS` sets the number
//! of repetitions, and `SEED` the random faults.

#![cfg(unix)]

mod budget;
mod c_library;
mod can;
mod chips;
mod cold_start;
mod microbit;
mod output;
mod panics;
mod power_cut;
mod priorities;
mod recording;
mod riscv;
mod small;
mod updates;
mod witness;

/// Clusters with faults. Clients write and read all the time, and their results are checked.
///
/// `.ci/run` leaves `links`, `replaced` and `rot` to a long run. The simulator has such faults,
/// and `mixture` has those of the links.
mod clusters {
    mod crashes;
    mod links;
    mod mixture;
    mod replaced;
    mod rot;
}

use std::fs;
use std::path::PathBuf;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail, ensure};
use quoring_boards::setup::{is_long, number, source};
use quoring_boards::*;

/// Starts a cluster of three.
fn cluster(seed: u64) -> Result<Cluster> {
    Cluster::start(Firmware::MPS2, 3, seed)
}

/// Starts a cluster of five in a long run, which needs another image, and else one of three.
fn largest_cluster(seed: u64) -> Result<(Cluster, usize)> {
    let (firmware, voters) = if is_long() { (Firmware::MPS2.with("five"), 5) } else { (Firmware::MPS2, 3) };
    Ok((Cluster::start(firmware, voters, seed)?, voters.into()))
}

/// Returns the number of repetitions.
fn rounds(short: u64, long: u64) -> usize {
    number("ROUNDS", if is_long() { long } else { short }) as usize
}
