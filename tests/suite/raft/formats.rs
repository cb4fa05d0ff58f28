//! Checks that the examples on the pages of the formats change only with a new version.
//!
//! `tests/compat/examples.txt` has a line for each example: its page, the newest version of the
//! format when it was added, and its bytes. `REWRITE=1 cargo test --test raft formats` adds new
//! examples, and never changes or removes one.

use std::fs;

use quoring_core::sessions::{SessionTable, generations_in, has_log_state};
use quoring_core::{Generations, LogState};

const SAVED: &str = "tests/compat/examples.txt";
const PAGES: [&str; 4] = ["core/WIRE.md", "drivers/LINKS.md", "drivers/flash-log/STORE.md", "drivers/SNAPSHOT.md"];

fn read(name: &str) -> String {
    fs::read_to_string(format!("../../{name}")).expect(name)
}

/// Returns the versions that a page describes, according to the table in the guide.
fn versions(page: &str) -> Vec<u8> {
    let start = format!("| [{}]", page.rsplit('/').next().unwrap());
    let guide = read("drivers/guide/formats.md");
    let row = guide.lines().find(|line| line.starts_with(&start)).expect("a row for each page");
    row.split('|').nth(3).expect("a third column").split([' ', ',']).filter_map(|word| word.parse().ok()).collect()
}

/// Returns the blocks of a page that consist of hexadecimal digits, without their spaces.
fn examples(page: &str) -> Vec<String> {
    let text = read(page);
    let blocks = text.split("```").skip(1).step_by(2).filter_map(|block| block.split_once('\n'));
    let bodies = blocks.map(|(_, body)| body.split_whitespace().collect::<String>());
    bodies.filter(|body| body.chars().all(|c| c.is_ascii_hexdigit())).collect()
}

#[test]
fn an_example_stays_as_long_as_its_version() {
    let (saved, mut new) = (read(SAVED), String::new());
    for page in PAGES {
        let (versions, examples) = (versions(page), examples(page));
        let lines = saved.lines().filter_map(|line| line.strip_prefix(page)?.trim().split_once(' '));
        let current: Vec<_> = lines.filter(|(version, _)| versions.contains(&version.parse().unwrap())).collect();
        for (version, bytes) in &current {
            let is_there = examples.iter().any(|example| example == bytes);
            assert!(is_there, "{page} still describes version {version}, but this example has changed: {bytes}");
        }
        let newest = versions.iter().max().expect("a version");
        for example in examples.iter().filter(|example| current.iter().all(|(_, bytes)| bytes != example)) {
            new += &format!("{page} {newest} {example}\n");
        }
    }
    if std::env::var_os("REWRITE").is_some() {
        fs::write(format!("../../{SAVED}"), saved + &new).expect(SAVED);
    } else {
        assert!(new.is_empty(), "run this test with REWRITE=1 to add these examples to {SAVED}:\n{new}");
    }
}

#[test]
fn the_guide_names_the_version_that_nodes_send() {
    assert!(versions("core/WIRE.md").contains(&quoring_core::wire::VERSION));
}

#[test]
fn the_examples_of_snapshots_with_generations_match_the_code() {
    let generations = Generations::from_bytes(&[0, 2, 1]).unwrap();
    let examples = examples("drivers/SNAPSHOT.md");
    let [_, _, _, third, fourth, _, _] = &examples[..] else { panic!("an example has no test") };
    // Capability 4, command version 3, and 1 s.
    let state = [4, 3, 0, 0, 0x40, 0x42, 0x0F, 0, 0, 0, 0, 0];
    for (example, log) in [(third, [0; _]), (fourth, state)] {
        let mut buffer = [0; 128];
        let image =
            SessionTable::new(&mut []).write_image_with(&LogState::decode(&log), &generations, &mut 0, &mut buffer);
        assert_eq!(String::from_iter(image.iter().map(|byte| format!("{byte:02x}"))), *example);
        assert_eq!(generations_in(image), Some(generations));
        assert_eq!(has_log_state(*image.first_chunk().unwrap()), log == state);
    }
}
