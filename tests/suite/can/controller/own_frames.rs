//! No board takes the frame of another board for that of a device.

use super::*;

/// J1939's DM1, which each node sends.
const ANY_DIAGNOSIS: Input = Input::required(0x18FE_CA00, 1, ms(300)).with_mask(0x03FF_FF00);
const OWN_DIAGNOSIS: Output = Output::new(0x18FE_CA27, 1, ms(100));

#[test]
fn an_output_does_not_keep_a_masked_input_alive() {
    for output in [OWN_DIAGNOSIS, OWN_DIAGNOSIS.live()] {
        let settings = SETTINGS.with_inputs(&[ANY_DIAGNOSIS]).with_outputs(quoring_kit::leak([output]));
        let machine = blank_with(settings, 1, move |_| {
            Box::new(move |cycle| {
                cycle.set(output, &[0]);
                cycle.drive_pin();
            })
        });
        machine.set_input(ANY_DIAGNOSIS, &[1], SENSOR_PERIOD);
        machine.commission();
        machine.run_for(TIMEOUT);
        machine.silence_input(ANY_DIAGNOSIS);
        machine.run_for(ms(500));
        assert_stays(&machine, seconds(10), || !machine.is_pin_on());
        assert!((0..3).all(|board| reason(&machine, board) == Some(Reason::MissingInput(0x18FE_CA00))));
    }
}

#[test]
fn neither_an_output_nor_a_single_frame_becomes_a_command() {
    const ANY_NOTE: &[CommandInput<Command>] =
        &[CommandInput::new(0x200, 1, |data| Some(Command::Note(data[0].into()))).with_mask(0x7F0)];
    const ONCE: Output = Output::once(0x205, 1);
    let machine = blank_with(SETTINGS.with_commands(ANY_NOTE).with_outputs(&[SPEED, ONCE]), 1, |_| {
        Box::new(|cycle| {
            cycle.set(SPEED, &[1, 1]);
            _ = cycle.count(FLOW) > 0 && cycle.send_once(ONCE, &[2]);
        })
    });
    machine.commission();
    machine.run_for(TIMEOUT);
    let [active, ..] = roles(&machine);
    machine.cut_power(active);
    machine.send(0x20F, &[3]);
    machine.run_for(seconds(4));
    assert_eq!((machine.state().notes, machine.state().last_note), (1, 3));
}

#[test]
fn an_input_whose_only_identifier_is_an_output_is_refused() {
    const REPLY: &[Input] = &[Input::required(0x202, 2, ms(300))];
    const PAGE: &[Input] = &[Input::optional(0x202, 2, ms(300)).with_mask(0x7FF).with_page(0, 0xFF, 1)];
    const LIVE: &[Output] = &[SPEED.live()];
    const START: &[Output] = &[Output::once(SWITCH, 1)];
    let cases = [
        SETTINGS.with_inputs(REPLY),
        SETTINGS.with_inputs(PAGE),
        SETTINGS.with_inputs(REPLY).with_outputs(LIVE),
        SETTINGS.with_outputs(START),
    ];
    for settings in cases {
        assert_found(&["both an input and an output"], || drop(blank(settings, 0)));
    }
    const ON_SECOND: &[Output] = &[SPEED.on_second_bus()];
    blank(SETTINGS.with_second_bus(SECOND_BUS).with_inputs(REPLY).with_outputs(ON_SECOND), 0);
}

#[test]
fn a_frame_that_matches_an_input_or_a_command_input_is_not_sent() {
    for id in [0x183, 0x18FE_CA27, SWITCH] {
        let machine = blank_with(settings(1, BUS).with_inputs(&[DRIVE, ANY_DIAGNOSIS]), 1, move |_| {
            Box::new(move |cycle| assert!(!cycle.send(id, &[1], TIMEOUT)))
        });
        machine.set_input(ANY_DIAGNOSIS, &[1], SENSOR_PERIOD);
        machine.hold(0, Button::Begin);
        machine.run_for(seconds(2));
        assert_eq!(reason(&machine, 0), Some(Reason::InvalidFrame(id)));
    }
}
