//! Links the example programs of `drivers/examples/chips`, and measures their flash and RAM.
//!
//! ```text
//! chips [FOLDER...]            prints the table of the README there, by default with all examples
//! chips --check [FOLDER...]    fails if a number of that table is out of date
//! chips --write [FOLDER...]    puts the numbers into that table
//! ```

#[cfg(not(unix))]
fn main() -> anyhow::Result<()> {
    anyhow::bail!("this program needs Linux or another Unix")
}

#[cfg(unix)]
fn main() -> anyhow::Result<()> {
    use anyhow::Context;
    use quoring_boards::{chips, figures::Mode};

    let (mode, names) =
        Mode::parse(std::env::args().skip(1)).context("usage: chips [--check | --write] [FOLDER...]")?;
    chips::publish(&if names.is_empty() { chips::names()? } else { names }, mode)
}
