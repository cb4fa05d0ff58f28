//! Nodes in real time, as processes and on threads. Most tests run the example `key_value`.

mod addresses;
mod attack;
mod client;
mod cluster;
mod commands;
mod crowd;
mod digests;
mod event_loop;
mod failover;
mod fairness;
mod keys;
mod link;
mod load;
mod members;
mod mock;
#[path = "../../examples/valve/node.rs"]
mod node;
mod outage;
mod replacement;
mod threads;
mod three_nodes;
#[path = "../../examples/valve/valve.rs"]
mod valve;
mod valve_timer;
mod waits;

use std::process::{Command, Stdio};
use std::time::Duration;

pub(crate) use client::Client;
pub(crate) use cluster::Cluster;
pub(crate) use link::Link;
pub(crate) use load::Load;

/// The longest time that a test waits for anything.
pub(crate) const TIMEOUT: Duration = Duration::from_secs(20);

/// Returns the command for the example, which `cargo test` has built.
pub(crate) fn command(arguments: &[String]) -> Command {
    let test = std::env::current_exe().unwrap();
    let example = test.ancestors().nth(2).unwrap().join("examples").join("key_value");
    let example = example.with_extension(std::env::consts::EXE_EXTENSION);
    assert!(example.exists(), "run: cargo build -p quoring --example key_value");
    let mut command = Command::new(example);
    command.args(arguments).stdin(Stdio::null());
    command
}
