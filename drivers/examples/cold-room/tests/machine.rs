use cold_room::*;
use quoring::controller::{Input, Output, Pin, Settings};
use quoring::{Duration, Instant, testing::Machine};
use std::{cell::Cell, rc::Rc};

const SECOND: Duration = Duration::from_secs(1);

/// Most of the work is heartbeats, so a long election timeout makes a long test faster.
const SLOW: Settings<Room> = SETTINGS.with_election_timeout(Duration::from_secs(5));

/// Returns a room at 7 degrees with a set point of 4, and its door.
fn warm_room(settings: Settings<Room>) -> (Machine<Room>, Rc<Cell<Door>>) {
    let door = Rc::new(Cell::new(Door::Closed));
    let switch = Rc::clone(&door);
    let machine = Machine::with_factory(settings, move |_| {
        let switch = Rc::clone(&switch);
        move |cycle| control(cycle, switch.get())
    });
    set_temperature(&machine, AIR, 7);
    set_temperature(&machine, COIL, -10);
    machine.commission();
    machine.send(PANEL, &[1, 4]);
    machine.run_until(|| machine.state().set_point == Some(4));
    (machine, door)
}

fn set_temperature(machine: &Machine<Room>, sensor: Input, degrees: i16) {
    machine.set_input(sensor, &(10 * degrees).to_le_bytes(), Duration::from_millis(400));
}

fn word(machine: &Machine<Room>, output: Output) -> [u8; 4] {
    machine.output(output).unwrap().try_into().unwrap()
}

fn edges(machine: &Machine<Room>, pin: Pin) -> Vec<Instant> {
    machine.take_edges(pin).into_iter().map(|(time, ..)| time).collect()
}

#[test]
fn the_compressor_rests_after_the_thermostat_and_after_a_hang() {
    let (machine, _) = warm_room(SLOW);
    let rest = || machine.run_for(MIN_OFF + SECOND.times(20));
    rest();
    set_temperature(&machine, AIR, 4);
    machine.run_for(SECOND);
    assert!(machine.is_on(COMPRESSOR));
    set_temperature(&machine, AIR, 2);
    machine.run_until(|| !machine.is_on(COMPRESSOR));
    set_temperature(&machine, AIR, 7);
    rest();
    machine.hang(machine.active().unwrap());
    rest();
    let [_, off, on, hung, back] = edges(&machine, COMPRESSOR)[..] else { panic!("it must start three times") };
    assert!(on - off >= MIN_OFF && back - hung >= MIN_OFF);
}

#[test]
fn a_defrost_survives_a_failover_and_ends_when_the_coil_is_warm() {
    let (machine, _) = warm_room(SETTINGS);
    machine.send(PANEL, &[2]);
    machine.run_until(|| machine.is_on(HEATER));
    machine.hang(machine.active().unwrap());
    machine.run_until(|| !machine.is_on(HEATER));
    assert!(machine.run_until(|| machine.is_on(HEATER)) <= machine.longest_gap());
    machine.run_for(SECOND);
    assert_eq!((machine.output(FAN), machine.output(LAMPS)), (Some(vec![0]), Some(vec![0, 1, 0])));

    set_temperature(&machine, COIL, 9);
    assert!(machine.run_until(|| !machine.is_on(HEATER)) < SECOND);
    assert!(!machine.state().is_defrosting());
}

#[test]
fn the_heater_stays_off_after_a_blackout() {
    let (machine, _) = warm_room(SETTINGS);
    machine.send(PANEL, &[2]);
    machine.run_until(|| machine.is_on(HEATER));
    (0..3).for_each(|board| machine.cut_power(board));
    (0..3).for_each(|board| machine.restore_power(board));
    machine.run_until_ready();
    machine.run_for(SECOND.times(5));
    assert!(machine.state().is_defrosting() && !machine.is_on(HEATER));
}

#[test]
fn the_integral_continues_across_a_failover_and_holds_while_the_door_is_open() {
    let (machine, door) = warm_room(SETTINGS);
    machine.run_for(SECOND.times(10));
    machine.cut_power(machine.active().unwrap());
    machine.run_for(SECOND.times(5));
    let frames = machine.frames(0x281);
    let values: Vec<_> = frames.iter().map(|frame| f32::from_le_bytes(frame.data().try_into().unwrap())).collect();
    assert!(values.windows(2).all(|pair| (0.0..0.061).contains(&(pair[1] - pair[0]))), "{values:?}");
    assert_eq!(machine.output(FAN), Some(vec![34]));

    door.set(Door::Open);
    machine.run_for(SECOND);
    let integral = word(&machine, INTEGRAL);
    machine.run_for(SECOND);
    assert_eq!((machine.output(FAN), word(&machine, INTEGRAL)), (Some(vec![0]), integral));
}

#[test]
fn the_schedule_defrosts_without_the_compressor_and_the_run_hours_are_saved() {
    let (machine, _) = warm_room(SLOW);
    let start = machine.now();
    machine.silence_input(COIL);
    machine.run_for(DEFROST_PERIOD + LONGEST_DEFROST + SECOND.times(60));

    let [_, stopped, restarted] = edges(&machine, COMPRESSOR)[..] else { panic!("it must stop once") };
    let [on, off] = edges(&machine, HEATER)[..] else { panic!("it must heat once") };
    assert!((stopped - start).0.abs_diff(DEFROST_PERIOD.0) < SECOND.times(5).0);
    assert!(stopped + SECOND < on && off < restarted);
    assert!(off - on <= LONGEST_DEFROST && off - on + SECOND.times(5) > LONGEST_DEFROST);

    let counted = SECOND.times(u32::from_le_bytes(word(&machine, RUN_SECONDS)));
    assert!(counted.0.abs_diff(machine.on_time(COMPRESSOR).0) < SECOND.times(10).0, "{counted:?}");
    assert_eq!(machine.state().run_seconds, 5 * 3600);
}
