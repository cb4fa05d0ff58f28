//! The tables of the README and of the guide's page "Sizes and times". They are generated from the
//! reports, where each figure has its home and its method.

use std::fs;
use std::path::Path;

use anyhow::{Context, Result};

use crate::{ROOT, cells, chart, figure, number, read, read_page, render, report_with, row, split};

const README: &str = "README.md";
const GUIDE: &str = "drivers/guide/sizes-and-times.md";
const CHART: &str = "benches/reports/comparison.svg";

/// The tables that the guide shows as they are in their reports.
const COPIES: [&str; 8] = [
    "chips",
    "budget headroom",
    "resources",
    "c programs",
    "c additions",
    "one file",
    "renode failover",
    "single counts",
];

/// The row of the failover report that the README quotes.
const IDLE_BUS: &str = "500 kbit/s, idle | separate bank";

type Table = Vec<Vec<String>>;

/// Regenerates the tables and the chart from the reports.
pub fn write_summaries() -> Result<()> {
    for (page, text) in stale_pages()? {
        fs::write(Path::new(ROOT).join(page), text).context(page)?;
    }
    Ok(())
}

/// Returns each page or chart that differs from the reports, with the text that it should have.
fn stale_pages() -> Result<Vec<(&'static str, String)>> {
    let mut stale = Vec::new();
    for (page, tables) in [(README, vec![("size and speed", render(&headlines()?))]), (GUIDE, guide()?)] {
        let old = read_page(&Path::new(ROOT).join(page))?;
        let mut new = old.clone();
        for (name, table) in tables {
            let [before, _, after] = split(&new, name).context(page)?;
            new = before + &table + &after;
        }
        stale.extend((new != old).then_some((page, new)));
    }
    let chart = chart::comparison()?;
    if !read_page(&Path::new(ROOT).join(CHART)).is_ok_and(|old| old == chart) {
        stale.push((CHART, chart));
    }
    Ok(stale)
}

fn guide() -> Result<Vec<(&'static str, String)>> {
    let mut tables = vec![
        ("rust nodes", render(&rust_nodes()?)),
        ("rust features", render(&rust_features()?)),
        ("c memory", render(&c_memory()?)),
        ("failover", render(&failover()?)),
        ("speed", render(&speed()?)),
    ];
    for name in COPIES {
        let [_, table, _] = split(&report_with(name)?.1, name)?;
        tables.push((name, table));
    }
    Ok(tables)
}

fn headlines() -> Result<Table> {
    let failover = |column| cell("failover", IDLE_BUS, column);
    let runs = figure(number(&failover("power losses")?));
    Ok(vec![
        row("measurement", ["result"]),
        // `quoring-constant` fails on a single allocation.
        row("heap allocations in ten million commands", ["0"]),
        row("RAM: node on CAN, including the stack", [kb(small("all RAM, the deepest stack included")?)]),
        row("flash: Raft core alone", [kb(small("the core alone: all flash, on a Cortex-M0")?)]),
        row("flash: node on CAN", [kb(small("all flash, on a Cortex-M0")?)]),
        row("flash: Rust doser controller", [kb(value("chips", "`stm32g0b1`", "flash")?)]),
        row("flash: C pump controller", [kb(c("the example `pump`, on an STM32G0B1: all flash")?)]),
        row("failover time, median", [failover("failover, median")?]),
        row(&format!("failover time, worst of {runs}"), [failover("failover, worst")?]),
        row("instructions per command, leader", [hundreds(rust("instructions per entry, leader")?)]),
        row("instructions per command, follower", [hundreds(rust("instructions per entry, follower")?)]),
    ])
}

fn rust_nodes() -> Result<Table> {
    let ram = "all RAM, the deepest stack included";
    Ok(sizes([
        ("polled node on CAN, Cortex-M0: flash", small("all flash, on a Cortex-M0")?),
        ("polled node on CAN, Cortex-M0: RAM", small(ram)?),
        ("async node on Ethernet, Cortex-M3: flash", rust("image: all flash")?),
        ("async node on Ethernet, Cortex-M3: RAM", rust(ram)?),
        ("`quoring-core` with an engine, Cortex-M0: flash", small("the core alone: all flash, on a Cortex-M0")?),
        ("`quoring-core` with an engine, Cortex-M3: flash", small("the core alone: all flash, on a Cortex-M3")?),
        ("witness on a serial line, Cortex-M0: flash", rust("the witness itself, on a Cortex-M0: all flash")?),
        ("witness on a serial line, Cortex-M0: RAM", rust(&format!("the witness itself: {ram}"))?),
    ]))
}

fn rust_features() -> Result<Table> {
    let added = |with: &str| anyhow::Ok(rust(&format!("with {with}: all flash"))? - rust("image: all flash")?);
    let lamp = |with| value("chips", &format!("`nrf52840`{with}"), "flash");
    let typed = |name| value("budget typed", name, "today");
    Ok(sizes([
        ("authentication: flash", added("sealed links")?),
        ("authentication: RAM", added_by_authentication("all RAM, the deepest stack included")?),
        ("`digests`: flash", added("a comparison of the states")?),
        ("`membership`: flash", added("changes of members")?),
        ("`recording`, with the features that it enables: flash", added("a recording")?),
        ("`session-guard`, in the example `nrf52840`: flash", lamp(" with `session-guard`")? - lamp("")?),
        ("`time`, with `versions`: flash", added("versions and time stamps")?),
        ("`typed`, for a small state: flash", typed("a small typed state: added flash")?),
        ("`typed`, for a 2 kB state: stack to restore it", typed("a typed state of 2 kB: deepest stack to restore")?),
        ("`versions`: flash", added("versions of commands")?),
        ("`witness`: flash", added("support for a witness")?),
    ]))
}

fn c_memory() -> Result<Table> {
    let node = |with| c(&format!("five functions and `QUORING_NO_KEY`, library {with} both: all flash"));
    let controller = c("the controller in place of the five functions: all flash")?;
    let service = c("the controller in place of the five functions, with the service: all flash")?;
    Ok(sizes([
        ("RAM of one of three nodes with 256-byte messages", c("`quoring_memory`")?),
        ("stack of `quoring_start`", c("deepest stack of `quoring_start`")?),
        ("stack of `quoring_start` with a key", c("with a key: deepest stack of `quoring_start`")?),
        ("flash of a node, library without `QUORING_KEY` and `QUORING_MEMBERS`", node("without")?),
        ("flash that the controller adds to a node", controller - node("with")?),
        ("flash that `quoring_add_service` adds to the controller", service - controller),
        ("flash of the example `pump`, STM32G0B1", c("the example `pump`, on an STM32G0B1: all flash")?),
        ("flash of a witness on CAN with its drivers, STM32F407", c("the witness of `battery`: all flash")?),
        ("flash of the actuator's guard, Cortex-M0", c("the guard, on a Cortex-M0: all flash")?),
    ]))
}

fn failover() -> Result<Table> {
    let columns = ["power losses", "failover, median", "failover, worst", "handover, median"];
    let mut table = vec![row("bus and location of the log", columns)];
    for bus in ["500 kbit/s, idle", "500 kbit/s, half full", "CAN FD, idle"] {
        for bank in ["separate bank", "shared bank"] {
            let cells = columns.map(|column| cell("failover", &format!("{bus} | {bank}"), column));
            table.push(row(&format!("{bus}, {bank}"), cells.into_iter().collect::<Result<Vec<_>>>()?));
        }
    }
    Ok(table)
}

fn speed() -> Result<Table> {
    let leader = "instructions per entry, leader";
    let on_linux = value("stores", "from the kill of the leader to a write, ms", "`quoring serve`")?;
    Ok(vec![
        row("measurement", ["result"]),
        row("Rust leader: instructions per command", [hundreds(rust(leader)?)]),
        row("Rust follower: instructions per command", [hundreds(rust("instructions per entry, follower")?)]),
        row("Rust leader: instructions that authentication adds", [hundreds(added_by_authentication(leader)?)]),
        row("C leader: instructions per command", [hundreds(c("instructions per command, leader: median")?)]),
        row("C follower: instructions per command", [hundreds(c("instructions per command, follower: median")?)]),
        row("x86-64: instructions of the core, relative to raft-rs", [ratios("Quoring: core, as", "raft-rs")?]),
        row("x86-64: instructions of a node, relative to openraft", [ratios("Quoring: whole nodes", "openraft")?]),
        row("Linux: time from killing the leader to the next write", [format!("{:.1} s", on_linux / 1000.0)]),
    ])
}

/// Returns the range of the ratios between the instruction counts of two libraries, over all loads.
fn ratios(ours: &str, theirs: &str) -> Result<String> {
    let table = read("instructions")?;
    let counts = |name: &str| {
        let row = table.iter().find(|row| row[0].starts_with(name)).with_context(|| format!("no counts of {name}"))?;
        // The last column counts allocations.
        anyhow::Ok(row[1..row.len() - 1].iter().map(|cell| number(cell)))
    };
    let mut ratios = Vec::from_iter(counts(ours)?.zip(counts(theirs)?).map(|(ours, theirs)| 100.0 * ours / theirs));
    ratios.sort_by(f64::total_cmp);
    Ok(format!("{:.0} to {:.0} %", ratios[0], ratios[ratios.len() - 1]))
}

fn added_by_authentication(name: &str) -> Result<f64> {
    Ok(rust(&format!("with sealed links: {name}"))? - rust(name)?)
}

fn rust(name: &str) -> Result<f64> {
    value("budget", name, "today")
}

fn small(name: &str) -> Result<f64> {
    value("budget small", name, "today")
}

fn c(name: &str) -> Result<f64> {
    value("budget c", name, "today")
}

fn value(table: &str, row: &str, column: &str) -> Result<f64> {
    let value = number(&cell(table, row, column)?);
    value.is_finite().then_some(value).with_context(|| format!("the table `{table}` has no number for `{row}`"))
}

/// Returns a cell of a report's table, given the first cells of its row and the head of its column.
fn cell(table: &str, row: &str, column: &str) -> Result<String> {
    let [_, text, _] = split(&report_with(table)?.1, table)?;
    let at = text.lines().next().and_then(|head| cells(head).iter().position(|name| name == column));
    let line = text.lines().find(|line| line.starts_with(&format!("| {row} |")));
    let cell = line.zip(at).and_then(|(line, at)| cells(line).into_iter().nth(at));
    cell.with_context(|| format!("the table `{table}` has no row `{row}` with a column `{column}`"))
}

fn sizes(rows: impl IntoIterator<Item = (&'static str, f64)>) -> Table {
    let rows = rows.into_iter().map(|(name, bytes)| row(name, [kb(bytes)]));
    [row("measurement", ["size"])].into_iter().chain(rows).collect()
}

/// Returns a size with its unit, and two or three significant digits.
fn kb(bytes: f64) -> String {
    match bytes {
        ..1000.0 => format!("{bytes} bytes"),
        ..10_000.0 => format!("{:.1} kB", bytes / 1000.0),
        _ => format!("{:.0} kB", bytes / 1000.0),
    }
}

fn hundreds(count: f64) -> String {
    figure((count / 100.0).round() * 100.0)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_generated_tables_and_the_chart_are_those_of_the_reports() {
        let pages = Vec::from_iter(stale_pages().unwrap().into_iter().map(|(page, _)| page));
        assert!(pages.is_empty(), "{pages:?} differ from benches/reports: run `cargo run -p quoring-results`");
    }
}
