//! A dosing machine with Rust controllers of either version.

use std::cell::Cell;
use std::rc::Rc;

use serde::{Deserialize, Serialize};

use crate::rack::{Cabinet, Firmware, Panel, Rack, blank};
use crate::{Stage, new, old};

const OLD: Version = old::controller::start;
const NEW: Version = new::controller::start;

pub const VALVE: u32 = 0x202;
pub const DOSE: u32 = 0x210;
pub const TIME: u32 = 0x211;
pub const WITNESS: usize = 2;

thread_local! {
    /// How often any board has applied the stop command. The stored states have no field for it.
    pub static STOPS: Cell<u32> = const { Cell::new(0) };
}

type Version = fn(Rc<Cabinet>, usize, Equipment, Stage) -> Box<dyn Firmware>;

#[derive(Clone, Copy, PartialEq, Debug)]
pub enum Equipment {
    Plain,
    KeyAndTwoBuses,
    /// Two boards and a witness.
    Witness,
}

#[derive(Default, Debug, Serialize, Deserialize)]
pub struct Doser {
    pub litres: u32,
    /// The command version that the last command saw.
    pub version: u8,
    /// The deadlines of two timers, in cluster time.
    pub ends: [Option<u64>; 2],
    /// How many timers have ended.
    pub ended: u8,
}

#[derive(Serialize, Deserialize)]
pub enum Command {
    Dose(u8),
    /// Starts both timers. The second runs two seconds longer.
    Time {
        seconds: u8,
    },
    /// The stop command of the working tree. No frame contains it.
    Stop,
}

struct Machine {
    rack: Rack,
    equipment: Equipment,
    installed: [(Version, Stage); 3],
    /// The state after all commands and timers, computed without a node.
    expected: Doser,
}

impl Machine {
    fn start(images: [Vec<u8>; 3], equipment: Equipment, installed: [(Version, Stage); 3]) -> Self {
        let mut machine = Self { rack: Rack::new(images), equipment, installed, expected: Doser::default() };
        (0..3).for_each(|board| machine.power_on(board));
        machine
    }

    fn commission(equipment: Equipment, versions: [Version; 3], stage: Stage) -> Self {
        let mut machine = Self::start([blank(), blank(), blank()], equipment, versions.map(|it| (it, stage)));
        for (is_pressed, milliseconds) in [(false, 11_000), (true, 4000), (false, 1000)] {
            machine.rack.cabinet.slots[0].is_begin_pressed.set(is_pressed);
            machine.rack.run(milliseconds);
        }
        machine.dose();
        machine
    }

    /// Updates the active board first, and then the others. So an old board leads an updated one,
    /// and an updated board must lead when the last old one is off.
    fn install_on_all(&mut self, version: Version, stage: Stage) {
        let first = self.active();
        (0..3).for_each(|step| self.install((first + step) % 3, version, stage));
    }

    fn install(&mut self, board: usize, version: Version, stage: Stage) {
        self.installed[board] = (version, stage);
        let boards = if self.equipment == Equipment::Witness { WITNESS } else { 3 };
        if self.installed[..boards].iter().all(|(_, stage)| *stage == Stage::Final) {
            self.expected.version = 1;
        }
        self.restart(board);
    }

    /// Switches a board off for three seconds. Only the active board may cause an output gap.
    fn restart(&mut self, board: usize) {
        let allowed_downtime = if self.active() == board { self.rack.view(board).longest_gap } else { 0 };
        self.rack.downtime = 0;
        self.rack.stop(board);
        self.rack.run(3000);
        self.power_on(board);
        self.dose();
        let downtime = self.rack.downtime;
        assert!(downtime <= allowed_downtime, "restarting board {board} stops the output for {downtime} us");
    }

    /// Replaces a standby board or the witness with a board that has this flash.
    fn replace(&mut self, board: usize, version: Version, image: Vec<u8>) {
        assert_ne!(board, self.active());
        self.installed[board].0 = version;
        self.rack.stop(board);
        self.rack.cabinet.slots[board].flash.replace(image);
        self.restart(board);
    }

    /// Fails over until this board is active.
    fn lead(&mut self, board: usize) {
        for _ in 0..20 {
            match self.active() {
                active if active == board => return,
                active => self.restart(active),
            }
        }
        panic!("board {board} never takes over");
    }

    /// Waits until the machine is ready. Then each of some commands must take effect exactly once.
    fn dose(&mut self) {
        self.rack.settle();
        self.send_doses();
        self.assert_state();
    }

    fn send_doses(&mut self) {
        for litres in 1..=12 {
            self.rack.command(DOSE, litres);
            self.expected.litres += u32::from(litres);
        }
        self.rack.run(500);
    }

    /// Runs until both timers have ended, which takes at most this long.
    fn end_timers(&mut self, seconds: u64) {
        self.rack.run(1000 * seconds);
        self.expected.ended += 2;
        self.assert_state();
    }

    #[track_caller]
    fn assert_state(&mut self) {
        self.rack.assert_state(&format!("{:?}", self.expected));
        assert_eq!(STOPS.get(), 0, "no test loses a command, so none causes a stop");
        assert_eq!(self.rack.last(VALVE).unwrap(), self.expected.litres.to_le_bytes(), "the output frame");
    }

    fn power_on(&mut self, board: usize) {
        let (equipment, (version, stage)) = (self.equipment, self.installed[board]);
        self.rack.start(board, |cabinet, board| version(cabinet, board, equipment, stage));
    }

    fn generation(&mut self, board: usize) -> u8 {
        self.rack.view(self.active()).generations.get(board).copied().unwrap_or(0)
    }

    fn active(&self) -> usize {
        self.rack.active().expect("an active board")
    }

    /// Returns a standby board, never the witness.
    fn standby(&self) -> usize {
        usize::from(self.active() == 0)
    }
}

/// The folders in `0.1.6/stored`.
const CASES: [(&str, Equipment, Stage); 5] = [
    ("timers", Equipment::Plain, Stage::First),
    ("two-buses", Equipment::KeyAndTwoBuses, Stage::First),
    ("witness", Equipment::Witness, Stage::First),
    ("replaced", Equipment::Plain, Stage::First),
    ("trial", Equipment::Plain, Stage::Trial),
];

/// The run time of the first stored timer, in seconds.
const STORED_TIME: u8 = 15;

mod stored {
    use super::*;
    use crate::{read, read_text};

    /// Starts the working tree from a case. Its timers must end, and then each board restarts.
    fn start(case: &str) -> Machine {
        let (_, equipment, stage) = CASES.into_iter().find(|(name, ..)| *name == case).unwrap();
        let images = [0, 1, 2].map(|board| read(&format!("0.1.6/stored/{case}/node-{board}")));
        let mut machine = Machine::start(images, equipment, [(NEW, stage); 3]);
        let text = read_text(&format!("0.1.6/stored/{case}/state.txt"));
        let (state, generations) = text.split_once('\n').unwrap();
        machine.rack.settle();
        machine.rack.assert_state(state);
        assert_eq!(format!("generations {:?}\n", [0, 1, 2].map(|board| machine.generation(board))), generations);
        machine.expected.litres = u32::from_le_bytes(machine.rack.last(VALVE).unwrap().try_into().unwrap());
        machine.end_timers(u64::from(STORED_TIME) + 3);
        (0..3).for_each(|board| machine.restart(board));
        machine
    }

    /// A board with this flash must get a new generation.
    fn seat(machine: &mut Machine, board: usize, image: Vec<u8>) {
        if machine.active() == board {
            machine.restart(board);
        }
        let before = machine.generation(board);
        machine.replace(board, NEW, image);
        assert_eq!(machine.generation(board), before + 1);
    }

    #[test]
    fn a_machine_ends_its_timers_and_gives_a_spare_the_snapshot() {
        let mut machine = start("timers");
        seat(&mut machine, 1, blank());
    }

    #[test]
    fn a_machine_with_a_key_runs_on_each_of_two_buses() {
        let mut machine = start("two-buses");
        for bus in [0, 1] {
            machine.rack.cabinet.broken_bus.set(Some(bus));
            machine.send_doses();
            machine.assert_state();
            machine.rack.cabinet.broken_bus.set(None);
            machine.rack.settle();
        }
    }

    #[test]
    fn a_machine_with_a_witness_continues_and_replaces_it() {
        let mut machine = start("witness");
        seat(&mut machine, WITNESS, blank());
    }

    /// The stored vote is all that keeps the outdated board from leading.
    #[test]
    fn a_witness_votes_only_for_the_board_that_it_has_stood_by() {
        let images = [0, 1, 2].map(|board| read(&format!("0.1.6/stored/witness/node-{board}")));
        for (running, is_elected) in [(0, true), (1, false)] {
            let mut machine = Machine::start(images.clone(), Equipment::Witness, [(NEW, Stage::First); 3]);
            machine.rack.stop(1 - running);
            machine.rack.run(10_000);
            assert_eq!(machine.rack.active(), is_elected.then_some(running));
        }
    }

    #[test]
    fn a_replaced_board_that_returns_gets_a_new_generation() {
        let mut machine = start("replaced");
        seat(&mut machine, 1, read("0.1.6/stored/replaced/outdated"));
    }

    #[test]
    fn a_trial_gives_the_next_spare_a_generation_and_ends() {
        let mut machine = start("trial");
        seat(&mut machine, 1, blank());
        machine.install_on_all(NEW, Stage::Final);
    }
}

mod make {
    use std::fs;

    use super::*;
    use crate::path;

    #[test]
    #[ignore = "it writes `0.1.6/stored`"]
    fn the_last_release_stores_each_case() {
        for (case, equipment, stage) in CASES {
            let mut machine = Machine::commission(equipment, [OLD; 3], stage);
            let folder = path(&format!("0.1.6/stored/{case}"));
            fs::create_dir(&folder).unwrap();
            machine.lead(0);
            if case == "replaced" {
                fs::write(folder.join("outdated"), machine.rack.image(1)).unwrap();
            }
            if ["replaced", "trial"].contains(&case) {
                machine.replace(1, OLD, blank());
                assert_eq!(machine.generation(1), u8::from(stage != Stage::Trial));
            }
            if equipment == Equipment::Witness {
                // The witness votes for board 0, and board 1 misses the last commands.
                machine.rack.stop(1);
                machine.rack.run(3000);
            }
            // The last snapshot contains the timers.
            machine.rack.command(TIME, STORED_TIME);
            machine.send_doses();
            (0..3).for_each(|id| fs::write(folder.join(format!("node-{id}")), machine.rack.image(id)).unwrap());
            let (state, generations) =
                (machine.rack.view(0).state.unwrap(), [0, 1, 2].map(|it| machine.generation(it)));
            assert!(state.contains(&format!("litres: {},", machine.expected.litres)) && !state.contains("None"));
            fs::write(folder.join("state.txt"), format!("{state}\ngenerations {generations:?}\n")).unwrap();
        }
    }
}

mod update {
    use super::*;

    fn update_and_roll_back(equipment: Equipment) {
        for (first, second) in [(OLD, NEW), (NEW, OLD)] {
            let mut machine = Machine::commission(equipment, [first; 3], Stage::First);
            machine.install_on_all(second, Stage::First);
            machine.install_on_all(first, Stage::First);
        }
    }

    /// A leader of each version takes a spare of each version, which then leads.
    fn take_spares(equipment: Equipment, stage: Stage) {
        for (leader, spare_version) in [(OLD, NEW), (NEW, OLD), (OLD, OLD), (NEW, NEW)] {
            let mut machine = Machine::commission(equipment, [leader, leader, OLD], stage);
            machine.lead(0);
            machine.replace(1, spare_version, blank());
            machine.lead(1);
        }
    }

    #[test]
    fn a_machine_updates_and_rolls_back() {
        update_and_roll_back(Equipment::Plain);
    }

    #[test]
    fn a_machine_with_a_key_and_two_buses_updates_and_rolls_back() {
        update_and_roll_back(Equipment::KeyAndTwoBuses);
    }

    #[test]
    fn a_machine_with_a_witness_updates_and_rolls_back() {
        update_and_roll_back(Equipment::Witness);
    }

    #[test]
    fn an_update_causes_no_stop_and_loses_no_frame_of_a_panel_that_keeps_sending() {
        for equipment in [Equipment::Plain, Equipment::KeyAndTwoBuses, Equipment::Witness] {
            // The active board is updated first, last, or in between.
            for offset in 0..3 {
                let mut machine = Machine::commission(equipment, [OLD; 3], Stage::First);
                let first = machine.active() + offset;
                // Unless it is last, as in the guide, 0.1.6 takes over and drops frames.
                let period = if offset == 1 { 25_000 } else { 140_000 };
                for board in [0, 1, 2].map(|step| (first + step) % 3) {
                    machine.rack.panel = Some(Panel { id: DOSE, period, sum: 0 });
                    machine.rack.run(1000);
                    machine.rack.stop(board);
                    machine.rack.run(3000);
                    machine.installed[board].0 = NEW;
                    machine.power_on(board);
                    machine.rack.settle();
                    machine.rack.run(3000);
                    machine.expected.litres += machine.rack.panel.take().unwrap().sum;
                    machine.rack.run(500);
                    println!("{equipment:?}, from board {first}: board {board} is updated");
                    machine.assert_state();
                }
            }
        }
    }

    #[test]
    fn a_blank_spare_of_either_version_takes_over() {
        take_spares(Equipment::Plain, Stage::First);
    }

    #[test]
    fn a_blank_spare_of_either_version_takes_over_beside_a_witness() {
        take_spares(Equipment::Witness, Stage::First);
    }

    #[test]
    fn a_blank_spare_of_either_version_takes_over_in_a_trial() {
        take_spares(Equipment::Plain, Stage::Trial);
    }

    #[test]
    fn a_blank_spare_of_either_version_takes_over_in_a_trial_beside_a_witness() {
        take_spares(Equipment::Witness, Stage::Trial);
    }

    #[test]
    fn the_working_tree_gives_a_blank_board_of_the_release_a_generation_even_in_a_trial() {
        for (equipment, board) in [(Equipment::Plain, 1), (Equipment::Witness, 1), (Equipment::Witness, WITNESS)] {
            let mut machine = Machine::commission(equipment, [NEW; 3], Stage::Trial);
            machine.lead(0);
            let before = machine.generation(board);
            machine.replace(board, OLD, blank());
            assert_eq!(machine.generation(board), before + 1, "{equipment:?}, board {board}");
        }
    }

    #[test]
    fn a_blank_witness_of_either_version_lets_each_board_fail() {
        for stage in [Stage::First, Stage::Trial] {
            for (boards, witness) in [(OLD, NEW), (NEW, OLD)] {
                let mut machine = Machine::commission(Equipment::Witness, [boards; 3], stage);
                machine.replace(WITNESS, witness, blank());
                machine.restart(machine.standby());
                machine.restart(machine.active());
            }
        }
    }

    #[test]
    fn mixed_boards_are_commissioned_and_end_their_timers() {
        for equipment in [Equipment::Plain, Equipment::Witness] {
            for versions in [[OLD, NEW, NEW], [NEW, OLD, OLD]] {
                let mut machine = Machine::commission(equipment, versions, Stage::First);
                machine.rack.command(TIME, 1);
                machine.end_timers(4);
                machine.restart(machine.active());
            }
        }
    }

    #[test]
    fn a_trial_of_the_working_tree_rolls_back_and_the_final_firmware_raises_the_version() {
        for equipment in [Equipment::Plain, Equipment::Witness] {
            let mut machine = Machine::commission(equipment, [OLD; 3], Stage::First);
            machine.install_on_all(NEW, Stage::Trial);
            machine.replace(machine.standby(), NEW, blank());
            machine.install_on_all(OLD, Stage::First);
            machine.install_on_all(NEW, Stage::Trial);
            machine.install_on_all(NEW, Stage::Final);
        }
    }

    #[test]
    fn a_machine_in_a_trial_updates_and_rolls_back_and_ends_the_trial_while_mixed() {
        let mut machine = Machine::commission(Equipment::Plain, [OLD; 3], Stage::Trial);
        machine.install_on_all(NEW, Stage::Trial);
        machine.install_on_all(OLD, Stage::Trial);
        for (board, version) in [OLD, NEW, NEW].into_iter().enumerate() {
            machine.install(board, version, Stage::Final);
        }
    }
}
