//! The example programs for boards that people own. The gate links them (`.ci/run chips`).

use std::fs;
use std::path::{Path, PathBuf};

/// The longest program, in lines.
const LINES: usize = 105;

/// Returns the folders of the examples.
fn examples() -> Vec<PathBuf> {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../drivers/examples/chips");
    let entries = fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().path());
    entries.filter(|path| path.join("src/main.rs").exists()).collect()
}

/// covers: F1
#[test]
fn an_example_is_one_short_file_and_needs_no_private_crate() {
    assert_eq!(examples().len(), 7);
    for example in examples() {
        let name = example.display();
        assert_eq!(fs::read_dir(example.join("src")).unwrap().count(), 1, "{name} is one file");
        let lines = fs::read_to_string(example.join("src/main.rs")).unwrap().lines().count();
        assert!(lines <= LINES, "{name} has {lines} lines");
        let manifest = fs::read_to_string(example.join("Cargo.toml")).unwrap();
        let private: Vec<_> = manifest.lines().filter(|line| line.contains("path =")).collect();
        assert!(matches!(private[..], [line] if line.starts_with("quoring = ")), "{name} depends on {private:?}");
    }
}

/// covers: F1
#[test]
fn the_gate_links_every_example() {
    let source = include_str!("../src/bin/chips.rs");
    for example in examples() {
        let name = example.file_name().unwrap().to_str().unwrap();
        assert!(source.contains(&format!("[\"{name}\", ")), "{name} is not linked");
    }
    let gate = include_str!("../../../.ci/run");
    assert!(gate.contains("budget chips") && gate.contains("pico/emulate.js"), "the gate has a step for them");
}
