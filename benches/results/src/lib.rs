//! The generated tables in `benches/reports`. Each is between `<!-- name -->` and `<!-- /name -->`.
//!
//! The README and the guide have tables and a chart that are generated from these. Each `--write`
//! regenerates them, and so does `cargo run -p quoring-results`, which measures nothing.

mod chart;
mod summaries;

use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result, bail};

pub use self::summaries::write_summaries;

const ROOT: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../..");
const REPORTS: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../reports");

/// Returns the rows of a table, without its head.
pub fn read(name: &str) -> Result<Vec<Vec<String>>> {
    let (_, page) = report_with(name)?;
    rows(&page, name)
}

/// Returns the same from the text of a page, such as that of a release.
pub fn rows(page: &str, name: &str) -> Result<Vec<Vec<String>>> {
    let [_, table, _] = split(page, name)?;
    Ok(table.lines().skip(2).map(cells).collect())
}

fn cells(line: &str) -> Vec<String> {
    line.trim_matches('|').split('|').map(|cell| cell.trim().into()).collect()
}

/// Returns the path and the text of the report that contains a table.
fn report_with(name: &str) -> Result<(PathBuf, String)> {
    for entry in fs::read_dir(REPORTS).context(REPORTS)? {
        let path = entry?.path();
        if let Some(page) = read_page(&path).ok().filter(|page| split(page, name).is_ok()) {
            return Ok((path, page));
        }
    }
    bail!("no page in {REPORTS} has the table `{name}`")
}

/// Reads a page, which has other line endings in some checkouts on Windows.
fn read_page(path: &Path) -> Result<String> {
    Ok(fs::read_to_string(path).with_context(|| path.display().to_string())?.replace("\r\n", "\n"))
}

/// Returns the text of a page before a table, the table, and the text after it.
fn split(page: &str, name: &str) -> Result<[String; 3]> {
    let (begin, end) = (format!("<!-- {name} -->\n"), format!("<!-- /{name} -->"));
    let places = page.find(&begin).map(|at| at + begin.len()).zip(page.find(&end));
    let (from, to) = places.with_context(|| format!("the page has no table `{name}`"))?;
    Ok([&page[..from], &page[from..to], &page[to..]].map(String::from))
}

/// Prints a table, whose first row is the head. With `--write` on the command line, it also
/// replaces the one in its report, and regenerates the tables that quote it.
pub fn publish(name: &str, rows: &[Vec<String>]) -> Result<()> {
    let table = render(rows);
    print!("{table}");
    if std::env::args().any(|argument| argument == "--write") {
        let (path, page) = report_with(name)?;
        let [before, _, after] = split(&page, name)?;
        fs::write(&path, before + &table + &after).with_context(|| path.display().to_string())?;
        write_summaries()?;
    }
    Ok(())
}

/// Returns a table as Markdown. Its first row is the head.
fn render(rows: &[Vec<String>]) -> String {
    let mut lines: Vec<_> = rows.iter().map(|row| format!("| {} |\n", row.join(" | "))).collect();
    lines.insert(1, format!("|---|{}\n", "--:|".repeat(rows[0].len() - 1)));
    lines.concat()
}

/// Returns a row of a table.
pub fn row(title: &str, cells: impl IntoIterator<Item = impl ToString>) -> Vec<String> {
    [title.to_owned()].into_iter().chain(cells.into_iter().map(|cell| cell.to_string())).collect()
}

/// Returns a number as the tables show it: a small one with two decimals, a large one with commas.
#[must_use]
pub fn figure(number: f64) -> String {
    match number.round() as u64 {
        ..10 => format!("{number:.2}"),
        whole @ ..1000 => whole.to_string(),
        whole @ ..1_000_000 => format!("{},{:03}", whole / 1000, whole % 1000),
        whole => format!("{},{:03}", figure((whole / 1000) as f64), whole % 1000),
    }
}

/// Returns the number in a cell, or NaN.
#[must_use]
pub fn number(cell: &str) -> f64 {
    cell.replace(',', "").parse().unwrap_or(f64::NAN)
}

/// By how many percent a size or a count may differ from its figure on a page before a check fails.
pub const TOLERANCE: u64 = 5;

/// Returns whether a measurement is within [`TOLERANCE`] of the stated figure, above or below.
#[must_use]
pub const fn is_near(measured: u64, stated: u64) -> bool {
    measured.abs_diff(stated) * 100 <= stated * TOLERANCE
}
