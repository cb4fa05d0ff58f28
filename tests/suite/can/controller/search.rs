//! Random faults, several at a time, while a tool sends commands.

use quoring::{Members, NodeSet, Status};
use quoring_kit::{Random, short_or_full};

use super::long_frames::{ECHO, PROFILE, echo, ramp};
use super::*;

const ALL: Members = Members::voters(NodeSet::first(3));
const SECOND_SPEED: Output = SPEED.on_second_bus();

/// The settings of a run, and how far its key has been rotated.
#[derive(Debug)]
struct Setup {
    has_key: bool,
    buses: usize,
    has_witness: bool,
    has_long_frames: bool,
    /// How often a board has got the keys of its next round.
    rotations: usize,
}

impl Setup {
    /// Each of the seed's four lowest bits selects a setting.
    fn of(seed: u64) -> Self {
        let has = |bit: u32| seed >> bit & 1 == 1;
        Self {
            has_key: has(0),
            buses: 1 + usize::from(has(1)),
            has_witness: has(2),
            has_long_frames: has(3),
            rotations: 0,
        }
    }

    fn machine(&self, seed: u64, random: &mut Random) -> Machine<Pump> {
        let timing = random.below(4);
        let classic = if timing == 3 { CanConfig::standard(0x680, 500_000) } else { BUS };
        let (boards, bus) = (3 - u8::from(self.has_witness), if self.has_long_frames { FD_BUS } else { classic });
        let load = if self.has_long_frames { 2 } else { 0 };
        let mut settings = match timing {
            0 => settings(boards, bus),
            2 => derived(boards, bus).with_bus_load(load).with_release(RELEASE),
            _ => derived(boards, bus).with_bus_load(load),
        };
        if self.has_key {
            settings = settings.with_key(key(0));
        }
        if self.buses == 2 {
            settings = settings.with_second_bus(SECOND_BUS).with_outputs(&[SPEED, SECOND_SPEED]);
        }
        if self.has_witness {
            settings = settings.with_witness(MACHINE_ID);
        }
        if self.has_long_frames {
            let outputs: &[Output] = &[SPEED, ECHO, SECOND_SPEED];
            settings = settings.with_inputs(&[FLOW, DRIVE, PROFILE]).with_outputs(&outputs[..1 + self.buses]);
        }
        let Self { buses, has_long_frames, .. } = *self;
        let machine = blank_with(settings, seed, move |_| {
            Box::new(move |cycle| {
                control(cycle);
                if buses == 2 {
                    cycle.set(SECOND_SPEED, &[0, 0]);
                }
                if has_long_frames {
                    echo(cycle, PROFILE, ECHO);
                }
            })
        });
        if has_long_frames {
            machine.set_input(PROFILE, &ramp(0), SENSOR_PERIOD);
        }
        if timing < 2 { machine } else { machine.with_flash(SEPARATE_BANK) }
    }

    /// Continues an endless key rotation on the next board.
    fn rotate(&mut self, machine: &Machine<Pump>) {
        self.rotations += 1;
        self.store_keys(machine, (self.rotations - 1) % 3);
    }

    fn store_keys(&self, machine: &Machine<Pump>, board: usize) {
        let round = (self.rotations + 2 - board) / 3;
        let (old, new) = (key(round / 3), key(round / 3 + 1));
        let (key, other) = [(old, None), (old, Some(new)), (new, Some(old))][round % 3];
        machine.set_keys(board, key, other);
    }

    fn replace(&self, machine: &Machine<Pump>, board: usize) {
        machine.replace(board);
        if self.has_key {
            self.store_keys(machine, board);
        }
    }
}

fn key(number: usize) -> [u8; 16] {
    std::array::from_fn(|at| (number + at) as u8)
}

fn inject(machine: &Machine<Pump>, setup: &mut Setup, random: &mut Random) {
    // Faults of the active board matter most.
    let board = machine.active().filter(|_| random.one_in(2)).unwrap_or_else(|| random.below(3));
    let has_log =
        |board: usize| machine.status(board).is_some_and(|status| !status.is_recovering && status.durable.0 > 0);
    match random.below(20) {
        0 => machine.cut_power(board),
        1 if machine.has_power(board) => machine.cut_power_in_write(board, random.below(40) as u64),
        2 => restart(machine, board),
        3 => machine.unplug(board),
        4 => machine.hang(board),
        5 => machine.block_input(board, [FLOW, DRIVE][random.below(2)]),
        // Without a rescue, only an intact machine can lose a board for good.
        6 if setup.has_witness => {
            repair(machine, setup);
            setup.replace(machine, board);
        }
        // One log must be left for a rescue.
        6 if (0..3).any(|other| other != board && has_log(other)) => setup.replace(machine, board),
        7 if !setup.has_witness || board < 2 => machine.press(board, Button::Begin),
        8 => machine.send(DOSE, &[1 + random.below(3) as u8]),
        9 => machine.send(SWITCH, &[u8::from(!random.one_in(3))]),
        10 => machine.cut_bus(random.below(setup.buses)),
        11 => machine.unplug_from(board, random.below(setup.buses)),
        12 if setup.has_key => (0..=random.below(6)).for_each(|_| {
            setup.rotate(machine);
            machine.run_for(ms(50));
        }),
        12..16 => heal(machine, board),
        _ => heal_all(machine, setup),
    }
}

fn heal(machine: &Machine<Pump>, board: usize) {
    machine.restore_power(board);
    machine.plug(board);
    [FLOW, DRIVE].into_iter().for_each(|input| machine.unblock_input(board, input));
}

fn heal_all(machine: &Machine<Pump>, setup: &Setup) {
    (0..setup.buses).for_each(|bus| machine.restore_bus(bus));
    (0..3).for_each(|board| heal(machine, board));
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
fn repair(machine: &Machine<Pump>, setup: &Setup) {
    heal_all(machine, setup);
    // A hung board restarts first.
    machine.run_for(seconds(2));
    if !setup.has_witness {
        use_buttons(machine);
    }
    machine.run_until_ready();
}

fn use_buttons(machine: &Machine<Pump>) {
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
}

fn run(seed: u64) {
    let mut random = Random::new(2 * seed + 1);
    let mut setup = Setup::of(seed);
    println!("seed {seed}: {setup:?}");
    let machine = setup.machine(seed, &mut random);
    machine.commission();
    switch_on(&machine);
    let mut note = 0_u16;
    for _ in 0..40 {
        inject(&machine, &mut setup, &mut random);
        for _ in 0..random.below(8) {
            note += 1;
            machine.send(NOTE, &note.to_le_bytes());
            machine.run_for(Duration(random.below(400_000) as u64));
        }
    }

    repair(&machine, &setup);
    machine.run_for(TIMEOUT.times(3));
    machine.send(NOTE, &u16::MAX.to_le_bytes());
    switch_on(&machine);
    machine.run_until(|| machine.state().last_note == u16::MAX);
    assert!(!machine.state().is_disordered);
}

#[test]
fn a_machine_is_safe_under_random_faults_and_works_after_their_repair() {
    // Multiples of 5 begin with no setting, two pairs of them, and all four.
    (0..short_or_full(4, 400)).for_each(|number| run(5 * number));
}
