//! The example `pointers`.

use quoring_kit::{Ended, assert_contains};

use crate::example;

#[test]
fn each_pointer_passes_the_commands_of_a_stream_in_its_turn() {
    let ended = Ended::run(&mut example("pointers", &[]), b"").assert(0, &[]);
    assert_contains(&ended.output, &["applied committed flushed accepted", "3 commands have taken effect"]);
    let numbers = |line: &str| line.split_whitespace().flat_map(str::parse).collect::<Vec<u64>>().try_into().ok();
    let rows: Vec<[u64; 4]> = ended.output.lines().filter_map(numbers).collect();
    for &[applied, committed, flushed, accepted] in &rows {
        assert!(applied <= committed.min(flushed) && committed.max(flushed) <= accepted, "{rows:?}");
    }
    assert!((0..4).all(|pointer| rows.is_sorted_by_key(|row| row[pointer])), "no pointer moves back: {rows:?}");

    let end = rows[0][3] + 3;
    assert_eq!(rows.last(), Some(&[end; 4]));
    let arrivals = [3, 2, 1, 0].map(|pointer| rows.iter().position(|row| row[pointer] == end));
    assert!(arrivals.is_sorted_by(|before, after| before < after), "each one moves by itself: {rows:?}");
}
