//! Explicit schedules for the search's only expected failure: a majority of boards from before a
//! rescue continues as a second cluster. Each has a twin that follows the guide's rule.

use quoring::controller::Button;
use quoring_kit::ms;

use super::bench::Bench;
use super::product::Equipment;
use super::{Outcome, run};

const USED: [usize; 2] = [1, 2];

fn shelve_foreign_boards(bench: &mut Bench) {
    bench.shelve_another_machine();
    bench.commission();
}

fn shelve_boards_before_a_rescue(bench: &mut Bench) {
    bench.commission();
    USED.into_iter().for_each(|board| bench.shelve(board));
    bench.wait(ms(12_000));
    bench.hold(0, Button::Begin);
    assert!(bench.await_redundancy(), "the rescue has failed:\n{}", bench.machine);
}

fn connect_used_boards(bench: &mut Bench) {
    USED.into_iter().for_each(|board| bench.put_in_used(board, board));
    bench.wait(ms(10_000));
}

fn connect_erased_boards(bench: &mut Bench) {
    for board in USED {
        bench.unplug(board);
        bench.put_in_used(board, board);
    }
    bench.erase_boards(|_, board| USED.contains(&board));
    bench.wait(ms(10_000));
}

fn outcome(schedule: [fn(&mut Bench); 2]) -> Outcome {
    let mut bench = Bench::new(1, Equipment::PLAIN, true);
    run(&mut bench, |bench| schedule.into_iter().for_each(|step| step(bench)))
}

#[test]
fn two_boards_of_another_machine_do_not_drive() {
    assert_eq!(outcome([shelve_foreign_boards, connect_used_boards]), Outcome::Restored);
    assert_eq!(outcome([shelve_foreign_boards, connect_erased_boards]), Outcome::Restored);
}

#[test]
fn two_boards_from_before_a_rescue_continue_as_a_second_cluster_unless_erased() {
    assert_eq!(outcome([shelve_boards_before_a_rescue, connect_used_boards]), Outcome::UsedMajority);
    assert_eq!(outcome([shelve_boards_before_a_rescue, connect_erased_boards]), Outcome::Restored);
}
