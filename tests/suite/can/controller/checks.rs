//! The machine's own checks find injected bugs.

mod command_size;
mod incidents;
mod state_size;

use std::sync::atomic::{AtomicU32, Ordering::Relaxed};

use super::*;

/// Returns another number at each call, as a sensor that `apply` must not read.
pub(super) fn next_sample() -> u32 {
    static SAMPLES: AtomicU32 = AtomicU32::new(0);
    SAMPLES.fetch_add(1, Relaxed)
}

/// Returns a machine whose active board has a slow clock, and so overstays its lease.
fn with_slow_clock(settings: Settings<Pump>, percent: u64) -> (Machine<Pump>, usize) {
    let machine = blank(settings, 1);
    let slow = activate_slow_board(&machine, percent);
    (machine, slow)
}

fn activate_slow_board(machine: &Machine<Pump>, percent: u64) -> usize {
    machine.commission();
    machine.set_clock_rate(0, percent * 10_000);
    restart(machine, 0);
    [1, 2].into_iter().for_each(|board| machine.block_input(board, FLOW));
    machine.run_until(|| machine.active() == Some(0));
    [1, 2].into_iter().for_each(|board| machine.unblock_input(board, FLOW));
    machine.run_for(seconds(3));
    assert_eq!(machine.active(), Some(0));
    0
}

#[test]
fn two_pins_are_split_brain() {
    let (machine, slow) = with_slow_clock(SETTINGS, 20);
    switch_on(&machine);
    machine.unplug(slow);
    assert_found(&["are both on"], || machine.run_for(seconds(3)));
}

#[test]
fn a_pin_within_the_release_time_of_another_is_split_brain() {
    let (machine, slow) = with_slow_clock(SETTINGS.with_release(ms(400)), 20);
    switch_on(&machine);
    machine.unplug(slow);
    machine.run_for(ms(900));
    machine.cut_power(slow);
    assert_found(&["within the release time"], || machine.run_for(seconds(3)));
}

#[test]
fn an_output_frame_after_a_failover_is_split_brain() {
    let (machine, slow) = with_slow_clock(SETTINGS, 20);
    machine.unplug(slow);
    machine.run_until(|| machine.active().is_some_and(|board| board != slow));
    machine.plug(slow);
    assert_found(&["the output 0x202 of board 0 arrived after board"], || machine.run_for(ms(100)));
}

#[test]
fn a_late_output_frame_on_the_second_bus_is_split_brain() {
    const OUTPUT: Output = SPEED.on_second_bus();
    let settings = SETTINGS.with_second_bus(SECOND_BUS).with_outputs(&[OUTPUT]);
    let return_late = |seed| {
        let machine = blank_with(settings, seed, |_| Box::new(|cycle| cycle.set(OUTPUT, &[0, 0])));
        let slow = activate_slow_board(&machine, 20);
        machine.unplug(slow);
        machine.run_until(|| machine.active().is_some_and(|board| board != slow));
        machine.plug(slow);
        machine.run_for(ms(100));
    };
    // In some runs, the board learns of its successor before it has sent the output.
    assert_found(&["the output 0x202 of board 0 arrived after board"], || (1..10).for_each(return_late));
}

#[test]
fn a_command_that_reads_a_sensor_makes_the_states_diverge() {
    let machine = commissioned(2);
    machine.send(SAMPLE, &[]);
    assert_found(&["diverging states"], || machine.run_for(seconds(1)));
}

/// Returns a machine whose boards send their id twice a second, if `id` returns an identifier.
fn with_status(id: fn(&Cycle<'_, Pump>) -> Option<u32>) -> Machine<Pump> {
    blank_with(SETTINGS, 1, move |board| {
        let mut due = quoring::Instant(0);
        Box::new(move |cycle| {
            control(cycle);
            if cycle.now() >= due && id(cycle).is_some_and(|id| cycle.send(id, &[board as u8], TIMEOUT)) {
                due = cycle.now() + ms(500);
            }
        })
    })
}

#[test]
fn two_boards_may_not_send_different_data_with_one_identifier() {
    assert_found(&["different data with the identifier 0x310"], || with_status(|_| Some(0x310)).commission());
}

#[test]
fn an_identifier_may_belong_to_one_board_or_to_the_active_one() {
    with_status(|cycle| Some(0x310 + u32::from(cycle.board()))).commission();
    let machine = with_status(|cycle| cycle.is_active().then_some(0x310));
    machine.commission();
    let [first, ..] = switch_on(&machine);
    machine.unplug(first);
    failover(&machine, first);
    machine.run_until(|| machine.last_frame(0x310) != Some(vec![first as u8]));
}

fn send_five_notes(machine: &Machine<Pump>) {
    (1..=5_u16).for_each(|note| machine.send(NOTE, &note.to_le_bytes()));
    machine.run_until(|| machine.state().notes == 5);
    machine.run_until_ready();
}

#[test]
fn flash_that_forgets_its_last_writes_loses_a_command() {
    let machine = commissioned(3);
    let earlier = [0, 1].map(|board| machine.flash(board).clone());
    send_five_notes(&machine);
    (0..3).for_each(|board| machine.cut_power(board));
    for (board, flash) in earlier.into_iter().enumerate() {
        *machine.flash(board) = flash;
        machine.restore_power(board);
    }
    assert_found(&["lost command"], || machine.run_for(seconds(5)));
}

#[test]
fn a_rescue_may_lose_only_what_the_survivor_had_not_stored() {
    let machine = commissioned(4);
    let [one, survivor, other] = roles(&machine);
    machine.unplug(survivor);
    send_five_notes(&machine);
    [one, other].into_iter().for_each(|board| machine.replace(board));
    machine.plug(survivor);
    machine.rescue(survivor);
    assert_eq!(machine.state().notes, 0);

    // Now the survivor has stored the notes, but its rescue takes an older log.
    let [one, survivor, other] = roles(&machine);
    [one, other].into_iter().for_each(|board| machine.replace(board));
    machine.run_for(seconds(12));
    machine.press(survivor, Button::Begin);
    machine.run_until(|| machine.report(survivor).is_none());
    let rescued = machine.flash(survivor).clone();
    machine.run_until_ready();
    send_five_notes(&machine);
    [one, other].into_iter().for_each(|board| machine.replace(board));
    machine.cut_power(survivor);
    *machine.flash(survivor) = rescued;
    machine.restore_power(survivor);
    assert_found(&["lost command"], || machine.run_for(seconds(5)));
}

#[test]
fn a_wait_in_vain_shows_the_report_of_each_board() {
    let machine = Machine::new(settings(1, BUS), control);
    assert_found(&["has not become ready in two minutes:\nboard 0: the input 0x182 is missing"], || {
        machine.commission()
    });
}
