//! The example programs for boards that people own.

use std::fs;
use std::process::Command;

use anyhow::Result;
use quoring_boards::setup::{self, built, source};

/// The longest program, in lines.
const LINES: usize = 105;

/// covers: F1
#[test]
fn an_example_is_one_short_file_and_needs_no_private_crate() {
    let entries = fs::read_dir(source("drivers/examples/chips")).unwrap().map(|entry| entry.unwrap().path());
    let examples: Vec<_> = entries.filter(|path| path.join("src/main.rs").exists()).collect();
    assert_eq!(examples.len(), 7);
    for example in examples {
        let name = example.display();
        assert_eq!(fs::read_dir(example.join("src")).unwrap().count(), 1, "{name} is one file");
        let lines = fs::read_to_string(example.join("src/main.rs")).unwrap().lines().count();
        assert!(lines <= LINES, "{name} has {lines} lines");
        let manifest = fs::read_to_string(example.join("Cargo.toml")).unwrap();
        let private: Vec<_> = manifest.lines().filter(|line| line.contains("path =")).collect();
        assert!(matches!(private[..], [line] if line.starts_with("quoring = ")), "{name} depends on {private:?}");
    }
}

/// The drivers of each chip take a minute to build, so only a long run links all examples.
/// covers: F1
#[test]
#[ignore = "run by `.ci/run chips`"]
fn the_examples_have_the_sizes_of_the_readme_and_that_for_the_pico_runs() -> Result<()> {
    let only = (!setup::is_long()).then_some("pico");
    print!("{}", setup::run(Command::new(env!("CARGO_BIN_EXE_chips")).arg("--check").args(only))?);
    let image = built("chips/thumbv6m-none-eabi/release/pico");
    print!("{}", setup::run(Command::new("node").arg(source("tests/boards/pico/emulate.js")).arg(image))?);
    Ok(())
}
