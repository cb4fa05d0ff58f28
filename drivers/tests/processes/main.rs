//! Nodes in real time, as processes and on threads.

mod clock;
mod event_loop;
mod loop_state;
mod main_loop;
mod on_tokio;
mod pointers;
mod real_time;
#[cfg(target_os = "linux")]
mod socketcan;
mod threads;
mod valve_timer;

use std::io;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::sync::Mutex;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicBool, AtomicU64};
use std::sync::mpsc::channel;
use std::time::{Duration, Instant};
use std::{fs, thread};

use quoring_kit::{assert_contains, free_ports, leak, node_id, shared};

use crate::real_time::*;

/// Returns the command for an example, which `cargo test --workspace` has built.
fn example(name: &str, arguments: &[&str]) -> Command {
    let file = Path::new("examples").join(name).with_extension(std::env::consts::EXE_EXTENSION);
    let example = std::env::current_exe().unwrap().ancestors().map(|folder| folder.join(&file)).find(|it| it.exists());
    let example = example.unwrap_or_else(|| panic!("run: cargo build -p quoring --example {name}"));
    let mut command = Command::new(example);
    command.args(arguments).stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
    command
}
