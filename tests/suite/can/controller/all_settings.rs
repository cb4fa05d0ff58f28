//! A key, a second bus, a witness and long frames in one machine.

use super::long_frames::{ECHO, PROFILE, echo, ramp};
use super::*;

const INPUT: Input = PROFILE.on_second_bus();
const OUTPUT: Output = ECHO.on_second_bus();
/// The timeouts are derived, and only the second bus is CAN FD.
const ALL: Settings<Pump> = derived(2, BUS)
    .with_second_bus(FD_BUS)
    .with_key(KEY)
    .with_witness(MACHINE_ID)
    .with_commands(&[CommandInput::new(NOTE, 1, |data| Some(Command::Note(data[0].into()))).on_second_bus()])
    .with_inputs(&[INPUT])
    .with_outputs(&[OUTPUT]);

#[test]
fn a_machine_with_all_settings_rotates_its_key_and_replaces_each_board_with_one_bus_cut() {
    let machine = blank_with(ALL, 1, |_| Box::new(|cycle| echo(cycle, INPUT, OUTPUT)));
    machine.set_input(INPUT, &ramp(1), SENSOR_PERIOD);
    machine.commission();
    machine.send_on_second_bus(NOTE, &[1]);
    machine.run_until(|| machine.output(OUTPUT) == Some(ramp(1)) && machine.state().notes == 1);

    let [first, ..] = roles(&machine);
    machine.cut_bus(0);
    for (key, other) in keys::ROUNDS {
        for board in 0..3 {
            machine.set_keys(board, key, other);
            assert_stays(&machine, seconds(1), || machine.active() == Some(first) && machine.output(OUTPUT).is_some());
        }
    }
    let (key, _) = keys::ROUNDS[2];
    for board in [first, 2, 1 - first] {
        machine.replace(board);
        machine.set_keys(board, key, None);
        assert!(machine.run_until(|| machine.active().is_some()) <= machine.longest_gap());
        machine.run_until_ready();
    }
    machine.set_input(INPUT, &ramp(2), SENSOR_PERIOD);
    machine.run_until(|| machine.output(OUTPUT) == Some(ramp(2)));
    assert_eq!(machine.state().notes, 1);
}
