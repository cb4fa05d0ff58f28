//! Explicit schedules for the mistakes that few seeds draw. The search's rules judge them.

use quoring::controller::Button;
use quoring::{Duration, Role};
use quoring_kit::ms;

use super::bench::Bench;
use super::careless::MISUSES;
use super::product::Equipment;
use super::{Outcome, run};

/// Longer than a repair must wait after the last leader.
const NO_LEADER: Duration = ms(12_000);

/// Runs a schedule on a commissioned machine, which the careful technician must then restore.
#[track_caller]
fn check(equipment: Equipment, schedule: impl FnOnce(&mut Bench)) {
    let outcome = run(&mut Bench::new(1, equipment, true), |bench| {
        bench.commission();
        schedule(bench);
    });
    assert_eq!(outcome, Outcome::Restored);
}

#[test]
fn a_faulty_button_never_erases_a_board_that_a_hold_erases() {
    check(Equipment::PLAIN, |bench| {
        bench.unplug(1);
        bench.wait(NO_LEADER);
        MISUSES.into_iter().for_each(|misuse| bench.misuse_button(1, Button::Erase, misuse));
        bench.hold(1, Button::Erase);
        assert_eq!(bench.lineages().counts.erases, 1);
    });
}

#[test]
fn erase_does_nothing_within_ten_seconds_of_the_last_leader() {
    check(Equipment::PLAIN, |bench| {
        bench.unplug(1);
        bench.hold(1, Button::Erase);
        assert_eq!(bench.lineages().counts.erases, 0);
    });
}

#[test]
fn a_majority_of_spares_allows_no_rescue_while_a_second_log_exists() {
    check(Equipment::FIVE_BOARDS, |bench| {
        (2..5).for_each(|board| bench.put_in_blank(board));
        bench.wait(NO_LEADER);
        bench.hold(0, Button::Begin);
    });
}

#[test]
fn spares_start_no_cluster_while_a_board_with_a_log_is_off() {
    check(Equipment::PLAIN, |bench| {
        bench.switch_off(2);
        (0..2).for_each(|board| bench.put_in_blank(board));
        bench.wait(NO_LEADER);
        bench.hold(0, Button::Begin);
        bench.wait(ms(5000));
        assert!(bench.machine.status(0).is_none(), "a spare has chosen a machine id:\n{}", bench.machine);
    });
}

#[test]
fn erase_works_beside_other_boards_on_a_board_from_another_slot() {
    check(Equipment::PLAIN, |bench| {
        bench.shelve(1);
        bench.await_redundancy();
        bench.put_in_used(2, 1);
        bench.wait(ms(5000));
        bench.hold(2, Button::Erase);
        assert!(bench.await_redundancy(), "the board has not joined:\n{}", bench.machine);
    });
}

/// Only the rescued board votes at that time, so the careful technician must rescue a spare.
#[test]
fn a_machine_survives_the_loss_of_the_rescued_board_before_the_spares_vote() {
    check(Equipment::PLAIN, |bench| {
        (1..3).for_each(|board| bench.put_in_blank(board));
        bench.wait(NO_LEADER);
        bench.hold(0, Button::Begin);
        bench.machine.run_until(|| bench.log(1).lineage.is_some());
        assert!(bench.lineages().is_adding_spares && bench.machine.status(0).is_some_and(|it| it.role == Role::Leader));
        bench.put_in_blank(0);
        bench.wait(NO_LEADER);
        bench.hold(1, Button::Begin);
    });
}
