//! Measures the costs of a node on a chip: the size of the mps2 image, and the instructions of
//! three emulated boards. Also measures a witness, and a node in a chip with 128 KiB. Run it with
//! `cargo run --release -p quoring-boards --bin budget`.
//!
//! ```text
//! budget               measures, and prints two tables of benches/RESULTS.md
//! budget --check       fails if a number is more than 5 % above those tables;
//!                      without QUORING_LONG=1, it leaves out most sizes of optional features
//! budget --write       puts the numbers into those tables
//! budget --functions   prints the instructions per entry and the code by function, and the
//!                      longest steps
//! budget small         measures only the node in 128 KiB; also with --check or --write
//! budget c             measures a node in C and the sizes in its manual; also with
//!                      --check or --write
//! ```

#[cfg(unix)]
mod c;
#[cfg(unix)]
mod c_manual;
#[cfg(unix)]
mod ethernet;
#[cfg(unix)]
mod functions;
#[cfg(unix)]
mod profile;
#[cfg(unix)]
mod run;
#[cfg(unix)]
mod rust;
#[cfg(unix)]
mod small;
#[cfg(unix)]
mod table;

#[cfg(unix)]
use {
    crate::profile::{Profile, Sections},
    crate::run::{ENTRIES, Run, median},
    crate::table::Row,
    anyhow::{Context, Result, bail, ensure},
    quoring_boards::*,
    std::{collections::BTreeMap, fs, time::Duration},
};

#[cfg(not(unix))]
fn main() -> anyhow::Result<()> {
    anyhow::bail!("this program needs Linux or another Unix")
}

#[cfg(unix)]
fn main() -> Result<()> {
    let arguments: Vec<_> = std::env::args().skip(1).collect();
    match arguments.iter().map(String::as_str).collect::<Vec<_>>()[..] {
        ["--functions"] => functions::print(&rust::open_run()?),
        ref flag @ ([] | ["--check" | "--write"]) => {
            measure("budget", rust::rows, flag)?;
            println!();
            measure("budget small", small::rows, flag)
        }
        ["small", ref flag @ ..] if matches!(flag, [] | ["--check" | "--write"]) => {
            measure("budget small", small::rows, flag)
        }
        ["c", ref flag @ ..] if matches!(flag, [] | ["--check" | "--write"]) => {
            measure("budget c", c::rows, flag)?;
            println!();
            c_manual::measure(flag)
        }
        _ => bail!("usage: budget [--check | --write | --functions], or budget (c | small) [--check | --write]"),
    }
}

/// Which rows are measured. Each image takes many seconds to link.
#[cfg(unix)]
#[derive(Clone, Copy, PartialEq, Eq)]
enum Extent {
    All,
    /// Only those of images that the tests need anyway.
    Shared,
}

#[cfg(unix)]
impl Extent {
    fn of(flag: &[&str]) -> Self {
        if flag == ["--check"] && !setup::is_long() { Self::Shared } else { Self::All }
    }
}

#[cfg(unix)]
fn measure(command: &str, rows: fn(Extent) -> Result<Vec<Row>>, flag: &[&str]) -> Result<()> {
    let extent = Extent::of(flag);
    let rows = rows(extent)?;
    quoring_results::publish(command, &table::cells(&rows))?;
    if flag == ["--check"] { table::check(&rows, &quoring_results::read(command)?, extent) } else { Ok(()) }
}
