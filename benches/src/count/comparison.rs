//! The instructions per command on three nodes, for Quoring and for other libraries. The row of a
//! library that is not counted anew comes from the page.

use anyhow::{Context, Result, ensure};
use quoring_benches::cluster::{Load, fold};
use quoring_results::{figure, number, publish, row};

use crate::callgrind::{Counts, LONG_RUN};

const BYTES: [usize; 3] = [32, 256, 1024];
const HEAD: [&str; 10] =
    ["32 bytes: 1", "64", "batches", "256 bytes: 1", "64", "batches", "1,024 bytes: 1", "64", "batches", "allocations"];

/// Each peer is `NAME=PROGRAM`. The program takes `LOAD COMMANDS BYTES`, and prints its [`sum`].
pub(crate) fn run<'a>(counted: impl Iterator<Item = &'a str>) -> Result<()> {
    let mut peers = quoring_results::read("instructions")?;
    peers.retain(|row| !row[0].contains("Quoring") && !row[0].contains("hash"));
    for peer in counted {
        let (name, command) = peer.split_once('=').context("a peer is NAME=PROGRAM")?;
        let (program, options) = command.split_once(' ').unwrap_or((command, ""));
        let runs = count(&std::path::absolute(program)?.to_string_lossy(), options, "")?;
        let is_right = |(at, run): (usize, &Counts)| run.printed.trim() == sum(BYTES[at / 3]).to_string();
        ensure!(runs.iter().enumerate().all(is_right), "{name} has applied other commands");
        // Another version of a library replaces that of the page.
        peers.retain(|row| row[0].split(' ').next() != name.split(' ').next());
        peers.push(cells(name, &runs));
    }
    peers.sort_by_key(|row| number(&row[1]) as u64);

    let (core, whole, hash) =
        (count("instructions", "", "3 ")?, count("whole-nodes", "", "3 ")?, count("count", "hash", "")?);
    let non_atomic = count("../one-thread/measure/instructions", "", "3 ")?;
    let shared = count("instructions", "shared", "3 ")?;
    let best = |at: usize| peers.iter().map(|row| number(&row[at + 1])).fold(f64::NAN, f64::min);
    let ratios = |title, core: &[Counts], left_out: fn(&Counts) -> f64| {
        let ratio = |at: usize| (core[at].total() - left_out(&hash[at])) / (best(at) - left_out(&hash[at]));
        row(title, (0..core.len()).map(ratio).map(figure).chain([String::new()]))
    };
    let mut rows = vec![row("", HEAD), cells("Quoring: core, as nodes use it", &core)];
    rows.push(cells("Quoring: core with non-atomic words", &non_atomic));
    rows.push(cells("Quoring: core with `share_append`", &shared));
    rows.push(cells("Quoring: whole nodes", &whole));
    rows.extend(peers.iter().cloned());
    rows.push(cells("in each row: the application's hash", &hash));
    rows.push(ratios("Quoring's core ÷ the best other library", &core, |_| 0.0));
    rows.push(ratios("Quoring's core with non-atomic words ÷ the best other library", &non_atomic, |_| 0.0));
    rows.push(ratios("the same ratio, both without the application's hash", &non_atomic, Counts::total));
    publish("instructions", &rows)
}

/// Counts a program with each size of commands and each load.
fn count(program: &str, options: &str, nodes: &str) -> Result<Vec<Counts>> {
    let cases = BYTES.iter().flat_map(|bytes| Load::ALL.map(|load| (load.name(), bytes)));
    let count =
        |(load, bytes)| Counts::per_command(program, |count| format!("{options} {load} {count} {nodes}{bytes}"));
    cases.map(count).collect()
}

fn cells(title: &str, runs: &[Counts]) -> Vec<String> {
    row(title, runs.iter().map(|run| figure(run.total())).chain([format!("{:.0}", runs[0].allocations)]))
}

/// Returns the hash of the commands of a long run. Each begins with its number.
fn sum(bytes: usize) -> u64 {
    (0..LONG_RUN).fold(0, |sum, number| fold(sum, &[&number.to_le_bytes()[..], &vec![0x5A; bytes - 8]].concat()))
}
