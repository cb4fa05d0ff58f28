//! Links the example programs of `drivers/examples/chips`, and measures their flash and RAM.
//!
//! ```text
//! chips [FOLDER...]            prints their rows of the footprint report, by default all
//! chips --check [FOLDER...]    fails if one of those rows is out of date; `budget` updates them
//! ```

#[cfg(not(unix))]
fn main() -> anyhow::Result<()> {
    anyhow::bail!("this program needs Linux or another Unix")
}

#[cfg(unix)]
fn main() -> anyhow::Result<()> {
    use anyhow::Context;
    use quoring_boards::{chips, figures::Mode};

    let arguments = Mode::parse(std::env::args().skip(1)).filter(|(mode, _)| *mode != Mode::Write);
    let (mode, names) = arguments.context("usage: chips [--check] [FOLDER...]")?;
    chips::publish(&if names.is_empty() { chips::names()? } else { names }, mode)
}
