//! Mistakes in a product, and what the controller says about them.

mod dead_ends;

use super::*;

#[test]
fn wrong_settings_are_refused_with_their_fix() {
    const LONG: &[Input] = &[Input::optional(0x182, 9, ms(300))];
    const TIMELESS: &[Input] = &[Input::optional(0x182, 1, Duration::ZERO)];
    const RESTLESS: &[Output] = &[Output::new(0x202, 1, Duration::ZERO)];
    const IN_CLUSTER: &[Output] = &[Output::new(0x69F, 1, ms(50))];
    const IN_SERVICE: &[Input] = &[Input::optional(HEALTH - 16, 1, ms(300))];
    let cases = [
        (SETTINGS.with_outputs(IN_CLUSTER), "0x69f is reserved"),
        (SETTINGS.with_inputs(IN_SERVICE), "0x6b0 is reserved"),
        (Settings::new(3, BUS, 0x6A0), "must not overlap"),
        (settings(3, CanConfig::standard(0x680, 500)), "in bit/s"),
        (settings(0, BUS), "1 to 8 boards"),
        (settings(9, BUS), "1 to 8 boards"),
        (Settings::new(3, BUS, HEALTH + 1), "multiple of 16"),
        (Settings::new(3, BUS, HEALTH), "add `.with_stop_command(&Command::Stop)`"),
        (settings(3, CanConfig::standard(0x681, 250_000)), "multiple of 32"),
        (SETTINGS.with_inputs(&[FLOW, FLOW]), "0x182 twice"),
        (SETTINGS.with_inputs(LONG), "at most 8 bytes"),
        (SETTINGS.with_outputs(RESTLESS), "period above 0"),
        (SETTINGS.with_inputs(TIMELESS), "0x182 needs a timeout"),
        (SETTINGS.with_election_timeout(Duration(1000)), "`Duration::from_millis`"),
        (SETTINGS.with_snapshot_pages(0), "snapshot"),
    ];
    for (settings, fix) in cases {
        assert_found(&[fix], || drop(blank(settings, 0)));
    }
    assert_found(&["check the jumpers"], || {
        let machine = blank(SETTINGS, 0);
        machine.set_jumper(1, 3);
        restart(&machine, 1);
        machine.run_for(ms(1));
    });
}

#[test]
fn wrong_settings_for_a_second_bus_long_frames_or_a_witness_are_refused_with_their_fix() {
    const ON_SECOND: &[Output] = &[SPEED.on_second_bus()];
    const IN_CLUSTER: &[Input] = &[Input::optional(0x65F, 1, ms(300)).on_second_bus()];
    const IN_SERVICE: &[Input] = &[Input::optional(HEALTH, 1, ms(300)).on_second_bus()];
    const LONG: &[Input] = &[Input::optional(0x182, 64, ms(300)).on_second_bus()];
    const TOO_LONG: &[Output] = &[Output::new(0x202, 65, ms(50))];
    const ON_BOTH: &[CommandInput<Command>] =
        &[CommandInput::new(SWITCH, 1, |_| None), CommandInput::new(NOTE, 1, |_| None).on_second_bus()];
    let second = |first, bit_rate| SETTINGS.with_second_bus(CanConfig::standard(first, bit_rate));
    let cases = [
        (SETTINGS.with_outputs(ON_SECOND), "0x202 is on the second bus: call `Settings::with_second_bus`"),
        (second(0x640, 250_000).with_inputs(IN_CLUSTER), "0x65f is reserved"),
        (second(0x640, 250_000).with_inputs(IN_SERVICE), "0x6c0 is reserved"),
        (second(0x640, 250_000).with_commands(ON_BOTH), "all command inputs on the same one"),
        (second(0x6A0, 250_000), "must not overlap"),
        (second(0x640, 500), "in bit/s"),
        (second(0x641, 250_000), "on the second bus"),
        (settings(3, FD_BUS).with_second_bus(BUS).with_inputs(LONG), "64 on a bus with CAN FD"),
        (settings(3, FD_BUS).with_outputs(TOO_LONG), "64 on a bus with CAN FD"),
        (settings(2, BUS).with_witness(0), "a machine id above 0"),
        (settings(8, BUS).with_witness(MACHINE_ID), "1 to 8 boards"),
        (settings(0, BUS).with_witness(MACHINE_ID), "1 to 8 boards"),
        (settings(1, BUS).with_witness(MACHINE_ID), "witness"),
    ];
    for (settings, fix) in cases {
        assert_found(&[fix], || drop(blank(settings, 0)));
    }
    for (board, id) in [(1, 2), (2, 1)] {
        assert_found(&["check the firmware and the jumpers"], || {
            let machine = blank(settings(2, BUS).with_witness(MACHINE_ID), 0);
            machine.set_jumper(board, id);
            restart(&machine, board);
            machine.run_for(ms(1));
        });
    }
}

#[test]
fn wrong_pins_masks_and_pages_are_refused_with_their_fix() {
    const TWICE: &[Pin] = &[Pin::new(1), Pin::new(1).with_min_off(TIMEOUT)];
    const NINTH: &[Pin] = &[Pin::new(8)];
    const INTO_CLUSTER: &[Input] = &[FLOW.with_mask(0x0FF)];
    const BEYOND_SIZE: &[Input] = &[FLOW.with_page(1, 0xFF, 0)];
    const BEYOND_MASK: &[Input] = &[FLOW.with_page(0, 0x0F, 0x10)];
    const SAME_PAGE: &[Input] = &[FLOW.with_page(0, 0xFF, 1), Input::optional(0x182, 2, ms(300)).with_page(0, 0xFF, 1)];
    const OVERLAPPING: &[CommandInput<Command>] =
        &[CommandInput::new(SWITCH, 1, |_| None), CommandInput::new(NOTE, 1, |_| None).with_mask(0x7F0)];
    const ONCE_AND_REPEATED: &[Output] = &[SPEED, Output::once(0x202, 2)];
    let cases = [
        (SETTINGS.with_pins(TWICE), "pin 1 is listed twice"),
        (SETTINGS.with_pins(NINTH), "the board lacks it"),
        (SETTINGS.with_inputs(INTO_CLUSTER), "narrow its mask"),
        (SETTINGS.with_inputs(BEYOND_SIZE), "a position below its size"),
        (SETTINGS.with_inputs(BEYOND_MASK), "a value within its mask"),
        (SETTINGS.with_inputs(SAME_PAGE), "0x182 twice"),
        (SETTINGS.with_commands(OVERLAPPING), "0x210 twice"),
        (SETTINGS.with_outputs(ONCE_AND_REPEATED), "0x202 twice"),
    ];
    for (settings, fix) in cases {
        assert_found(&[fix], || drop(blank(settings, 0)));
    }
}

#[test]
fn a_machine_has_only_the_slots_of_the_default_memory_unless_the_test_declares_more() {
    let with_inputs = |count: u32| {
        bare(1, BUS).with_inputs(Vec::from_iter((0..count).map(|it| Input::monitored(0x180 + it, 1, TIMEOUT))).leak())
    };
    let fix = ["raise `SLOTS` of `Memory` to 9", "`Machine::with_slots(9)`"];
    assert_found(&fix, || Machine::new(with_inputs(9), |_| {}).commission());
    assert_found(&fix, || Machine::new(with_inputs(8), |_| {}).install(0, with_inputs(9), |_| {}));
    Machine::new(with_inputs(9), |_| {}).with_slots(9).commission();
}

#[test]
fn a_product_must_declare_the_release_time_of_each_pin_that_it_uses() {
    const UNDECLARED: Settings<Pump> = Settings::new(1, BUS, HEALTH).with_stop_command(&Command::Stop);
    const PINS: &[Pin] = &[Pin::new(0).with_release(Duration::ZERO), Pin::new(1)];
    assert_found(&["pin 1 has no release time"], || drop(Machine::new(UNDECLARED.with_pins(PINS), |_| {})));
    Machine::new(UNDECLARED.with_pins(&PINS[..1]), |cycle| cycle.drive_pin()).commission();
    Machine::new(UNDECLARED, |_| {}).commission();
    let uses: [fn(&mut Cycle<'_, Pump>); 2] = [|cycle| cycle.drive_pin(), |cycle| cycle.drive(Pin::new(0))];
    for control in uses {
        assert_found(&["pin 0 has no release time"], || Machine::new(UNDECLARED, control).commission());
    }
}

#[test]
fn a_product_that_uses_a_frame_or_a_pin_wrongly_never_drives() {
    const ONCE: Output = Output::once(0x205, 1).extended();
    const LIVE: Output = Output::new(0x206, 1, ms(50)).live();
    type Mistake = fn(&mut Cycle<'_, Pump>);
    let mistakes: [(Mistake, _); 17] = [
        (|cycle| _ = cycle.send(HEALTH, &[], TIMEOUT), Reason::InvalidFrame(HEALTH)),
        (|cycle| _ = cycle.send(0x202, &[0, 0], TIMEOUT), Reason::InvalidFrame(0x202)),
        (|cycle| _ = cycle.send(0x310, &[0; 9], TIMEOUT), Reason::InvalidFrame(0x310)),
        (|cycle| _ = cycle.send_on_second_bus(0x310, &[0], TIMEOUT), Reason::InvalidFrame(0x310)),
        (|cycle| _ = cycle.bytes(FLOW.on_second_bus()), Reason::Unlisted(0x182)),
        (|cycle| _ = cycle.data(Input::optional(0x190, 1, ms(300))), Reason::Unlisted(0x190)),
        (|cycle| cycle.set(Output::new(0x290, 1, ms(50)), &[0]), Reason::Unlisted(0x290)),
        (|cycle| cycle.set(SPEED, &[0]), Reason::OutputSize(0x202)),
        (|cycle| _ = cycle.send_once(ONCE, &[]), Reason::OutputSize(0x205)),
        (|cycle| _ = cycle.last_sent::<2>(LIVE), Reason::OutputSize(0x206)),
        (|cycle| cycle.set(ONCE, &[0]), Reason::OutputKind(0x205)),
        (|cycle| _ = cycle.send_once(SPEED, &[0, 0]), Reason::OutputKind(0x202)),
        (|cycle| _ = cycle.last_sent::<2>(SPEED), Reason::OutputKind(0x202)),
        (|cycle| _ = cycle.send(0x205, &[0], TIMEOUT), Reason::InvalidFrame(0x205)),
        (|cycle| _ = cycle.data(FLOW.with_page(0, 0xFF, 7)), Reason::Unlisted(0x182)),
        (|cycle| cycle.drive(Pin::new(1)), Reason::UnlistedPin(1)),
        (|cycle| cycle.drive(Pin::new(0).with_min_off(TIMEOUT)), Reason::UnlistedPin(0)),
    ];
    for (mistake, expected) in mistakes {
        let machine = blank_with(settings(1, BUS).with_outputs(&[SPEED, ONCE, LIVE]), 1, move |_| {
            Box::new(move |cycle| {
                cycle.drive_pin();
                mistake(cycle);
            })
        });
        machine.hold(0, Button::Begin);
        machine.run_for(seconds(5));
        assert!(machine.status(0).unwrap().leader.is_some());
        assert_eq!((reason(&machine, 0), machine.pin_time()), (Some(expected), Duration::ZERO));
    }
}

#[test]
fn a_start_reports_no_failed_check() {
    let (machine, [_, standby, _]) = running(1);
    restart(&machine, standby);
    assert_stays(&machine, TIMEOUT, || reason(&machine, standby) != Some(Reason::OwnCheck));
}

#[test]
fn a_warning_explains_why_an_input_is_missing() {
    let (machine, [board, ..]) = running(3);
    machine.set_input(FLOW, &[], SENSOR_PERIOD);
    machine.run_for(seconds(1));
    assert_eq!(reason(&machine, board), Some(Reason::MissingInput(0x182)));
    assert_eq!(warning(&machine, board), Some(Warning::ShortFrame(0x182, 0)));

    machine.set_input(FLOW, &[7], ms(500));
    machine.run_for(seconds(5));
    let Some(Warning::ShortTimeout(0x182, period)) = warning(&machine, board) else { panic!("{machine}") };
    assert!(period.0.abs_diff(500_000) <= 20_000, "{period:?}");
}
