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
//! besides Rust. Without it, the tests of boards are skipped, or fail if the environment variable
//! `CI` is set: see [`setup::has`].

pub mod answer;
pub mod board;
pub mod c;
pub mod cluster;
pub mod firmware;
pub mod flash;
pub mod history;
pub mod image;
pub mod line;
pub mod lockstep;
pub mod microbit;
pub mod output;
pub mod panics;
pub mod probe;
pub mod qemu;
pub mod serial;
pub mod setup;
pub mod switch;
pub mod wait;
