//! Sizes in the tables of the reports, and their comparison with a measurement.

use std::fs;

use anyhow::{Context, Result, ensure};
use quoring_results::{TOLERANCE, is_near, number};

use crate::setup;

/// The report that has most sizes.
pub const FOOTPRINT: &str = "benches/reports/footprint.md";

/// What to do about a figure that is out of date.
pub const ADVICE: &str = "Update the figures with `cargo run --release -p quoring-boards --bin budget -- --write`, \
    and give the reason in the commit message.";

/// What happens to a measurement, besides that it is printed.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Mode {
    Print,
    /// It must agree with the published figure.
    Check,
    /// It replaces the published figure.
    Write,
}

impl Mode {
    /// Splits a command line into its mode and its other words.
    pub fn parse(arguments: impl Iterator<Item = String>) -> Option<(Self, Vec<String>)> {
        let (flags, words): (Vec<_>, Vec<_>) = arguments.partition(|word| word.starts_with('-'));
        let mode = match &*flags.concat() {
            "" => Self::Print,
            "--check" => Self::Check,
            "--write" => Self::Write,
            _ => return None,
        };
        Some((mode, words))
    }
}

/// The unit in which a table shows sizes.
#[derive(Clone, Copy)]
pub enum Unit {
    Bytes,
    /// Kilobytes with one decimal.
    Kilobytes,
}

impl Unit {
    fn cell(self, bytes: u64) -> String {
        match self {
            Self::Bytes => bytes.to_string(),
            Self::Kilobytes => format!("{:.1}", bytes as f64 / 1000.0),
        }
    }

    fn agrees(self, bytes: u64, cell: &str) -> bool {
        match self {
            Self::Bytes => is_near(bytes, number(cell) as u64),
            Self::Kilobytes => {
                // In a small figure, the last digit is more than the tolerance.
                let stated = (number(cell) * 1000.0) as u64;
                is_near(bytes, stated) || bytes.abs_diff(stated) <= 100
            }
        }
    }
}

/// A table whose rows end with sizes.
pub struct SizeTable {
    /// The path of its page in the repository.
    pub page: &'static str,
    pub unit: Unit,
}

impl SizeTable {
    /// Prints the row whose first cell is `name` with these sizes, and checks or writes it.
    pub fn publish(&self, name: &str, sizes: &[u64], mode: Mode) -> Result<()> {
        let path = setup::source(self.page);
        let text = fs::read_to_string(&path)?;
        let stated = text.lines().rfind(|line| line.starts_with(&format!("| {name} |")));
        let stated = stated.with_context(|| format!("{} has no row {name}", self.page))?;
        let mut cells: Vec<_> = stated.trim_matches('|').split('|').map(|cell| cell.trim().to_owned()).collect();
        let mut agrees = true;
        for (cell, bytes) in cells.iter_mut().rev().zip(sizes.iter().rev()) {
            agrees &= self.unit.agrees(*bytes, cell);
            *cell = self.unit.cell(*bytes);
        }
        let measured = format!("| {} |", cells.join(" | "));
        println!("{measured}");
        if mode == Mode::Write {
            fs::write(path, text.replace(stated, &measured))?;
            quoring_results::write_summaries()?;
        }
        ensure!(agrees || mode != Mode::Check, "{} is more than {TOLERANCE} % off:\n{stated}\n{ADVICE}", self.page);
        Ok(())
    }
}
