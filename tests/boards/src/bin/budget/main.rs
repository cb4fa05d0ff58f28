//! Measures the costs of a node on a chip: the size of the mps2 image, and the instructions of
//! three emulated boards. Also measures the size of a witness. Run it with `cargo run --release -p
//! quoring-boards --bin budget`.
//!
//! ```text
//! budget               measures, and prints the table of benches/RESULTS.md
//! budget --check       fails if a number is more than 2 % above that table, or above its limit
//! budget --write       puts the numbers into that table
//! budget --functions   prints the instructions per entry, and the code, by function,
//!                      the longest steps, the largest stack frames
//! budget --calls       prints the tree of calls on the leader and on a follower, with the
//!                      instructions per entry
//! budget c             measures a node in C, which has its own table; also with --check or --write
//! ```

mod c;
mod code;
mod ethernet;
mod functions;
mod run;
mod sections;
mod table;
mod witness;

use std::fs;
use std::process::ExitCode;

use anyhow::{Context as _, Result, bail};
use quoring_boards::firmware::{self, Firmware};
use quoring_boards::image::{Image, Sizes};

use crate::run::Run;
use crate::table::{Row, Table};

/// The page with the table.
const RESULTS: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../benches/RESULTS.md");

/// The limit for the code of ring, core and wire format together, in bytes.
const CODE_LIMIT: u64 = 41_668;
/// The limit for the flash of the whole image, in bytes.
const IMAGE_LIMIT: u64 = 105_800;
const RAM_LIMIT: u64 = 20_000;
/// The limit for the memory of a node in a cluster of three, in bytes.
const MEMORY_LIMIT: u64 = 8 << 10;
/// The limits for the instructions per entry of 64 bytes, with one entry in flight.
const LEADER_LIMIT: u64 = 11_500;
const FOLLOWER_LIMIT: u64 = 7000;

/// The limit for the additional instructions per entry with authenticated links.
const SEALED_PERCENT: u64 = 25;

#[derive(Clone, Copy, PartialEq, Eq)]
enum Mode {
    Print,
    Check,
    Write,
    Functions,
    Calls,
}

fn main() -> ExitCode {
    match run() {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("budget: {error:#}");
            ExitCode::FAILURE
        }
    }
}

fn run() -> Result<()> {
    let arguments: Vec<_> = std::env::args().skip(1).collect();
    match arguments.iter().map(String::as_str).collect::<Vec<_>>()[..] {
        [] => budget(Mode::Print),
        ["--check"] => budget(Mode::Check),
        ["--write"] => budget(Mode::Write),
        ["--functions"] => budget(Mode::Functions),
        ["--calls"] => budget(Mode::Calls),
        ["c"] => budget_of_c(Mode::Print),
        ["c", "--check"] => budget_of_c(Mode::Check),
        ["c", "--write"] => budget_of_c(Mode::Write),
        _ => bail!("usage: budget [--check | --write | --functions | --calls], or budget c [--check | --write]"),
    }
}

fn budget_of_c(mode: Mode) -> Result<()> {
    let table = Table::new(c::rows()?);
    println!("{table}");
    check_or_write(mode, &table, "budget c")
}

fn budget(mode: Mode) -> Result<()> {
    let path = firmware::build(&Firmware::MPS2_OPEN)?;
    let image = Image::open(&path)?;
    let run = Run::of(&path, &image)?;
    let profiles = run.profiles(&image)?;
    if mode == Mode::Functions {
        functions::print(&image, &run, &profiles);
        return Ok(());
    }
    if mode == Mode::Calls {
        functions::print_calls(&image, &profiles);
        return Ok(());
    }
    let mut rows = code::rows(&image)?;
    rows.push(Row::new("stack, deepest seen", run.stack));
    let sizes = image.sizes();
    let Sizes { data, bss, .. } = sizes;
    rows.push(Row::new("image: all flash", sizes.flash()).limit(IMAGE_LIMIT));
    rows.push(Row::new("all RAM, the deepest stack included", data + bss + run.stack).limit(RAM_LIMIT));
    let members = Image::open(&firmware::build(&Firmware { features: "members,open", ..Firmware::MPS2 })?)?.sizes();
    rows.push(Row::new("with changes of members: all flash", members.flash()));
    rows.push(Row::new("with changes of members and a place for a fourth node: `.bss`", members.bss));
    let with_witness =
        Image::open(&firmware::build(&Firmware { features: "open,witness", ..Firmware::MPS2 })?)?.sizes();
    rows.push(Row::new("with support for a witness: all flash", with_witness.flash()));
    let with_versions = Image::open(&firmware::build(&Firmware::MPS2_VERSIONS)?)?.sizes();
    rows.push(Row::new("with versions of commands: all flash", with_versions.flash()));
    let with_time = Image::open(&firmware::build(&Firmware::MPS2_TIME)?)?.sizes();
    rows.push(Row::new("with versions and time stamps: all flash", with_time.flash()));
    let with_digests =
        Image::open(&firmware::build(&Firmware { features: "open,digests", ..Firmware::MPS2 })?)?.sizes();
    rows.push(Row::new("with a comparison of the states: all flash", with_digests.flash()));
    rows.push(Row::new("with a comparison of the states: `.bss`", with_digests.bss));
    rows.extend(witness::rows()?);
    rows.push(Row::new("instructions per entry, leader", run.leader().median()).limit(LEADER_LIMIT));
    rows.push(Row::new("instructions per entry, follower", run.follower().median()).limit(FOLLOWER_LIMIT));
    rows.push(Row::new(
        "instructions of the longest step of the core",
        sections::longest(&profiles, |profile| &profile.steps),
    ));
    rows.push(Row::new(
        "instructions of the longest time without interrupts",
        sections::longest(&profiles, |profile| &profile.masked),
    ));
    rows.extend(sealed_rows(&run)?);
    let table = Table::new(rows);
    println!("{table}\n{run}");
    check_or_write(mode, &table, "budget")
}

fn check_or_write(mode: Mode, table: &Table, command: &str) -> Result<()> {
    let results = fs::read_to_string(RESULTS).context("benches/RESULTS.md")?;
    match mode {
        Mode::Write => fs::write(RESULTS, table.put_into(&results, command)?).context("benches/RESULTS.md"),
        Mode::Check => table.check(&Table::of(&results, command)?),
        _ => Ok(()),
    }
}

/// Measures the same node with authenticated links.
fn sealed_rows(open: &Run) -> Result<[Row; 4]> {
    let path = firmware::build(&Firmware::MPS2)?;
    let image = Image::open(&path)?;
    let (run, sizes) = (Run::of(&path, &image)?, image.sizes());
    let [leader, follower] = [(run.leader(), open.leader()), (run.follower(), open.follower())]
        .map(|(sealed, open)| (sealed.median(), open.median() * (100 + SEALED_PERCENT) / 100));
    Ok([
        Row::new("with sealed links: all flash", sizes.flash()),
        Row::new("with sealed links: all RAM, the deepest stack included", sizes.data + sizes.bss + run.stack),
        Row::new("with sealed links: instructions per entry, leader", leader.0).limit(leader.1),
        Row::new("with sealed links: instructions per entry, follower", follower.0).limit(follower.1),
    ])
}
