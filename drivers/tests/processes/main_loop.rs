//! The example `main_loop`.

use quoring_kit::Ended;

use crate::example;

#[test]
fn another_controller_takes_over_with_the_same_position() {
    let ended = Ended::run(&mut example("main_loop", &[]), b"").assert(0, &[]);
    let lines = ended.output.lines().filter_map(|line| line.split_once(", ")?.1.split_once(" drives the valve at "));
    let (drivers, positions): (Vec<&str>, Vec<&str>) = lines.unzip();
    assert_eq!(positions, ["40 %", "40 %", "75 %"]);
    assert_ne!(drivers[0], drivers[1]);
}
