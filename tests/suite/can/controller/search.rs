//! Random faults, several at a time, while a tool sends commands.

use quoring::{Members, NodeSet, Status};
use quoring_kit::{Random, short_or_full};

use super::*;

const ALL: Members = Members::voters(NodeSet::first(3));

fn inject(machine: &Machine<Pump>, random: &mut Random) {
    // Faults of the active board matter most.
    let board = machine.active().filter(|_| random.one_in(2)).unwrap_or_else(|| random.below(3));
    let has_log =
        |board: usize| machine.status(board).is_some_and(|status| !status.is_recovering && status.durable.0 > 0);
    match random.below(16) {
        0 => machine.cut_power(board),
        1 if machine.has_power(board) => machine.cut_power_in_write(board, random.below(40) as u64),
        2 => restart(machine, board),
        3 => machine.unplug(board),
        4 => machine.hang(board),
        5 => machine.block_input(board, [FLOW, DRIVE][random.below(2)]),
        // One log must be left for a rescue.
        6 if (0..3).any(|other| other != board && has_log(other)) => machine.replace(board),
        7 => machine.press(board, Button::Begin),
        8 => machine.send(DOSE, &[1 + random.below(3) as u8]),
        9 => machine.send(SWITCH, &[u8::from(!random.one_in(3))]),
        10..13 => heal(machine, board),
        _ => (0..3).for_each(|board| heal(machine, board)),
    }
}

fn heal(machine: &Machine<Pump>, board: usize) {
    machine.restore_power(board);
    machine.plug(board);
    [FLOW, DRIVE].into_iter().for_each(|input| machine.unblock_input(board, input));
}

/// Returns whether all boards vote and follow one leader, soon enough.
fn becomes_whole(machine: &Machine<Pump>) -> bool {
    let is_voter = |status: Status| status.leader.is_some() && !status.is_recovering && status.members == ALL;
    let is_whole = || machine.active().is_some() && (0..3).all(|board| machine.status(board).is_some_and(is_voter));
    let end = machine.now() + seconds(20);
    machine.run_until(|| is_whole() || machine.now() > end);
    is_whole()
}

/// Does what the guide tells a technician, one step after the other.
fn repair(machine: &Machine<Pump>) {
    (0..3).for_each(|board| heal(machine, board));
    // A hung board restarts first.
    machine.run_for(seconds(2));
    if !becomes_whole(machine) {
        (0..3).for_each(|board| machine.press(board, Button::Begin));
    }
    if !becomes_whole(machine) {
        // A known limit: a spare that has copied a part of the log before a rescue needs ERASE.
        let is_stuck = |board: &usize| machine.status(*board).is_some_and(|it| it.is_recovering && it.last.0 > 0);
        for spare in (0..3).filter(is_stuck) {
            machine.unplug(spare);
            machine.run_for(seconds(12));
            machine.hold(spare, Button::Erase);
            machine.plug(spare);
        }
    }
    machine.run_until_ready();
}

fn run(seed: u64) {
    let mut random = Random::new(2 * seed + 1);
    let machine = match seed % 4 {
        0 => blank(SETTINGS, seed),
        1 => blank(derived(3, BUS).with_bus_load(0), seed),
        2 => blank(derived(3, BUS).with_bus_load(0).with_release(RELEASE), seed).with_flash(SEPARATE_BANK),
        _ => blank(derived(3, CanConfig::standard(0x680, 500_000)).with_bus_load(0), seed).with_flash(SEPARATE_BANK),
    };
    machine.commission();
    switch_on(&machine);
    let mut note = 0_u16;
    for _ in 0..40 {
        inject(&machine, &mut random);
        for _ in 0..random.below(8) {
            note += 1;
            machine.send(NOTE, &note.to_le_bytes());
            machine.run_for(Duration(random.below(400_000) as u64));
        }
    }

    repair(&machine);
    machine.run_for(TIMEOUT.times(3));
    machine.send(NOTE, &u16::MAX.to_le_bytes());
    switch_on(&machine);
    machine.run_until(|| machine.state().last_note == u16::MAX);
    assert!(!machine.state().is_disordered);
}

#[test]
fn a_machine_is_safe_under_random_faults_and_works_after_their_repair() {
    for seed in 0..short_or_full(4, 400) {
        println!("seed {seed}");
        run(seed);
    }
}
