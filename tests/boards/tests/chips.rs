//! The example programs for boards that people own.

use crate::*;

/// The longest program, in lines.
const LINES: usize = 110;

#[test]
fn an_example_is_one_short_file_and_needs_no_private_crate() {
    let entries = fs::read_dir(source("drivers/examples/chips")).unwrap().map(|entry| entry.unwrap().path());
    let examples: Vec<_> = entries.filter(|path| path.join("src/main.rs").exists()).collect();
    assert_eq!(examples.len(), 9);
    for example in examples {
        let name = example.display();
        // A port of `Board` is a library beside its program.
        let is_port = example.join("src/lib.rs").exists();
        assert!(is_port || fs::read_dir(example.join("src")).unwrap().count() == 1, "{name} is one file");
        let lines = fs::read_to_string(example.join("src/main.rs")).unwrap().lines().count();
        assert!(lines <= LINES, "{name} has {lines} lines");
        let manifest = fs::read_to_string(example.join("Cargo.toml")).unwrap();
        // These crates stand for the user's own product.
        let is_product = |line: &str| ["doser = ", "cold-room = ", "table = "].iter().any(|it| line.starts_with(it));
        let private: Vec<_> = manifest.lines().filter(|line| line.contains("path =") && !is_product(line)).collect();
        assert!(matches!(private[..], [line] if line.starts_with("quoring = ")), "{name} depends on {private:?}");
    }
}

#[test]
fn a_debug_probe_neither_halts_an_example_at_a_reset_nor_blocks_its_log() {
    for entry in fs::read_dir(source("drivers/examples/chips")).unwrap() {
        let example = entry.unwrap().path();
        for (file, tool, setting) in [
            (".cargo/config.toml", "probe-rs run", "--no-catch-reset"),
            ("Cargo.toml", "defmt-rtt", "disable-blocking-mode"),
        ] {
            let text = fs::read_to_string(example.join(file)).unwrap_or_default();
            assert!(!text.contains(tool) || text.contains(setting), "{} needs {setting}", example.display());
        }
    }
}
