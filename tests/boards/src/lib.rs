//! Emulated boards for tests of the firmware: QEMU, a network switch, client lines and
//! measurements.
//!
//! ```text
//!   test --- Cluster --+-- Line (client line, tags) ---- UART 0 +-------+
//!              |       +-- Qemu (SIGKILL, stop, cont) ---- QMP  | Board |--- Flash (a file)
//!           History    +-- Switch (faults) ------------ Ethernet +-------+
//! ```
//!
//! The boards run the images of `tests/firmware`. `.ci/setup` installs everything that is needed
//! besides Rust. A test that needs a tool is ignored by default, and fails if it runs without it.

#![cfg(unix)] // It reaches QEMU through Unix sockets.
#![allow(missing_docs)] // Some items say everything with their names.

mod answer;
mod board;
pub mod c;
pub mod chips;
mod cluster;
mod disassembly;
pub mod figures;
mod firmware;
mod history;
mod image;
mod line;
mod microbit;
mod output;
mod panics;
mod probe;
mod qemu;
mod serial;
pub mod setup;
mod small;
pub mod switch;
pub mod transports;
pub mod wait;

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File};
use std::io::{BufRead, BufReader, ErrorKind, Read, Write};
use std::os::fd::AsFd;
use std::os::unix::net::UnixStream;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::LazyLock;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail, ensure};
use fastrand::Rng;
use tempfile::{NamedTempFile, TempDir};

pub use self::small::{SmallBoard, SmallCluster};
pub use self::switch::{Faults, Switch};
use self::wait::TIMEOUT;
pub use self::{answer::*, board::*, cluster::*, disassembly::*, firmware::*, history::*, image::*, line::*};
pub use self::{microbit::*, output::*, panics::*, probe::*, qemu::*};
