//! The sizes that scripts measure. Each prints lines with a name and a number of bytes.

use std::process::Command;

use anyhow::{Context, Result};
use quoring_boards::figures::{FOOTPRINT, Mode, SizeTable, Unit};
use quoring_boards::setup;

const TABLES: SizeTable = SizeTable { page: FOOTPRINT, unit: Unit::Bytes };

/// Publishes the RAM of three examples of `Resources`.
pub(crate) fn resources(mode: Mode) -> Result<()> {
    let rows = [
        ("SMALLEST", "smallest useful node of three"),
        ("USUAL", "usual node of three"),
        ("OF_FIVE", "node of five with larger commands"),
    ];
    publish("benches/memory.sh", &rows, mode)
}

/// Publishes the sizes of Quoring as one C file.
pub(crate) fn one_file(mode: Mode) -> Result<()> {
    let rows = [("flash", "flash, all functions"), ("stack", "deepest stack, with the test program's own functions")];
    publish("tests/c/packages/one-file-size", &rows, mode)
}

/// Runs a script, and publishes its sizes. `rows` has the script's name and the row of each.
fn publish(script: &str, rows: &[(&str, &str)], mode: Mode) -> Result<()> {
    let printed = setup::run(&mut Command::new(setup::source(script)))?;
    for (name, row) in rows {
        let bytes = printed.lines().find_map(|line| line.strip_prefix(name)?.trim().parse().ok());
        TABLES.publish(row, &[bytes.with_context(|| format!("{script} printed no `{name}`"))?], mode)?;
    }
    Ok(())
}
