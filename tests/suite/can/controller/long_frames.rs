//! Inputs, outputs and commands of up to 64 bytes, on CAN FD.

use super::*;

pub(super) const PROFILE: Input = Input::required(0x184, 64, ms(300));
pub(super) const ECHO: Output = Output::new(0x204, 64, ms(50));
const RECIPE: u32 = 0x214;
const STATUS: u32 = 0x310;

/// The note is at the end of the frame.
const COMMANDS: &[CommandInput<Command>] =
    &[CommandInput::new(RECIPE, 64, |data| Some(Command::Note(u16::from_le_bytes([data[62], data[63]]))))];
const LONG: Settings<Pump> = settings(3, FD_BUS).with_inputs(&[PROFILE]).with_outputs(&[ECHO]).with_commands(COMMANDS);

/// Returns 64 different bytes.
pub(super) fn ramp(first: u8) -> Vec<u8> {
    (first..first + 64).collect()
}

pub(super) fn echo(cycle: &mut Cycle<'_, Pump>, input: Input, output: Output) {
    let data = cycle.bytes(input).to_vec();
    cycle.set(output, &data);
}

fn send_note(machine: &Machine<Pump>, note: u16) {
    machine.send(RECIPE, &[&[0; 62][..], &note.to_le_bytes()].concat());
}

#[test]
fn long_inputs_outputs_and_commands_survive_a_failover() {
    let machine = blank_with(LONG, 1, |_| Box::new(|cycle| echo(cycle, PROFILE, ECHO)));
    machine.set_input(PROFILE, &ramp(1), SENSOR_PERIOD);
    machine.commission();
    send_note(&machine, 1);
    machine.run_until(|| machine.output(ECHO) == Some(ramp(1)) && machine.state().notes == 1);
    machine.run_until_ready();

    machine.cut_power(roles(&machine)[0]);
    machine.set_input(PROFILE, &ramp(100), SENSOR_PERIOD);
    // These wait in the queues of the standby boards.
    machine.run_for(ms(800));
    (2..=4).for_each(|note| send_note(&machine, note));
    machine.run_until(|| machine.output(ECHO) == Some(ramp(100)) && machine.state().notes == 4);
    assert_eq!((machine.state().last_note, machine.state().is_disordered), (4, false));
}

#[test]
fn frames_of_all_sizes_share_a_machine() {
    const INPUTS: &[Input] = &[Input::optional(0x190, 3, ms(300)), Input::optional(0x191, 13, ms(300)), PROFILE];
    const OUTPUTS: &[Output] = &[Output::new(0x290, 3, ms(50)), Output::new(0x291, 13, ms(50)), ECHO];
    let machine = blank_with(LONG.with_inputs(INPUTS).with_outputs(OUTPUTS), 2, |board| {
        Box::new(move |cycle| {
            INPUTS.iter().zip(OUTPUTS).for_each(|(input, output)| echo(cycle, *input, *output));
            if board == 1 && cycle.count(PROFILE) > 0 {
                cycle.send(STATUS, &[&cycle.data(PROFILE)[..], &[9; 40]].concat(), TIMEOUT);
            }
        })
    });
    (0..).zip(INPUTS).for_each(|(number, input)| machine.set_input(*input, &ramp(64 * number), SENSOR_PERIOD));
    machine.commission();
    machine.run_for(ms(300));
    assert_eq!(machine.output(OUTPUTS[0]).unwrap(), ramp(0)[..3]);
    // CAN FD has no length between 12 and 16.
    assert_eq!(machine.output(OUTPUTS[1]).unwrap(), [&ramp(64)[..13], &[0; 3]].concat());
    assert_eq!(machine.output(ECHO).unwrap(), ramp(128));
    assert_eq!(machine.last_frame(STATUS).unwrap(), [&ramp(128)[..8], &[9; 40]].concat());
}

#[test]
fn a_frame_that_is_too_short_for_a_long_input_is_ignored() {
    let machine = blank_with(LONG, 3, |_| Box::new(|_| {}));
    machine.set_input(PROFILE, &[1; 48], SENSOR_PERIOD);
    machine.hold(0, Button::Begin);
    machine.run_for(seconds(6));
    assert_eq!(reason(&machine, 0), Some(Reason::MissingInput(0x184)));
    assert_eq!(warning(&machine, 0), Some(Warning::ShortFrame(0x184, 48)));
}

#[test]
fn a_long_frame_takes_its_time_on_the_bus() {
    // 512 bits at 2 Mbit/s, after an arbitration at 500 kbit/s.
    const FRAME_TIME: std::ops::Range<u64> = 300..420;
    const FRAMES: u64 = 200;
    const LAST: Input = Input::optional(0x185, 1, ms(300));
    let machine = blank_with(settings(1, FD_BUS).with_inputs(&[LAST]), 4, |_| {
        Box::new(|cycle| _ = cycle.count(LAST) > 0 && cycle.send(STATUS, &[], TIMEOUT))
    });
    machine.commission();
    (0..FRAMES).for_each(|_| machine.send(0x100, &ramp(0)));
    machine.send(0x185, &[0]);
    let time = machine.run_until(|| machine.last_frame(STATUS).is_some());
    assert!(FRAME_TIME.contains(&(time.0 / FRAMES)), "{time:?}");
}

#[test]
fn a_test_cannot_send_a_frame_that_the_bus_does_not_carry() {
    assert_found(&["0x210 has 9 bytes"], || blank(SETTINGS, 0).send(SWITCH, &[0; 9]));
    assert_found(&["0x182 has 12 bytes"], || blank(SETTINGS, 0).set_input(FLOW, &[0; 12], SENSOR_PERIOD));
    assert_found(&["0x210 has 65 bytes"], || blank(settings(3, FD_BUS), 0).send(SWITCH, &[0; 65]));
}
