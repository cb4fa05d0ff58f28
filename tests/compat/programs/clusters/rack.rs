//! Three boards with Rust controllers of either version, on two CAN buses that lose nothing.

use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, VecDeque};
use std::rc::Rc;

use crate::NOW;

pub const PAGE: usize = 2048;
/// Five for the log, two for snapshots, and one for the machine id.
pub const PAGES: usize = 8;
const STEP: u64 = 4000;

/// The frames of two sensors on the first bus.
const SENSORS: [(u16, &[u8]); 2] = [(0x181, &[7]), (0x182, &[0, 0])];
const SENSOR_PERIOD: u64 = 100_000;

/// A controller or a witness of either version.
pub trait Firmware {
    /// Runs one cycle.
    fn step(&mut self);
    fn view(&mut self) -> View;
}

/// A board after its last cycle.
#[derive(Clone, Default, Debug)]
pub struct View {
    /// The state as `Debug` prints it. A witness has none.
    pub state: Option<String>,
    /// The report as `Debug` prints it, unless it is empty.
    pub report: Option<String>,
    pub generations: Vec<u8>,
    pub longest_gap: u64,
}

type Inbox = RefCell<VecDeque<(u16, Vec<u8>)>>;

#[derive(Default)]
pub struct Slot {
    pub flash: RefCell<Vec<u8>>,
    pub inboxes: [Inbox; 2],
    pub is_begin_pressed: Cell<bool>,
    pub pin_end: Cell<u64>,
}

/// The hardware that the firmware shares with the test.
#[derive(Default)]
pub struct Cabinet {
    pub slots: [Slot; 3],
    pub broken_bus: Cell<Option<usize>>,
    /// The last data of each identifier on the first bus.
    last: RefCell<BTreeMap<u16, Vec<u8>>>,
}

impl Cabinet {
    /// A broken bus loses the frames between the boards, but not those of the devices.
    pub fn send(&self, sender: Option<usize>, bus: usize, id: u16, data: &[u8]) {
        if bus == 0 {
            self.last.borrow_mut().insert(id, data.to_vec());
        }
        if sender.is_some() && self.broken_bus.get() == Some(bus) {
            return;
        }
        for (_, slot) in self.slots.iter().enumerate().filter(|(board, _)| Some(*board) != sender) {
            slot.inboxes[bus].borrow_mut().push_back((id, data.to_vec()));
        }
    }
}

pub struct Rack {
    pub cabinet: Rc<Cabinet>,
    boards: [Option<Box<dyn Firmware>>; 3],
    /// For how long no pin has been on, in microseconds.
    pub downtime: u64,
    pub panel: Option<Panel>,
}

/// A device that keeps sending a frame with one byte.
pub struct Panel {
    pub id: u32,
    /// In microseconds.
    pub period: u64,
    /// The sum of the bytes that it has sent. They run from 1 to 3, so equal frames recur.
    pub sum: u32,
}

pub fn blank() -> Vec<u8> {
    vec![0xFF; PAGES * PAGE]
}

impl Rack {
    /// All boards are off.
    pub fn new(images: [Vec<u8>; 3]) -> Self {
        let slots = images.map(|image| Slot { flash: image.into(), ..Slot::default() });
        Self {
            cabinet: Rc::new(Cabinet { slots, ..Cabinet::default() }),
            boards: Default::default(),
            downtime: 0,
            panel: None,
        }
    }

    pub fn start(&mut self, board: usize, firmware: impl FnOnce(Rc<Cabinet>, usize) -> Box<dyn Firmware>) {
        self.stop(board);
        self.cabinet.slots[board].inboxes.iter().for_each(|inbox| _ = inbox.take());
        self.boards[board] = Some(firmware(self.cabinet.clone(), board));
    }

    pub fn stop(&mut self, board: usize) {
        self.boards[board] = None;
        self.cabinet.slots[board].pin_end.set(0);
    }

    pub fn run(&mut self, milliseconds: u64) {
        for _ in 0..milliseconds * 1000 / STEP {
            NOW.set(NOW.get() + STEP);
            if NOW.get() % SENSOR_PERIOD < STEP {
                SENSORS.iter().for_each(|(id, data)| self.cabinet.send(None, 0, *id, data));
            }
            if let Some(panel) = self.panel.as_mut().filter(|panel| NOW.get() % panel.period < STEP) {
                let byte = 1 + (NOW.get() / panel.period % 3) as u8;
                self.cabinet.send(None, 0, panel.id as u16, &[byte]);
                panel.sum += u32::from(byte);
            }
            self.boards.iter_mut().flatten().for_each(|firmware| firmware.step());
            self.downtime += if self.active().is_none() { STEP } else { 0 };
        }
    }

    /// Runs until a board drives, and none reports anything.
    #[track_caller]
    pub fn settle(&mut self) {
        let is_ready = (0..30).any(|_| {
            self.run(1000);
            self.active().is_some() && self.views().iter().all(|view| view.report.is_none())
        });
        assert!(is_ready, "not ready within 30 s: {:#?}", self.views());
    }

    /// Sends a frame of a command input.
    pub fn command(&mut self, id: u32, byte: u8) {
        self.cabinet.send(None, 0, id as u16, &[byte]);
        self.run(60);
    }

    pub fn view(&mut self, board: usize) -> View {
        self.boards[board].as_mut().expect("a running board").view()
    }

    /// Returns the views of the running boards.
    pub fn views(&mut self) -> Vec<View> {
        self.boards.iter_mut().flatten().map(|firmware| firmware.view()).collect()
    }

    /// Checks the state of all running boards, given as a line of text.
    #[track_caller]
    pub fn assert_state(&mut self, expected: &str) {
        for state in self.views().into_iter().filter_map(|view| view.state) {
            assert_eq!(state, expected.trim_end());
        }
    }

    pub fn active(&self) -> Option<usize> {
        let mut active = (0..3).filter(|&board| self.cabinet.slots[board].pin_end.get() > NOW.get());
        active.next().inspect(|_| assert_eq!(active.next(), None, "split brain"))
    }

    pub fn last(&self, id: u32) -> Option<Vec<u8>> {
        self.cabinet.last.borrow().get(&(id as u16)).cloned()
    }

    pub fn image(&self, board: usize) -> Vec<u8> {
        self.cabinet.slots[board].flash.borrow().clone()
    }
}
