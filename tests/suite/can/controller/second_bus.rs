//! A second bus, and the loss of either one.

use quoring::status::Cause;

use super::*;

const TWO_BUSES: Settings<Pump> = SETTINGS.with_second_bus(SECOND_BUS);

const COMMANDS: &[CommandInput<Command>] =
    &[CommandInput::new(SWITCH, 1, |data| Some(Command::Note(data[0].into()))).on_second_bus()];

/// A product without sensors and output frames, which needs only the bus of its commands.
const PIN_ONLY: Settings<Pump> = TWO_BUSES.with_inputs(&[]).with_outputs(&[]).with_commands(COMMANDS);

fn blank_with_pin(settings: Settings<Pump>, seed: u64) -> Machine<Pump> {
    blank_with(settings, seed, |_| Box::new(|cycle| cycle.drive_pin()))
}

fn pin_failover(machine: &Machine<Pump>, old: usize) -> Duration {
    machine.run_until(|| machine.active().is_some_and(|new| new != old) && machine.is_pin_on())
}

#[test]
fn either_bus_can_be_cut_without_a_gap_and_the_other_one_carries_a_failover() {
    for settings in [PIN_ONLY, PIN_ONLY.with_key(KEY)] {
        let machine = blank_with_pin(settings.with_commands(&[]), 1);
        machine.commission();
        for bus in [0, 1] {
            machine.run_for(seconds(2));
            let [active, ..] = roles(&machine);
            machine.cut_bus(bus);
            assert_stays(&machine, seconds(4), || machine.active() == Some(active) && machine.is_pin_on());
            assert_eq!(machine.health(active).unwrap().present.cause, [Cause::FIRST_LINK, Cause::SECOND_LINK][bus]);
            machine.cut_power(active);
            assert!(pin_failover(&machine, active) <= machine.longest_gap());
            machine.restore_power(active);
            machine.run_until_ready();
            machine.restore_bus(bus);
        }
    }
}

#[test]
fn a_bus_can_fail_together_with_the_active_board() {
    for bus in [0, 1] {
        let machine = blank_with_pin(PIN_ONLY.with_commands(&[]), 2);
        machine.commission();
        let [active, ..] = roles(&machine);
        machine.cut_bus(bus);
        machine.cut_power(active);
        assert!(pin_failover(&machine, active) <= machine.longest_gap());
    }
}

#[test]
fn no_board_drives_without_both_buses() {
    let machine = blank_with_pin(PIN_ONLY, 3);
    machine.commission();
    [0, 1].into_iter().for_each(|bus| machine.cut_bus(bus));
    assert!(machine.run_until(|| !machine.is_pin_on()) < TIMEOUT);
    assert_stays(&machine, seconds(3), || !machine.is_pin_on());
    assert!(machine.to_string().ends_with("bus 0 is cut\nbus 1 is cut\n"), "{machine}");
    machine.restore_bus(1);
    machine.run_until(|| machine.is_pin_on());
}

#[test]
fn an_active_board_that_loses_the_bus_of_an_output_hands_over() {
    const OUTPUTS: [&[Output]; 2] = [&[SPEED], &[SPEED.on_second_bus()]];
    for (bus, outputs) in OUTPUTS.into_iter().enumerate() {
        // A board also hands over if it loses the bus of a command input.
        let machine = blank_with(PIN_ONLY.with_commands(&[]).with_outputs(outputs), 4, move |board| {
            Box::new(move |cycle| cycle.set(outputs[0], &[board as u8, 0]))
        });
        let sender = || machine.output(outputs[0]).map(|data| usize::from(data[0]));
        machine.commission();
        machine.run_for(seconds(1));
        let [old, ..] = roles(&machine);
        machine.unplug_from(old, 1 - bus);
        assert_stays(&machine, seconds(3), || sender() == Some(old));
        machine.plug(old);
        machine.run_for(seconds(2));

        machine.unplug_from(old, bus);
        let gap = machine.run_until(|| sender().is_some_and(|new| new != old));
        // The board first misses its peers on that bus, and then its lease must end.
        assert!(gap <= TIMEOUT.times(4), "bus {bus}: {gap:?}");
        assert_eq!(reason(&machine, old), Some(Reason::BusFault(0x202)));
        // The machine checks that no frame of the old board follows.
        let new = sender();
        machine.plug(old);
        assert_stays(&machine, seconds(3), || sender() == new);
        assert_eq!(reason(&machine, old), None);
    }
}

#[test]
fn a_required_input_on_the_bus_of_an_output_reveals_its_loss_sooner() {
    let (machine, [old, ..]) = running_with(TWO_BUSES, 9);
    machine.run_for(seconds(1));
    machine.unplug_from(old, 0);
    assert!(failover(&machine, old) <= machine.longest_gap());
}

#[test]
fn a_machine_is_commissioned_and_repaired_over_the_second_bus_alone() {
    let machine = blank_with_pin(PIN_ONLY, 5);
    machine.cut_bus(0);
    machine.commission();
    machine.send_on_second_bus(SWITCH, &[9]);
    machine.run_until(|| machine.state().last_note == 9);

    machine.replace(roles(&machine)[0]);
    machine.run_until_ready();
    let [one, survivor, other] = roles(&machine);
    [one, other].into_iter().for_each(|board| machine.replace(board));
    machine.rescue(survivor);
    assert_eq!(machine.state().last_note, 9);
    assert!((0..3).all(|board| machine.health(board).is_some()));
    assert_eq!(machine.last_frame(HEALTH), None);
}

#[test]
fn erase_does_nothing_on_a_board_that_hears_another_on_one_bus() {
    let machine = blank_with_pin(PIN_ONLY, 6);
    machine.commission();
    let [absent, survivor, spare] = roles(&machine);
    machine.cut_power(absent);
    machine.replace(spare);
    machine.cut_bus(0);
    machine.run_for(seconds(14));
    machine.hold(survivor, Button::Erase);
    assert!(machine.status(survivor).is_some_and(|status| status.durable.0 > 0), "{machine}");
}

#[test]
fn one_identifier_means_different_frames_on_the_two_buses() {
    const SECOND_FLOW: Input = FLOW.on_second_bus();
    const SECOND_SPEED: Output = SPEED.on_second_bus();
    let settings = PIN_ONLY.with_inputs(&[FLOW, SECOND_FLOW]).with_outputs(&[SPEED, SECOND_SPEED]);
    let machine = blank_with(settings, 7, |board| {
        Box::new(move |cycle| {
            control(cycle);
            cycle.set(SECOND_SPEED, &[board as u8, cycle.data(SECOND_FLOW)[0]]);
            if cycle.count(SECOND_FLOW) > 0 {
                cycle.send_on_second_bus(0x310 + board as u32, &[5], TIMEOUT);
            }
        })
    });
    machine.set_input(SECOND_FLOW, &[8], SENSOR_PERIOD);
    machine.commission();
    let [active, standby, _] = roles(&machine);
    machine.send(SWITCH, &[2]);
    machine.send_on_second_bus(SWITCH, &[3]);
    machine.run_for(ms(300));
    assert_eq!((machine.state().last_note, machine.state().notes), (3, 1));
    assert_eq!(machine.output(SPEED), Some(vec![active as u8, 7]));
    assert_eq!(machine.output(SECOND_SPEED), Some(vec![active as u8, 8]));
    assert_eq!((machine.last_frame(0x310), machine.last_frame_on_second_bus(0x310)), (None, Some(vec![5])));

    machine.block_input(standby, SECOND_FLOW);
    machine.run_for(seconds(2));
    assert_eq!(reason(&machine, standby), Some(Reason::MissingInput(0x182)));
    // The third byte of the reason names the bus.
    let id = HEALTH + 8 + standby as u32;
    for frame in [machine.last_frame(id), machine.last_frame_on_second_bus(id)] {
        assert_eq!(frame, Some(vec![1, 1, 1, 0, 0x82, 1, 0, 0]));
    }
}

#[test]
fn a_bus_that_is_too_slow_for_the_timeouts_is_refused() {
    let slow = CanConfig::standard(0x640, 10_000);
    for (first, second, name) in [(BUS, slow, "the second link"), (slow, BUS, "the first link")] {
        assert_found(&[name, "alone is too slow"], || drop(blank(settings(3, first).with_second_bus(second), 8)));
    }
}

#[test]
fn a_test_cannot_use_a_bus_that_the_machine_lacks() {
    assert_found(&["with_second_bus"], || blank(SETTINGS, 0).cut_bus(1));
    assert_found(&["with_second_bus"], || blank(SETTINGS, 0).send_on_second_bus(SWITCH, &[1]));
    assert_found(&["there is no bus 2"], || blank(TWO_BUSES, 0).unplug_from(0, 2));
}
