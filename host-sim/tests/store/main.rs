//! The key-value store as processes of `quoring serve`, in real time.

mod access;
mod addresses;
#[cfg(target_os = "linux")]
mod as_service;
mod client;
mod cluster;
mod commands;
mod fairness;
mod keys;
mod load;
mod outage;
#[path = "../../../drivers/tests/processes/real_time.rs"]
mod real_time;
mod replacement;
mod three_nodes;

use std::io::{self, BufRead, BufReader, Write};
use std::net::{TcpListener, TcpStream, UdpSocket};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicBool, AtomicU64};
use std::sync::mpsc::{Receiver, channel};
use std::time::{Duration, Instant};
use std::{fs, thread};

use quoring_kit::{Ended, assert_contains, free_ports, leak, node_id, shared, short_or_full};

use crate::client::{Client, Link, MOCK_TOKEN, MockNode, control, quoring, run, token_in};
use crate::cluster::{Cluster, QUICK};
use crate::load::Load;
use crate::real_time::*;

/// Returns a text in UTF-16, as PowerShell writes it.
fn utf16(text: &str) -> Vec<u8> {
    text.encode_utf16().flat_map(u16::to_le_bytes).collect()
}
