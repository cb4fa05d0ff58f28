//! The tables of sizes in the manual for C.

use std::fs;

use anyhow::{Context, Result, ensure};
use quoring_boards::c::{self, Features};
use quoring_boards::{Image, setup};
use quoring_results::{has_grown, number};

use crate::Extent;

/// The rows of additions, and their names in `additions.c` and `sizes.c`.
const ADDITIONS: [(&str, &str); 8] = [
    ("`quoring_add_can`", "CAN"),
    ("`quoring_add_sealed_can`", "SEALED_CAN"),
    ("`quoring_add_rs485`", "RS485"),
    ("`quoring_add_time` and `quoring_local_deadline`", "TIME"),
    ("`quoring_add_versions`", "VERSIONS"),
    ("`quoring_add_digests`", "DIGESTS"),
    ("`quoring_add_witness`", "WITNESS"),
    ("`quoring_waits_for`, with all texts", "TEXTS"),
];

/// The rows of whole programs, with their images and libraries.
const PROGRAMS: [(&str, &str, Features); 6] = [
    ("a node", "least", Features::All),
    ("a node, library without time, digests and witness", "least", Features::OnlyKeysAndMembers),
    ("a node on CAN with time", "CAN-TIME", Features::All),
    ("a node on CAN with time, small library for the Cortex-M0", "CAN-TIME", Features::Small),
    ("a witness", "NO_NODE-WITNESS", Features::All),
    ("a witness on CAN", "NO_NODE-WITNESS-CAN", Features::All),
];

/// The tables show multiples of so many bytes.
const STEP: u64 = 100;

/// Prints the rows, and checks or writes them if `flag` says so.
pub(crate) fn measure(flag: &[&str]) -> Result<()> {
    let path = setup::source("drivers/guide/c.md");
    let mut manual = fs::read_to_string(&path)?;
    for (name, sizes) in rows(Extent::of(flag))? {
        let cells: Vec<_> = sizes.iter().map(|bytes| format!("{:.1}", *bytes as f64 / 1000.0)).collect();
        let measured = format!("| {name} | {} |", cells.join(" | "));
        println!("{measured}");
        let stated = manual.lines().rfind(|line| line.starts_with(&format!("| {name} |")));
        let stated = stated.with_context(|| format!("the manual has no row `{name}`"))?;
        for (cell, bytes) in stated.split('|').skip(2).zip(sizes) {
            let limit = (number(cell.trim()) * 1000.0) as u64 + STEP;
            ensure!(
                flag != ["--check"] || !has_grown(bytes, limit),
                "the manual says {stated}: update it with `--write`"
            );
        }
        manual = manual.replace(stated, &measured);
    }
    if flag == ["--write"] {
        fs::write(path, manual)?;
    }
    Ok(())
}

/// Returns each row with its flash, and an addition also with its RAM.
fn rows(extent: Extent) -> Result<Vec<(&'static str, Vec<u64>)>> {
    let memory = c::measure(&c::build("sizes", Features::All)?, &[])?;
    let least = flash("least", Features::All)?;
    let mut rows = Vec::new();
    for (name, image) in ADDITIONS {
        rows.push((name, vec![flash(image, Features::All)? - least, memory.get(image).copied().unwrap_or(0)]));
    }
    for (name, image, features) in PROGRAMS {
        if extent == Extent::All || features != Features::OnlyKeysAndMembers {
            rows.push((name, vec![flash(image, features)?]));
        }
    }
    Ok(rows)
}

fn flash(image: &str, features: Features) -> Result<u64> {
    Ok(Image::open(&c::build(image, features)?)?.sizes().flash())
}
