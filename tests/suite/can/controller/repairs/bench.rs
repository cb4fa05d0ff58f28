//! A machine with its switches, plugs and buttons, and a shelf of used boards.

use std::cell::{Ref, RefCell, RefMut};
use std::ops::Range;
use std::rc::Rc;

use quoring::controller::Button;
use quoring::testing::{Machine, UsedBoard};
use quoring::{Duration, NodeSet};
use quoring_kit::{Random, ms};

use super::lineage::{Lineages, Log};
use super::product::{Commands, Equipment, control};

/// The time between two looks at the faults. A supply that has failed returns at the next look.
pub(super) const LOOK: Duration = ms(250);
const BOUNCE: Duration = ms(20);
/// The time that a technician waits for the machine.
const PATIENCE: Duration = ms(20_000);

/// A bus that is cut, at one board or at all.
#[derive(Clone, Copy, Debug)]
pub(super) struct Cut {
    pub(super) bus: usize,
    pub(super) board: Option<usize>,
}

pub(super) struct Bench {
    pub(super) machine: Machine<Commands>,
    pub(super) equipment: Equipment,
    pub(super) random: Random,
    pub(super) is_on: Vec<bool>,
    pub(super) is_plugged: Vec<bool>,
    pub(super) loses_frames: bool,
    cut: Option<Cut>,
    lineages: Rc<RefCell<Lineages>>,
    /// A board that has left each slot.
    shelf: Vec<Option<(UsedBoard, Log)>>,
    seed: u64,
}

impl Bench {
    pub(super) fn new(seed: u64, equipment: Equipment, is_verbose: bool) -> Self {
        let lineages = Rc::new(RefCell::new(Lineages::new(equipment, is_verbose)));
        let shared = Rc::clone(&lineages);
        let create = move |board| control(board, Rc::clone(&shared));
        let machine = Machine::with_factory(equipment.settings(seed), create).with_seed(seed);
        machine.observe(Rc::clone(&lineages) as _);
        let bench = Self {
            machine,
            equipment,
            random: Random::new((seed << 1 | 1).wrapping_mul(0xD1B5_4A32_D192_ED03)),
            is_on: vec![true; equipment.slots],
            is_plugged: vec![true; equipment.slots],
            loses_frames: false,
            cut: None,
            lineages,
            shelf: (0..equipment.slots).map(|_| None).collect(),
            seed,
        };
        bench.trace(format_args!("{equipment:?}"));
        bench
    }

    pub(super) fn lineages(&self) -> Ref<'_, Lineages> {
        self.lineages.borrow()
    }

    pub(super) fn lineages_mut(&self) -> RefMut<'_, Lineages> {
        self.lineages.borrow_mut()
    }

    pub(super) fn log(&self, board: usize) -> Log {
        self.lineages().slots[board].log
    }

    pub(super) const fn boards(&self) -> Range<usize> {
        0..self.equipment.slots
    }

    pub(super) fn any_board(&mut self) -> usize {
        self.random.below(self.equipment.slots)
    }

    pub(super) fn time_below(&mut self, longest: Duration) -> Duration {
        Duration(self.random.below(longest.0 as usize) as u64)
    }

    pub(super) fn trace(&self, action: std::fmt::Arguments<'_>) {
        self.lineages().trace(self.machine.now(), action);
    }

    pub(super) fn show_boards(&self) {
        let reports = self.machine.to_string();
        let lineages = Vec::from_iter(self.boards().map(|board| self.log(board).lineage));
        self.trace(format_args!("the lineages are {lineages:?}\n{reports}"));
    }

    // ---- Time ----

    pub(super) fn wait(&mut self, time: Duration) {
        let end = self.machine.now() + time;
        while self.machine.now() < end {
            self.look_at_faults();
            self.machine.run_for(LOOK.min(end - self.machine.now()));
        }
    }

    pub(super) fn wait_randomly(&mut self, longest: Duration) {
        let time = self.time_below(longest);
        self.wait(time);
    }

    /// Waits until the machine is fully redundant, and returns whether it is.
    pub(super) fn await_redundancy(&mut self) -> bool {
        let end = self.machine.now() + PATIENCE;
        while !self.is_redundant() && self.machine.now() < end {
            self.wait(ms(500));
        }
        self.is_redundant()
    }

    /// Returns whether all boards vote, one is active, and all have the acknowledged commands.
    fn is_redundant(&self) -> bool {
        let lineages = self.lineages();
        let Some(active) = self.machine.active().and_then(|board| lineages.slots[board].program.node) else {
            return false;
        };
        let follows = |board: usize| {
            let (slot, leader) = (&lineages.slots[board], Some(active.status.id));
            slot.program.running().is_some_and(|node| !node.status.is_recovering && node.status.leader == leader)
                && slot.log.applied.contains_all(&lineages.acknowledged)
        };
        let is_up = |board| if self.equipment.is_witness(board) { self.is_witness_up(board) } else { follows(board) };
        active.tolerates_failure
            && active.status.members.voters == NodeSet::first(self.equipment.slots as u32)
            && self.boards().all(|board| self.is_plugged[board] && is_up(board))
    }

    pub(super) fn is_witness_up(&self, board: usize) -> bool {
        self.machine.report(board).is_some_and(|report| report.reason.is_none())
    }

    fn look_at_faults(&self) {
        for board in self.boards() {
            let is_connected = self.machine.has_power(board) && self.is_plugged[board] && !self.loses_frames;
            if self.is_on[board] && !self.machine.has_power(board) {
                self.machine.restore_power(board);
            }
            let program = &mut self.lineages_mut().slots[board].program;
            let since = program.sound_since.unwrap_or(self.machine.now());
            program.sound_since = (is_connected && !program.has_error()).then_some(since);
        }
        self.lineages_mut().look_for_used_majority();
    }

    // ---- Switches and plugs ----

    pub(super) fn switch_off(&mut self, board: usize) {
        self.trace(format_args!("board {board} is switched off"));
        self.machine.cut_power(board);
        self.is_on[board] = false;
    }

    pub(super) fn restart(&mut self, board: usize) {
        self.trace(format_args!("board {board} is restarted"));
        self.machine.cut_power(board);
        self.machine.restore_power(board);
        self.is_on[board] = true;
    }

    pub(super) fn unplug(&mut self, board: usize) {
        self.trace(format_args!("board {board} is unplugged"));
        self.is_plugged[board] = false;
        self.wire(board);
    }

    pub(super) fn plug(&mut self, board: usize) {
        if !std::mem::replace(&mut self.is_plugged[board], true) {
            self.trace(format_args!("board {board} is plugged in"));
            self.wire(board);
        }
    }

    /// Repairs the last cut, and makes this one.
    pub(super) fn set_cut(&mut self, cut: Option<Cut>) {
        self.trace(format_args!("the cut is {cut:?}"));
        self.cut = cut;
        self.boards().for_each(|board| self.wire(board));
    }

    fn wire(&self, board: usize) {
        self.machine.plug(board);
        if !self.is_plugged[board] {
            self.machine.unplug(board);
        } else if let Some(cut) = self.cut.filter(|cut| cut.board.is_none_or(|victim| victim == board)) {
            self.machine.unplug_from(board, cut.bus);
        }
    }

    // ---- Buttons ----

    /// Keeps these contacts closed for a time.
    pub(super) fn keep(&mut self, board: usize, down: &[Button], time: Duration) {
        self.machine.set_buttons(board, down);
        if !down.is_empty() {
            self.lineages_mut().slots[board].program.buttons = down.to_vec();
        }
        self.wait(time);
    }

    /// Requests a repair. The contact bounces, and also opens for a moment while it is held.
    pub(super) fn hold(&mut self, board: usize, button: Button) {
        self.trace(format_args!("{button:?} is held on board {board}"));
        for _ in 0..2 {
            self.bounce(board, [&[button], &[]]);
            let time = ms(1700) + self.time_below(ms(500));
            self.keep(board, &[button], time);
        }
        self.lineages_mut().slots[board].requests.push((button, self.machine.now()));
        self.bounce(board, [&[], &[button]]);
        self.keep(board, &[], ms(500));
    }

    fn bounce(&mut self, board: usize, levels: [&[Button]; 2]) {
        for down in levels {
            let time = self.time_below(BOUNCE);
            self.keep(board, down, time);
        }
    }

    // ---- Spares ----

    /// Commissions a machine with the same equipment, and puts all its boards on the shelf.
    pub(super) fn shelve_another_machine(&mut self) {
        let mut other = Self::new(!self.seed, self.equipment, false);
        other.commission();
        other.boards().for_each(|board| other.shelve(board));
        self.lineages_mut().newest = other.lineages().newest;
        self.shelf = other.shelf;
    }

    /// Replaces a board with a blank one, and puts it on the shelf.
    pub(super) fn shelve(&mut self, board: usize) {
        let mut log = self.log(board);
        log.is_used = log.lineage.is_some();
        self.shelf[board] = Some((self.machine.take_out(board), log));
        self.note_spare(board, Log::default());
    }

    /// Half of the old boards are discarded, so the shelf keeps older ones.
    pub(super) fn put_in_blank(&mut self, board: usize) {
        self.trace(format_args!("a blank board replaces board {board}"));
        if self.shelf[board].is_none() || self.random.one_in(2) {
            return self.shelve(board);
        }
        self.machine.replace(board);
        self.note_spare(board, Log::default());
    }

    /// Installs the shelf's board from the slot `origin`, if there is one of the right kind.
    pub(super) fn put_in_used(&mut self, board: usize, origin: usize) {
        let is_same_kind = self.equipment.is_witness(board) == self.equipment.is_witness(origin);
        let Some((used, log)) = self.shelf[origin].take_if(|_| is_same_kind) else { return };
        self.put_in_blank(board);
        self.trace(format_args!("used board {origin} of lineage {:?} replaces that blank board", log.lineage));
        self.machine.put_in(board, used);
        self.note_spare(board, log);
    }

    fn note_spare(&mut self, board: usize, log: Log) {
        self.lineages_mut().slots[board].log = log;
        self.is_on[board] = true;
        self.wire(board);
    }
}
