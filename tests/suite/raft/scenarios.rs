//! Plays the scripts in `tests/scenarios`, and compares what they show with the files. With
//! `REWRITE=1` it writes the files instead. Read the whole diff before you commit it.

use std::fs;

use quoring_kit::assert_recorded;
use quoring_tests::catch;
use quoring_tests::script::play;

#[test]
fn every_script_shows_what_it_contains() {
    let paths =
        Vec::from_iter(fs::read_dir("../scenarios").expect("the scripts").map(|file| file.expect("a file").path()));
    let failures = paths.iter().filter_map(|path| {
        let error = catch(|| {
            let script = fs::read_to_string(path).expect("a script");
            assert!(script.starts_with("# Scenario"), "the title names the number in REQUIREMENTS.md");
            assert_recorded(&path.to_string_lossy(), &play(&script));
        });
        Some(format!("{}: {}\n", path.display(), error.err()?))
    });
    let failures: String = failures.collect();
    assert!(paths.len() > 50 && failures.is_empty(), "{failures}");
}
