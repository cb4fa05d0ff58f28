//! The data of a missing input has no effect, and the board that misses the fewest inputs drives.

use std::cell::Cell;

use quoring::Instant;
use quoring_kit::leak;

use super::*;

const LEVEL: Input = Input::optional(0x184, 1, seconds(3));
const RAIN: Input = Input::monitored(0x185, 1, ms(300));
const WIND: Input = Input::monitored(0x186, 1, ms(300));
const HORN: Output = Output::once(0x205, 1);

fn reading(input: Input, seed: u64, control: impl Fn(&mut Cycle<'_, Pump>) + Copy + 'static) -> Machine<Pump> {
    let settings = SETTINGS.with_inputs(leak([input])).with_outputs(&[SPEED, HORN]);
    let machine = blank_with(settings, seed, move |_| Box::new(control));
    machine.set_input(input, &[50], seconds(1));
    machine.commission();
    machine
}

fn each_kind() -> [Input; 3] {
    [Input::optional, Input::monitored, Input::required].map(|kind| kind(0x184, 1, seconds(3)))
}

#[test]
fn zeros_and_old_data_that_were_read_without_asking_have_no_effect() {
    for (seed, input) in (0..).zip(each_kind()) {
        let machine = reading(input, seed, move |cycle| {
            let level = cycle.data(input)[0];
            cycle.drive_pin();
            cycle.set(SPEED, &[level, 0]);
            if level == 0 {
                cycle.send_once(HORN, &[1]);
                cycle.submit(Command::Switch(true));
            }
        });
        for boards in [0..1, 1..2, 2..3, 0..3] {
            boards.for_each(|board| restart(&machine, board));
            machine.run_for(ms(4137));
            assert!(machine.is_pin_on(), "it runs once the frames arrive:\n{machine}");
        }
        machine.silence_input(input);
        machine.run_for(ms(3200));
        assert_stays(&machine, seconds(3), || !machine.is_pin_on());
        assert!(matches!(reason(&machine, 0), Some(Reason::UncheckedInput(0x184) | Reason::MissingInput(0x184))));

        (0..3).for_each(|board| restart(&machine, board));
        assert_stays(&machine, seconds(8), || !machine.is_pin_on());
        assert!(!machine.state().is_on && machine.frames(0x205).is_empty());
        assert!(machine.frames(0x202).iter().all(|frame| frame.data()[0] == 50));
    }
}

#[test]
fn an_optional_input_goes_missing_and_a_product_that_asks_keeps_running() {
    let is_missing: &Cell<bool> = leak(Cell::default());
    let machine = reading(LEVEL, 1, move |cycle| {
        _ = cycle.data(LEVEL);
        is_missing.set(cycle.is_missing(LEVEL));
        cycle.drive_pin();
    });
    assert_stays(&machine, seconds(5), || !is_missing.get());
    _ = machine.take_edges(Pin::new(0));
    machine.silence_input(LEVEL);
    assert!(machine.run_until(|| is_missing.get()) <= seconds(3));
    machine.run_for(seconds(5));
    assert_eq!((machine.take_edges(Pin::new(0)), warning(&machine, 0)), (vec![], None));
}

#[test]
fn a_rare_read_of_a_missing_input_counts_until_its_next_frame() {
    let machine = blank_with(SETTINGS.with_inputs(&[LEVEL]), 1, |_| {
        let (mut due, mut sample) = (Instant(0), 0);
        Box::new(move |cycle| {
            if cycle.now() >= due {
                (due, sample) = (cycle.now() + seconds(2), cycle.data(LEVEL)[0]);
            } else if sample == 0 {
                cycle.submit(Command::Switch(true));
            }
            cycle.drive_pin();
        })
    });
    machine.hold(0, Button::Begin);
    assert_stays(&machine, seconds(10), || !machine.is_pin_on() && !machine.state().is_on);
    assert!(machine.status(0).unwrap().leader.is_some() && machine.to_string().contains("`is_missing`"));
}

#[test]
fn a_command_that_is_refused_before_the_question_switches_the_output_off() {
    let machine = reading(LEVEL, 1, |cycle| {
        let level = cycle.data(LEVEL)[0];
        if cycle.count(LEVEL) == 0 && cycle.state().is_on {
            cycle.submit(Command::Switch(false));
        }
        _ = (level, cycle.is_missing(LEVEL));
        cycle.drive_pin();
    });
    machine.silence_input(LEVEL);
    assert_stays(&machine, seconds(4), || machine.is_pin_on());
    machine.send(SWITCH, &[1]);
    machine.run_until(|| !machine.is_pin_on());
}

/// Returns a machine whose rain gauge is dead.
fn with_dead_gauge(seed: u64) -> (Machine<Pump>, [usize; 3]) {
    let machine = blank(SETTINGS.with_inputs(&[FLOW, DRIVE, RAIN, WIND]), seed);
    machine.set_input(WIND, &[1], SENSOR_PERIOD);
    machine.commission();
    let boards = switch_on(&machine);
    machine.run_for(TIMEOUT.times(3));
    _ = machine.take_edges(Pin::new(0));
    (machine, boards)
}

#[test]
fn a_board_yields_to_one_that_misses_fewer_monitored_inputs() {
    for seed in 0..3 {
        let (machine, [active, other, best]) = with_dead_gauge(seed);
        machine.block_input(other, WIND);
        machine.block_input(active, DRIVE);
        assert!(failover(&machine, active) < TIMEOUT.times(2));
        assert_stays(&machine, seconds(10), || drives(&machine, best));
    }
}

#[test]
fn the_active_board_stays_if_the_others_miss_as_many_other_inputs() {
    let (machine, [active, one, other]) = with_dead_gauge(1);
    machine.block_input(active, DRIVE);
    machine.block_input(one, WIND);
    machine.block_input(other, WIND);
    machine.run_for(seconds(20));
    assert_eq!(machine.take_edges(Pin::new(0)), []);
    assert_eq!(machine.last_frame(HEALTH - 8 + active as u32), Some(vec![1, 2]), "the frame of LINKS.md");
}

#[test]
fn the_active_board_stays_if_another_device_fails_and_returns_for_all_boards() {
    let (machine, _) = with_dead_gauge(2);
    for outage in 1..10 {
        machine.silence_input(WIND);
        machine.run_for(ms(330 * outage));
        machine.set_input(WIND, &[1], SENSOR_PERIOD);
        machine.run_for(ms(3000 - 290 * outage));
    }
    assert_eq!(machine.take_edges(Pin::new(0)), []);
}
