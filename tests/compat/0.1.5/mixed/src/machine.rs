//! Three Rust controllers of either version. They share only CAN frames and their flash.

use std::cell::{Cell, RefCell};
use std::collections::VecDeque;
use std::rc::Rc;

use serde::{Deserialize, Serialize};

use crate::NOW;

mod old {
    use quoring_old as quoring;
    include!("controller.rs");
}

mod new {
    use quoring_new as quoring;
    include!("controller.rs");
}

pub const OLD: Version = old::start;
pub const NEW: Version = new::start;

const PAGE: usize = 2048;
const PAGES: usize = 8;
const STEP_MS: u64 = 4;

const FLOW: u16 = 0x181;
const VALVE: u16 = 0x202;
const DOSE: u16 = 0x210;

type Version = fn(Rc<Cabinet>, usize) -> Firmware;
/// Runs one cycle.
type Firmware = Box<dyn FnMut() -> View>;

#[derive(Default, Serialize, Deserialize)]
struct Doser {
    litres: u32,
}

/// A board after its last cycle.
#[derive(Clone, Copy, Default, Debug)]
pub struct View {
    litres: u32,
    is_ready: bool,
    longest_gap: u64,
}

#[derive(Default)]
struct Slot {
    flash: RefCell<Vec<u8>>,
    inbox: RefCell<VecDeque<(u16, Vec<u8>)>>,
    is_begin_pressed: Cell<bool>,
    pin_end: Cell<u64>,
}

#[derive(Default)]
pub struct Cabinet {
    slots: [Slot; 3],
    /// The data of the last output frame.
    valve: RefCell<Vec<u8>>,
}

impl Cabinet {
    fn send(&self, sender: Option<usize>, id: u16, data: &[u8]) {
        if id == VALVE {
            self.valve.replace(data.to_vec());
        }
        for (_, slot) in self.slots.iter().enumerate().filter(|(board, _)| Some(*board) != sender) {
            slot.inbox.borrow_mut().push_back((id, data.to_vec()));
        }
    }
}

#[derive(Default)]
pub struct Machine {
    cabinet: Rc<Cabinet>,
    boards: [Option<Firmware>; 3],
    views: [View; 3],
    /// The sum of all commands.
    litres: u32,
    /// For how long no pin has been on, in microseconds.
    downtime: u64,
}

impl Machine {
    pub fn commission(version: Version) -> Self {
        let mut machine = Self::default();
        for board in 0..3 {
            machine.cabinet.slots[board].flash.replace(vec![0xFF; PAGES * PAGE]);
            machine.boards[board] = Some(version(machine.cabinet.clone(), board));
        }
        for (is_pressed, milliseconds) in [(false, 5000), (true, 4000), (false, 1000)] {
            machine.cabinet.slots[0].is_begin_pressed.set(is_pressed);
            machine.run(milliseconds);
        }
        machine.dose();
        machine
    }

    /// Updates the active board first, and then the others. So a released board leads an updated
    /// one, and an updated board must lead when the last released one is off.
    pub fn install_on_all(&mut self, version: Version) {
        let first = self.active().unwrap();
        (0..3).for_each(|step| self.install((first + step) % 3, version));
    }

    /// Replaces a standby board with a blank one, which needs the machine id and a snapshot. Then
    /// fails over until that board is active.
    pub fn lead_with_spare(&mut self, spare_version: Version, others: Version) {
        let spare = (self.active().unwrap() + 1) % 3;
        self.cabinet.slots[spare].flash.borrow_mut().fill(0xFF);
        self.install(spare, spare_version);
        for _ in 0..20 {
            match self.active().unwrap() {
                active if active == spare => return,
                active => self.install(active, others),
            }
        }
        panic!("the spare never takes over");
    }

    /// Switches a board off for three seconds, and starts it with this version.
    fn install(&mut self, board: usize, version: Version) {
        let allowed_downtime = if self.active() == Some(board) { self.views[board].longest_gap } else { 0 };
        (self.boards[board], self.downtime) = (None, 0);
        self.cabinet.slots[board].pin_end.set(0);
        self.run(3000);
        self.cabinet.slots[board].inbox.take();
        self.boards[board] = Some(version(self.cabinet.clone(), board));
        self.dose();
        assert!(self.downtime <= allowed_downtime, "updating board {board} stops the output for {} us", self.downtime);
    }

    /// Waits until the machine is ready. Then each of some commands must take effect exactly once.
    fn dose(&mut self) {
        let is_ready = (0..30).any(|_| {
            self.run(1000);
            self.active().is_some() && self.views.iter().all(|view| view.is_ready)
        });
        assert!(is_ready, "not ready within 30 s: {:?}", self.views);
        for litres in 1..=20 {
            self.cabinet.send(None, DOSE, &[litres]);
            self.litres += u32::from(litres);
            self.run(60);
        }
        self.run(500);
        assert_eq!(self.views.map(|view| view.litres), [self.litres; 3], "the states");
        assert_eq!(*self.cabinet.valve.borrow(), self.litres.to_le_bytes(), "the output frame");
    }

    fn run(&mut self, milliseconds: u64) {
        for step in 0..milliseconds / STEP_MS {
            NOW.set(NOW.get() + STEP_MS * 1000);
            if step % 10 == 0 {
                self.cabinet.send(None, FLOW, &[7]);
            }
            for (firmware, view) in self.boards.iter_mut().zip(&mut self.views) {
                *view = firmware.as_mut().map(|firmware| firmware()).unwrap_or_default();
            }
            self.downtime += if self.active().is_none() { STEP_MS * 1000 } else { 0 };
        }
    }

    fn active(&self) -> Option<usize> {
        let mut active = (0..3).filter(|&board| self.cabinet.slots[board].pin_end.get() > NOW.get());
        active.next().inspect(|_| assert_eq!(active.next(), None, "split brain"))
    }
}
