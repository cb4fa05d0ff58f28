//! Clusters in virtual time: on stored data, and mixed from the last release and the working tree.
//! The versions exchange only messages and the images of their flash or FRAM.
//!
//! `check` selects the tests by the name of their module: `stored`, `update` or `make`.

mod cluster;
mod machine;
mod new;
mod old;
mod rack;
mod single;
mod station;
mod tank;
mod typed_tank;

use std::cell::Cell;
use std::fs;
use std::path::{Path, PathBuf};

thread_local! {
    /// The time in microseconds.
    static NOW: Cell<u64> = const { Cell::new(1) };
}

/// A step of a firmware update that raises the command version from 0 to 1.
#[derive(Clone, Copy, PartialEq, Debug)]
enum Stage {
    First,
    /// The firmware knows version 1, but freezes the cluster at 0.
    Trial,
    Final,
}

/// Returns a path in `tests/compat`.
fn path(name: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("..").join(name)
}

fn read(name: &str) -> Vec<u8> {
    fs::read(path(name)).expect(name)
}

fn read_text(name: &str) -> String {
    fs::read_to_string(path(name)).expect(name)
}

fn keep<T>(value: T) -> &'static mut T {
    Box::leak(Box::new(value))
}
