//! The updates that the guide describes: a trial, its rollback, and a migration.
#![allow(unreachable_pub, reason = "each module stands for a product's library")]

mod migrated;
mod v1;

use doser as v0;
// ANCHOR: update
use quoring::controller::{Cycle, Settings};
use quoring::{Duration, testing::Machine, typed::TypedState};

/// Updates the standbys, and then the active board.
fn roll_out<S: TypedState + Default + 'static>(
    machine: &Machine<v0::Doser>,
    settings: Settings<S>,
    control: fn(&mut Cycle<S>),
) {
    let first = machine.active().unwrap();
    for board in [1, 2, 0].map(|offset| (first + offset) % 3) {
        if machine.active() == Some(board) {
            machine.hand_over(board);
        }
        machine.install(board, settings, control);
        run_until_redundant(machine);
    }
}

fn run_until_redundant(machine: &Machine<v0::Doser>) {
    machine.run_until_ready();
    machine.run_for(Duration::from_secs(1)); // the active board notices changes late
    let report = || machine.report(machine.active()?);
    machine.run_until(|| report().is_some_and(|report| report.wait.is_none()));
}

fn dose(machine: &Machine<v0::Doser>, seconds: u8) {
    machine.send(0x210, &[seconds]);
    machine.run_for(Duration::from_secs(10));
}

#[test]
fn a_trial_can_be_rolled_back_and_the_final_firmware_adds_up_the_seconds() {
    let machine = Machine::new(v0::SETTINGS, v0::control);
    machine.set_input(v0::FLOW, &[10], Duration::from_millis(100));
    machine.commission();
    dose(&machine, 2);

    roll_out(&machine, v1::TRIAL, v1::control);
    dose(&machine, 3);
    assert_eq!(machine.state_as::<v1::Doser>().total_seconds, 0); // the version is frozen

    roll_out(&machine, v0::SETTINGS, v0::control); // the rollback
    assert_eq!(machine.state().doses, 2);

    roll_out(&machine, v1::FINAL, v1::control);
    machine.replace(0); // the spare gets the firmware of the board that it replaces
    run_until_redundant(&machine);
    dose(&machine, 4);
    let doser = machine.state_as::<v1::Doser>();
    assert_eq!((doser.doses, doser.total_seconds), (3, 4));
}
// ANCHOR_END: update

fn commissioned() -> Machine<v0::Doser> {
    let machine = Machine::new(v0::SETTINGS, v0::control);
    machine.set_input(v0::FLOW, &[10], Duration::from_millis(100));
    machine.commission();
    machine
}

#[test]
fn a_board_that_is_rolled_back_too_far_halts_and_keeps_its_log() {
    use quoring::{Halt, controller::Reason};

    let machine = commissioned();
    roll_out(&machine, v1::FINAL, v1::control);
    dose(&machine, 4);
    machine.install(1, v0::SETTINGS, v0::control);
    machine.run_for(Duration::from_secs(5));
    let reason = machine.report(1).and_then(|report| report.reason);
    assert!(matches!(reason, Some(Reason::Halted(Halt::Firmware { .. }))), "{reason:?}");

    machine.install(1, v1::FINAL, v1::control);
    machine.run_until_ready();
    machine.send(0x211, &[]);
    machine.run_until(|| machine.state_as::<v1::Doser>().total_seconds == 0);
}

#[test]
fn a_rolling_update_has_no_failover() {
    let machine = commissioned();
    let start = machine.now();
    roll_out(&machine, v1::TRIAL, v1::control);
    roll_out(&machine, v0::SETTINGS, v0::control);
    let frames = machine.frames_after(0x202, start);
    let pauses = frames.windows(2).map(|pair| pair[1].time - pair[0].time);
    assert!(pauses.max().unwrap() < machine.election_timeout());
}

#[test]
fn a_rolling_update_ends_a_running_dose() {
    let machine = commissioned();
    dose(&machine, 200);
    assert!(machine.is_pin_on());
    roll_out(&machine, v0::SETTINGS, v0::control);
    assert!(!machine.is_pin_on() && machine.state().until.is_some());
}

#[test]
fn a_migration_can_be_rolled_back_until_the_version_rises() {
    let machine = commissioned();
    let stop_a_dose = || [60, 0].map(|seconds| dose(&machine, seconds));
    roll_out(&machine, migrated::TRIAL, migrated::control);
    stop_a_dose();
    roll_out(&machine, v0::SETTINGS, v0::control);
    assert_eq!(machine.state().doses, 1);

    roll_out(&machine, migrated::FINAL, migrated::control);
    stop_a_dose();
    let counts = machine.state_as::<migrated::Doser>().counts;
    assert_eq!((counts.doses, counts.stops), (2, 1));
}

#[test]
fn the_migration_survives_random_faults() {
    // ANCHOR: check
    use quoring::{testing::check_typed_update, typed::Replica};

    let command = |random: u64| match random % 4 {
        0 => v0::Command::Stop,
        _ => v0::Command::Dose { seconds: (random >> 8) as u8 },
    };
    check_typed_update(
        Replica::<_, 64>::new(v0::Doser::default()),
        Replica::<_, 64>::new(migrated::Doser::default()),
        1,       // the new command version
        command, // makes an old command from a random number
        command, // makes a new one
        1..=3,   // seeds
    );
    // ANCHOR_END: check
}
