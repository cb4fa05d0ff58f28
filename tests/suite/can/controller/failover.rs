//! Which board is active after each fault.

use std::cell::Cell;
use std::rc::Rc;

use super::*;

/// The lease of the old board, and an election that is repeated at most once.
const FAILOVER: Duration = TIMEOUT.times(3);

#[test]
fn another_board_takes_over_after_each_fault_and_the_old_one_returns_as_a_standby() {
    type Step = fn(&Machine<Pump>, usize);
    let faults: [(Step, Step); 5] = [
        (Machine::cut_power, Machine::restore_power),
        (Machine::unplug, Machine::plug),
        (Machine::hang, |_, _| {}),
        (Machine::replace, |_, _| {}),
        (|machine, board| machine.block_input(board, FLOW), |machine, board| machine.unblock_input(board, FLOW)),
    ];
    let (machine, _) = running(1);
    for (number, (fault, repair)) in faults.into_iter().enumerate() {
        let [old, ..] = roles(&machine);
        fault(&machine, old);
        // A board that has restarted may win the election itself.
        machine.run_until(|| machine.active() != Some(old));
        let time = failover(&machine, if number == 2 { usize::MAX } else { old });
        assert!(time < FAILOVER, "fault {number}: {time:?}");
        let [new, ..] = roles(&machine);
        repair(&machine, old);
        machine.run_until_ready();
        assert_stays(&machine, seconds(2), || machine.active() == Some(new) && machine.is_pin_on());
    }
}

#[test]
fn the_fault_of_a_standby_board_does_not_interrupt_the_output() {
    let (machine, [active, standby, _]) = running(2);
    for fault in [restart, Machine::hang, Machine::replace, Machine::unplug] {
        fault(&machine, standby);
        assert_stays(&machine, seconds(5), || {
            machine.is_pin_on() && machine.output(SPEED) == Some(vec![active as u8, 7])
        });
    }
}

#[test]
fn the_timer_ends_the_pin_of_a_hung_board_and_the_watchdog_restarts_it() {
    let (machine, [active, one, other]) = running(3);
    [one, other].into_iter().for_each(|board| machine.cut_power(board));
    machine.hang(active);
    assert!(machine.run_until(|| !machine.is_pin_on()) < TIMEOUT);
    assert!(machine.report(active).is_some(), "the reset comes later");
    assert!(machine.run_until(|| machine.report(active).is_none()) < seconds(1));
    machine.run_until(|| machine.status(active).is_some());
}

#[test]
fn no_board_drives_without_a_required_input() {
    let (machine, _) = running(4);
    machine.silence_input(FLOW);
    assert!(machine.run_until(|| !machine.is_pin_on()) < ms(400));
    machine.run_for(ms(200));
    assert_stays(&machine, seconds(3), || !machine.is_pin_on() && machine.output(SPEED).is_none());
    for board in 0..3 {
        assert_eq!(reason(&machine, board), Some(Reason::MissingInput(0x182)));
        assert!(!machine.health(board).unwrap().is_fit);
        assert_eq!(machine.last_frame(HEALTH + 8 + board as u32), Some(vec![1, 1, 0, 0, 0x82, 1, 0, 0]));
    }
    machine.set_input(FLOW, &[9], SENSOR_PERIOD);
    assert!(failover(&machine, usize::MAX) < TIMEOUT);
    assert_eq!(machine.output(SPEED).unwrap()[1], 9);
}

#[test]
fn the_output_moves_to_the_board_that_hears_a_monitored_input_and_stays_if_none_does() {
    let (machine, [first, deaf, hearing]) = running(5);
    machine.block_input(deaf, DRIVE);
    machine.block_input(first, DRIVE);
    assert!(failover(&machine, first) < FAILOVER);
    assert_eq!(machine.active(), Some(hearing));
    assert_eq!((reason(&machine, first), warning(&machine, first)), (None, Some(Warning::SilentDevice(0x183))));

    machine.silence_input(DRIVE);
    assert_stays(&machine, seconds(5), || machine.active() == Some(hearing) && machine.is_pin_on());
}

#[test]
fn a_drive_that_answers_only_when_commanded_is_started_and_survives_a_failover() {
    let machine = blank(SETTINGS, 5);
    machine.set_reply(DRIVE, &[1], SENSOR_PERIOD, SPEED);
    machine.run_for(seconds(1));
    assert_eq!(warning(&machine, 0), Some(Warning::SilentDevice(0x183)));
    machine.commission();
    let [first, standby, _] = switch_on(&machine);
    machine.run_until(|| warning(&machine, standby).is_none());
    machine.cut_power(first);
    assert!(failover(&machine, first) < FAILOVER);
    machine.run_until(|| warning(&machine, standby).is_none());
}

#[test]
fn a_board_whose_own_check_fails_stops_driving_at_once() {
    let failing = Rc::new(Cell::new(None));
    let seen = Rc::clone(&failing);
    let machine = blank_with(SETTINGS, 6, move |board| {
        let failing = Rc::clone(&seen);
        Box::new(move |cycle| {
            control(cycle);
            if failing.get() == Some(board) {
                cycle.unfit();
            }
        })
    });
    machine.commission();
    let [active, ..] = switch_on(&machine);
    failing.set(Some(active));
    assert!(machine.run_until(|| !machine.is_pin_on()) <= ms(21));
    assert!(failover(&machine, active) < FAILOVER);
    assert_eq!(reason(&machine, active), Some(Reason::OwnCheck));
    failing.set(None);
    assert!(machine.run_until(|| reason(&machine, active).is_none()) <= ms(21));
}

#[test]
fn the_next_board_waits_for_a_slow_load_to_go_off() {
    const SLOW: Duration = ms(400);
    let faults: [fn(&Machine<Pump>, usize); 4] = [
        Machine::unplug,
        Machine::cut_power,
        |machine, board| machine.block_input(board, FLOW),
        |machine, board| machine.block_input(board, DRIVE),
    ];
    for (seed, fault) in (0..).zip(faults) {
        let machine = blank(SETTINGS.with_release(SLOW), seed);
        machine.commission();
        let [active, ..] = switch_on(&machine);
        machine.run_for(seconds(2));
        fault(&machine, active);
        machine.run_until(|| !machine.is_pin_on());
        assert!(failover(&machine, active) >= SLOW, "fault {seed}");
    }
}

#[test]
fn machines_of_other_sizes_and_on_other_buses_fail_over() {
    let fd = CanConfig::extended(0x1_0000, 500_000).with_fd().with_data_bit_rate(2_000_000);
    for settings in [settings(5, BUS), settings(3, fd), SETTINGS.with_election_timeout(ms(200))] {
        let machine = blank(settings, 7);
        machine.commission();
        let [active, ..] = switch_on(&machine);
        machine.cut_power(active);
        assert!(failover(&machine, active) < FAILOVER, "{settings:?}");
    }
}
