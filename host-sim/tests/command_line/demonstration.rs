//! `quoring` without a command.

use quoring_kit::assert_contains;

use crate::common::{Expected, path, quoring, read};

#[test]
fn the_story_fits_one_screen_and_each_fault_has_its_sequel() {
    let text = quoring("").text(0);
    let narrative = [
        "is elected as the leader",
        "loses power",
        "is now active",
        "has power again",
        "is unplugged",
        "switches its output off",
        "is now active",
        "is plugged in again",
        "All boards lose power",
        "All boards have power again",
        "is now active",
        "blank flash",
        "has recovered all commands",
        "Nothing was lost",
        "allocated 0 bytes",
        "no check failed",
        "quoring-timeline.html",
    ];
    let mut rest = text.as_str();
    for words in narrative {
        rest = rest.split_once(words).unwrap_or_else(|| panic!("\"{words}\" is missing or too early:\n{text}")).1;
    }
    assert!(text.lines().count() <= 30, "{text}");
    assert_contains(&String::from_utf8(read("quoring-timeline.html")).unwrap(), &["output lease", "No check failed"]);
}

#[test]
fn the_counters_are_in_the_json_even_if_the_timeline_cannot_be_written() {
    let ended = quoring("--json --timeline missing/run.html").assert(0, &["cannot write", "--timeline"]);
    let result = ended.json(0);
    assert_eq!(result["run"]["faults"]["replaced_boards"], 1);
    assert_eq!(result["run"]["faults"]["power_losses"], 1);
    assert_eq!(result["sweep"]["runs"], 60);
    assert!(!path("quoring-timeline.html").exists());
}
