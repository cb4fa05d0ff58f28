//! Measures the costs of a node on a chip, and checks that real programs fit their chips. Run it
//! with `cargo run --release -p quoring-boards --bin budget`.
//!
//! ```text
//! budget [PART...]           measures, and prints the tables
//! budget --check [PART...]   fails if a published number is out of date, or a count is worse than
//!                            in the last release; without QUORING_LONG=1, it leaves out most sizes
//!                            of optional features
//! budget --write [PART...]   puts the numbers into benches/reports, the README and the guide
//! budget --functions         prints the instructions per entry and the code by function, and the
//!                            longest steps
//! ```
//!
//! Without parts, it measures all of them:
//!
//! | part | measures |
//! |---|---|
//! | `headroom` | programs that must fit their chip; it fails only if one does not |
//! | `rust` | the mps2 image, the instructions of three emulated boards, a witness |
//! | `small` | a node in a chip with 128 KiB, also without CAN, and the core alone |
//! | `typed` | the flash, RAM and stack of a typed state |
//! | `resources` | the RAM of three examples of `Resources` |
//! | `c` | a node in C, each addition, and the examples |
//! | `one-file` | Quoring as one C file, on Xtensa |
//! | `can` | the transports for CAN |
//! | `chips` | the programs for boards that you can buy |

#[cfg(unix)]
mod c;
#[cfg(unix)]
mod c_additions;
#[cfg(unix)]
mod ethernet;
#[cfg(unix)]
mod functions;
#[cfg(unix)]
mod headroom;
#[cfg(unix)]
mod profile;
#[cfg(unix)]
mod release;
#[cfg(unix)]
mod run;
#[cfg(unix)]
mod rust;
#[cfg(unix)]
mod scripts;
#[cfg(unix)]
mod small;
#[cfg(unix)]
mod table;
#[cfg(unix)]
mod typed;

#[cfg(unix)]
use {
    crate::profile::{Profile, Sections},
    crate::run::{ENTRIES, Run, median},
    crate::table::Row,
    anyhow::{Context, Result, bail, ensure},
    quoring_boards::figures::Mode,
    quoring_boards::*,
    std::{collections::BTreeMap, fs, time::Duration},
};

#[cfg(not(unix))]
fn main() -> anyhow::Result<()> {
    anyhow::bail!("this program needs Linux or another Unix")
}

#[cfg(unix)]
const PARTS: [&str; 9] = ["headroom", "rust", "small", "typed", "resources", "c", "one-file", "can", "chips"];

#[cfg(unix)]
const USAGE: &str = "usage: budget [--check | --write] [PART...], or budget --functions";

#[cfg(unix)]
fn main() -> Result<()> {
    if std::env::args().skip(1).eq(["--functions"]) {
        return functions::print(&rust::open_run()?);
    }
    let (mode, parts) = Mode::parse(std::env::args().skip(1)).context(USAGE)?;
    let parts = if parts.is_empty() { PARTS.map(String::from).into() } else { parts };
    for part in parts {
        measure(&part, mode)?;
        println!();
    }
    Ok(())
}

#[cfg(unix)]
fn measure(part: &str, mode: Mode) -> Result<()> {
    match part {
        "headroom" => headroom::measure(Extent::of(mode)),
        "rust" => publish("budget", rust::rows, mode),
        "small" => publish("budget small", small::rows, mode),
        "typed" => publish("budget typed", typed::rows, mode),
        "c" => publish("budget c", c::rows, mode).and_then(|()| c_additions::measure(mode)),
        "resources" => scripts::resources(mode),
        "one-file" => scripts::one_file(mode),
        "can" => transports::publish(mode),
        "chips" => chips::publish(&chips::names()?, mode),
        _ => bail!("{USAGE}\nthe parts are: {}", PARTS.join(" ")),
    }
}

/// Which rows are measured. Each image takes many seconds to link.
#[cfg(unix)]
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd)]
enum Extent {
    /// Only those of each run of the checks, whose images the tests mostly need anyway.
    Shared,
    All,
}

#[cfg(unix)]
impl Extent {
    fn of(mode: Mode) -> Self {
        if mode == Mode::Check && !setup::is_long() { Self::Shared } else { Self::All }
    }
}

/// Measures the table of this name in the results, and publishes it.
#[cfg(unix)]
fn publish(name: &str, rows: fn(Extent) -> Result<Vec<Row>>, mode: Mode) -> Result<()> {
    let extent = Extent::of(mode);
    let rows = rows(extent)?;
    let released = table::counts(&quoring_results::rows(&release::last_report()?, name)?);
    quoring_results::publish(name, &table::cells(&rows, &released))?;
    if mode == Mode::Check {
        table::check(&rows, &quoring_results::read(name)?, extent)?;
        table::check_counts(&rows, &released, extent)?;
    }
    Ok(())
}
