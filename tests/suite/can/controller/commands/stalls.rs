//! A tool's frames that arrive while an erase stalls the chip.

use super::*;

const COMMANDS: [CommandInput<Command>; 2] = [
    CommandInput::new(SWITCH, 1, |data| Some(Command::Switch(data[0] == 1))),
    CommandInput::new(NOTE, 2, |data| Some(Command::Note(u16::from_le_bytes([data[0], data[1]])))).within(seconds(20)),
];

/// Returns a machine whose sensor alone fills a FIFO in each erase.
fn crowded(settings: Settings<Pump>, flow: Input, seed: u64) -> Machine<Pump> {
    let machine = blank(settings, seed);
    machine.set_input(flow, &[7], ms(4));
    machine.commission();
    machine
}

fn assert_no_tap_is_lost(machine: &Machine<Pump>, send: impl Fn(u32, &[u8])) {
    for tap in 1..=100u16 {
        send(NOTE, &tap.to_le_bytes());
        machine.run_for(ms(u64::from(tap) * 7 % 45));
        send(SWITCH, &[(tap % 2) as u8]);
        machine.run_until(|| (machine.state().notes, machine.state().is_on) == (tap, tap % 2 == 1));
        // A standby keeps two frames in an erase, which the quorum does not wait for.
        machine.run_for(ms(45));
    }
    assert!(machine.status(0).unwrap().snapshot.0 > 0 && (0..3).all(|board| warning(machine, board).is_none()));
}

#[test]
fn other_frames_do_not_crowd_out_a_command() {
    let machine = crowded(SETTINGS.with_commands(&COMMANDS), FLOW, 1);
    assert_no_tap_is_lost(&machine, |id, data| machine.send(id, data));
}

#[test]
fn other_frames_do_not_crowd_out_a_command_on_the_second_bus() {
    const METER: Input = Input::optional(0x184, 1, ms(300)).on_second_bus();
    const SECOND: &[CommandInput<Command>] = &{
        let [switch, note] = COMMANDS;
        [switch.on_second_bus(), note.on_second_bus()]
    };
    let settings = SETTINGS.with_second_bus(SECOND_BUS).with_inputs(&[FLOW, DRIVE, METER]).with_commands(SECOND);
    let machine = crowded(settings, METER, 1);
    assert_no_tap_is_lost(&machine, |id, data| machine.send_on_second_bus(id, data));
}

#[test]
fn an_overrun_keeps_the_newest_frame_and_the_board_warns() {
    let machine = crowded(SETTINGS.with_commands(&COMMANDS), FLOW, 1);
    let [active, ..] = roles(&machine);
    let mut losses = 0;
    for burst in 1..=30u16 {
        let before = machine.state().notes;
        for note in 1..=5 {
            machine.send(NOTE, &(5 * burst + note).to_le_bytes());
            machine.run_for(ms(6));
        }
        machine.send(SWITCH, &[(burst % 2) as u8]);
        machine.run_until(|| machine.state().is_on == (burst % 2 == 1));
        assert!(!machine.state().is_disordered);
        if machine.state().notes < before + 5 {
            assert_eq!(warning(&machine, active), Some(Warning::DroppedCommand(SWITCH)));
            losses += 1;
        }
    }
    assert!(losses > 0, "no burst has met an erase");
}

#[test]
fn a_frame_that_waits_in_a_stalled_standby_with_its_entry_takes_effect_once() {
    let machine = crowded(SETTINGS.with_commands(&COMMANDS), FLOW, 1);
    // The restarts shift the logs, so that the boards erase at different times.
    for note in 1..=120u16 {
        machine.send(NOTE, &note.to_le_bytes());
        machine.run_for(ms(25));
        if note % 12 == 0 {
            machine.run_until(|| machine.state().last_note == note);
            restart(&machine, roles(&machine)[0]);
            machine.run_for(seconds(3));
            machine.run_until_ready();
        }
    }
    assert_eq!((machine.state().notes, machine.state().is_disordered), (120, false));
}
