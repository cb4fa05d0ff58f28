//! The example `regulator`.

use quoring_kit::{Ended, STEADY, assert_figures_published};

use crate::client::example;

/// The example itself fails on split brain, or if a board drives an older value.
#[test]
fn the_regulator_holds_its_plant_through_power_cuts_and_handovers() {
    let picture = concat!(env!("CARGO_TARGET_TMPDIR"), "/regulator.svg");
    let ended = Ended::run(&mut example("regulator", &[picture]), b"").assert(0, &[]);
    let (tables, _) = ended.output.rsplit_once("\n\n").expect("two tables and a sentence");
    assert_figures_published(include_str!("../../examples/regulator/README.md"), tables, STEADY);
    assert!(std::fs::read_to_string(picture).unwrap().contains("<polyline"));
}
