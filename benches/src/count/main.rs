//! Counts instructions and prints the tables of `benches/reports`. It runs the programs
//! `instructions` and `whole-nodes` under callgrind; `benches/count.sh` builds and starts them.

mod account;
mod callgrind;
mod comparison;
mod growth;

use std::hint::black_box;

use anyhow::{Result, bail};
use quoring_benches::cluster::{Load, fold};
use quoring_results::{figure, publish, row};

use crate::callgrind::Counts;

const USAGE: &str = "usage: benches/count.sh instructions [NAME=PROGRAM...] [--write]
       benches/count.sh account [NODES BYTES | --write]
       benches/count.sh growth [--write]";

fn main() -> Result<()> {
    let arguments: Vec<_> = std::env::args().skip(1).collect();
    let arguments: Vec<_> = arguments.iter().map(String::as_str).collect();
    match arguments[..] {
        ["instructions", ref peers @ ..] => comparison::run(peers.iter().copied().filter(|peer| *peer != "--write")),
        ["account"] | ["account", "--write"] => account("3 32"),
        ["account", nodes, bytes] => account(&format!("{nodes} {bytes}")),
        ["growth"] | ["growth", "--write"] => growth::run(),
        // What the application of three nodes does, without a library.
        ["hash", _, commands, bytes] => {
            let command = vec![0x5A; bytes.parse()?];
            black_box((0..3 * commands.parse::<u64>()?).fold(0, |sum, _| fold(sum, black_box(&command))));
            Ok(())
        }
        _ => bail!(USAGE),
    }
}

fn account(sizes: &str) -> Result<()> {
    let mut runs = Vec::new();
    for program in ["instructions", "whole-nodes"] {
        for load in Load::ALL {
            runs.push(Counts::per_command(program, |commands| format!("{} {commands} {sizes}", load.name()))?);
        }
    }
    let head = row("", ["core: 1 in flight", "64", "batches", "whole nodes: 1 client", "64", "a stream"]);
    let total = row("all", runs.iter().map(|run| figure(run.total())));
    publish("account", &[vec![head], account::rows(&runs), vec![total]].concat())
}
