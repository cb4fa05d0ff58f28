//! Nodes in real time, as processes and on threads. Most tests run the example `key_value`.

mod addresses;
#[cfg(target_os = "linux")]
mod as_service;
mod client;
mod clock;
mod cluster;
mod commands;
mod event_loop;
mod fairness;
mod keys;
mod load;
mod loop_state;
mod main_loop;
mod on_tokio;
mod outage;
mod pointers;
mod replacement;
#[cfg(target_os = "linux")]
mod socketcan;
mod threads;
mod three_nodes;
mod valve_timer;

use std::io::{self, BufRead, BufReader, Write};
use std::net::{TcpListener, TcpStream, UdpSocket};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::sync::Mutex;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicBool, AtomicU64};
use std::sync::mpsc::{Receiver, channel};
use std::time::{Duration, Instant};
use std::{fs, thread};

use quoring_kit::{Ended, assert_contains, free_ports, leak, node_id, shared, short_or_full};

use crate::client::{Client, Link, MockNode, Process, example, lines_of, run};
use crate::cluster::{Cluster, QUICK};
use crate::load::Load;

/// The longest time that a test waits for anything.
const TIMEOUT: Duration = Duration::from_secs(30);

fn sleep(millis: u64) {
    thread::sleep(Duration::from_millis(millis));
}

/// Calls `ask` until it returns a value.
#[track_caller]
fn await_some<T>(what: &str, mut ask: impl FnMut() -> Option<T>) -> T {
    let deadline = Instant::now() + TIMEOUT;
    loop {
        if let Some(found) = ask() {
            return found;
        }
        assert!(Instant::now() < deadline, "timeout: {what}");
        sleep(5);
    }
}

/// Waits until a condition holds.
#[track_caller]
fn until(what: &str, mut holds: impl FnMut() -> bool) {
    await_some(what, || holds().then_some(()));
}

/// Returns an empty folder for one test.
fn folder(name: &str) -> PathBuf {
    let folder = Path::new(env!("CARGO_TARGET_TMPDIR")).join(format!("key-value-{name}"));
    _ = fs::remove_dir_all(&folder);
    fs::create_dir_all(&folder).unwrap();
    folder
}

/// Copies the folder of a log that a test has opened. A process that another test starts just then
/// can inherit the lock of the original for a moment.
fn copy_log(original: &Path, copy: &Path) {
    fs::create_dir(copy).unwrap();
    for file in fs::read_dir(original).unwrap().map(Result::unwrap) {
        fs::copy(file.path(), copy.join(file.file_name())).unwrap();
    }
}

fn local(port: u16) -> String {
    format!("127.0.0.1:{port}")
}

/// Returns a text in UTF-16, as PowerShell writes it.
fn utf16(text: &str) -> Vec<u8> {
    text.encode_utf16().flat_map(u16::to_le_bytes).collect()
}
