//! Inputs with a mask, and multiplexed pages.

use std::cell::Cell;

use quoring::controller::EXTENDED;
use quoring_kit::leak;

use super::*;

const EEC1: u32 = 0x0CF0_0400;
const ENGINE: Input = Input::required(EEC1, 1, ms(300)).with_mask(0x03FF_FF00);
const CELLS: Input = Input::required(0x1A0, 8, ms(300)).with_page(0, 0xFF, 1);
const ALARM: Input = Input::optional(0x1A0, 3, ms(300)).with_page(0, 0xFF, 9);
const CELL_DATA: [u8; 8] = [1, 33, 34, 33, 35, 33, 34, 36];

/// The identifier and the data of an input's last frame, and the number of its frames.
type Seen = Cell<(Option<u32>, [u8; 8], u32)>;

/// Returns a blank machine, and what board 0 has seen of each input.
fn watching<const N: usize>(inputs: &'static [Input; N]) -> (Machine<Pump>, &'static [Seen; N]) {
    let seen: &[Seen; N] = leak(inputs.map(|_| Cell::default()));
    let machine = blank_with(SETTINGS.with_inputs(inputs), 1, move |board| {
        Box::new(move |cycle| {
            cycle.drive_pin();
            for (input, seen) in inputs.iter().zip(seen).filter(|_| board == 0) {
                _ = cycle.is_missing(*input);
                seen.set((cycle.id(*input), cycle.data(*input), seen.get().2 + cycle.count(*input)));
            }
        })
    });
    (machine, seen)
}

#[test]
fn a_masked_input_follows_its_device_to_another_priority_and_address() {
    let (machine, [seen]) = watching(&[ENGINE]);
    machine.set_input(ENGINE, &[1], SENSOR_PERIOD);
    machine.commission();
    machine.silence_input(ENGINE);
    let moved = Input::optional(0x18F0_0417, 1, ms(300));
    machine.set_input(moved, &[2], SENSOR_PERIOD);
    assert_stays(&machine, seconds(2), || machine.is_pin_on());
    assert_eq!((seen.get().0, seen.get().1[0]), (Some(0x18F0_0417), 2));

    machine.silence_input(moved);
    machine.set_input(Input::optional(EEC1 + 0x100, 1, ms(300)), &[3], SENSOR_PERIOD);
    machine.run_for(seconds(1));
    assert_eq!(
        (reason(&machine, 0), seen.get().1[0]),
        (Some(Reason::MissingInput(EEC1)), 2),
        "another parameter group"
    );
}

#[test]
fn a_mask_never_matches_the_other_frame_format() {
    const INPUTS: [Input; 2] = [
        Input::optional(0x190, 1, ms(300)).with_mask(0x7F0),
        Input::optional(EXTENDED | 0x190, 1, ms(300)).with_mask(0x7F0),
    ];
    let (machine, seen) = watching(&INPUTS);
    machine.commission();
    assert_eq!(seen[0].get().0, None);
    machine.send(0x193, &[1]);
    machine.send(EXTENDED | 0x195, &[2]);
    machine.run_for(ms(50));
    assert_eq!(seen.each_ref().map(|it| (it.get().1[0], it.get().2)), [(1, 1), (2, 1)]);
    // Passed to `send`, such a number must not become a standard frame.
    assert_eq!(seen.each_ref().map(|it| it.get().0), [Some(0x193), Some(EXTENDED | 0x195)]);
}

#[test]
fn a_frame_reaches_each_input_that_matches_it() {
    const INPUTS: [Input; 2] = [ENGINE, Input::optional(EEC1, 1, ms(300))];
    let (machine, seen) = watching(&INPUTS);
    machine.set_input(ENGINE, &[1], SENSOR_PERIOD);
    machine.commission();
    machine.send(EEC1 + 1, &[2]);
    machine.run_for(ms(50));
    assert_eq!(seen[0].get().2, seen[1].get().2 + 1);
}

#[test]
fn a_short_page_and_a_long_one_in_the_same_cycle_are_both_seen() {
    let (machine, [cells, alarm]) = watching(&[CELLS, ALARM]);
    machine.set_input(CELLS, &CELL_DATA, SENSOR_PERIOD);
    machine.commission();
    for level in 0..20 {
        machine.send(0x1A0, &[9, 1, level]);
        machine.send(0x1A0, &CELL_DATA);
        machine.send(0x1A0, &[]);
        machine.run_for(ms(130));
        assert_eq!((cells.get().1, alarm.get().1), (CELL_DATA, [9, 1, level, 0, 0, 0, 0, 0]));
    }
    assert_eq!((alarm.get().2, warning(&machine, 0)), (20, None));
}

#[test]
fn an_input_without_a_page_warns_of_the_short_pages_that_it_drops() {
    const ANY_PAGE: Input = Input::required(0x1A0, 8, ms(300));
    let (machine, _) = watching(&[ANY_PAGE]);
    machine.set_input(ANY_PAGE, &CELL_DATA, SENSOR_PERIOD);
    machine.commission();
    machine.send(0x1A0, &[9, 1, 70]);
    machine.run_for(seconds(1));
    assert_eq!(warning(&machine, 0), Some(Warning::ShortFrame(0x1A0, 3)));
    assert!(machine.is_pin_on() && machine.to_string().contains("`with_page`"));
    machine.run_for(seconds(10));
    assert_eq!(warning(&machine, 0), None);
}

#[test]
fn other_pages_do_not_keep_a_missing_page_alive() {
    let (machine, _) = watching(&[CELLS, ALARM]);
    machine.set_input(CELLS, &CELL_DATA, SENSOR_PERIOD);
    machine.set_input(ALARM, &[9, 0, 0, 0, 0, 0, 0, 0], SENSOR_PERIOD);
    machine.commission();
    machine.silence_input(CELLS);
    machine.run_for(seconds(1));
    assert_eq!((machine.is_pin_on(), reason(&machine, 0)), (false, Some(Reason::MissingInput(0x1A0))));

    machine.set_input(CELLS, &CELL_DATA[..4], SENSOR_PERIOD);
    machine.run_for(seconds(1));
    assert_eq!(warning(&machine, 0), Some(Warning::ShortFrame(0x1A0, 4)));
}

#[test]
fn each_frame_of_a_masked_command_input_takes_effect_once_and_in_order() {
    const ANY_TOOL: &[CommandInput<Command>] =
        &[CommandInput::new(0x18EF_2000, 1, |data| Some(Command::Note(data[0].into()))).with_mask(0x03FF_FF00)];
    let machine = blank(SETTINGS.with_commands(ANY_TOOL), 1);
    machine.commission();
    for note in 1..=21 {
        machine.send((note % 7) << 26 | 0x00EF_2000 | note, &[note as u8]);
        machine.send(0x18EF_2100, &[99]);
        machine.run_until(|| machine.state().last_note == note as u16);
    }
    machine.run_for(TIMEOUT);
    assert_eq!((machine.state().notes, machine.state().is_disordered), (21, false));
}
