//! Three controllers on a `Board` of the user's own, in a main loop and in virtual time. The bus
//! loses nothing.

use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, VecDeque};
use std::convert::Infallible;
use std::fmt::Debug;
use std::rc::Rc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::task::{Context, Poll};

use quoring::clock::OnBoard;
use quoring::controller::{Board, Controller, FlashTiming, IdFilter, Memory, Report, Settings};
use quoring::plain::Uptime;
use quoring::store::medium::{Geometry, Medium};
use quoring::transport::can::{BusState, CanConfig, CanFrame, CanPort, Id, NotSent, StandardId};
use quoring::typed::TypedState;
use quoring::{Duration, Instant};

use crate::station::control;

pub const PAGE: usize = 2048;
/// Five for the log, two for snapshots, and one for the machine id.
pub const PAGES: usize = 8;
const STEP: u64 = 4000;

static MICROSECONDS: AtomicU64 = AtomicU64::new(1);

fn now() -> Instant {
    Instant(MICROSECONDS.load(Relaxed))
}

#[derive(Default)]
pub struct Slot {
    pub cells: RefCell<Vec<u8>>,
    pub is_pressed: Cell<bool>,
    inbox: RefCell<VecDeque<CanFrame>>,
    pin_end: Cell<u64>,
}

#[derive(Default)]
pub struct Cabinet {
    pub slots: [Slot; 3],
    last: RefCell<BTreeMap<Id, Vec<u8>>>,
}

/// The flash, the CAN port and the board in one.
#[derive(Clone)]
struct Hardware(Rc<Cabinet>, usize);

impl Cabinet {
    fn send(&self, from: usize, frame: &CanFrame) {
        self.last.borrow_mut().insert(frame.id(), frame.data().to_vec());
        (0..3).filter(|to| *to != from).for_each(|to| self.slots[to].inbox.borrow_mut().push_back(*frame));
    }
}

impl Hardware {
    fn slot(&self) -> &Slot {
        &self.0.slots[self.1]
    }
}

impl Medium for Hardware {
    type Error = Infallible;

    fn geometry(&self) -> Geometry {
        Geometry::flash(8, PAGE as u32, PAGES as u32)
    }
    fn read(&mut self, at: u32, bytes: &mut [u8]) -> Result<(), Infallible> {
        Ok(bytes.copy_from_slice(&self.slot().cells.borrow()[at as usize..][..bytes.len()]))
    }
    fn write(&mut self, at: u32, bytes: &[u8]) -> Result<(), Infallible> {
        Ok(self.slot().cells.borrow_mut()[at as usize..][..bytes.len()].copy_from_slice(bytes))
    }
    async fn erase(&mut self, at: u32) -> Result<(), Infallible> {
        self.write(at, &[0xFF; PAGE])
    }
    async fn sync(&mut self) -> Result<(), Infallible> {
        Ok(())
    }
}

impl CanPort for Hardware {
    const WAKES: bool = false;

    fn poll_send(&mut self, _: &mut Context<'_>, frame: &CanFrame) -> Poll<()> {
        Poll::Ready(self.0.send(self.1, frame))
    }
    fn poll_receive(&mut self, _: &mut Context<'_>) -> Poll<CanFrame> {
        self.slot().inbox.borrow_mut().pop_front().map_or(Poll::Pending, Poll::Ready)
    }
    fn state(&mut self) -> BusState {
        BusState::Active
    }
}

impl Board for Hardware {
    type Flash = Self;
    type Port = Self;
    type Clock = OnBoard<Uptime>;

    fn id(&self) -> u8 {
        self.1 as u8
    }
    fn clock(&self) -> Self::Clock {
        OnBoard::new(Uptime(now), &[self.1 as u8 + 1; 12], now().0)
    }
    fn flash(&mut self) -> &mut Self {
        self
    }
    fn flash_timing(&self) -> FlashTiming {
        FlashTiming::STM32G0
    }
    fn start_can(&mut self, _: CanConfig, _: &mut dyn Iterator<Item = IdFilter>) -> Result<Self, &'static str> {
        Ok(self.clone())
    }
    fn send_until(&mut self, frame: &CanFrame, _: Instant) -> Result<(), NotSent> {
        Ok(self.0.send(self.1, frame))
    }
    fn drive_until(&mut self, end: Instant) {
        self.slot().pin_end.set(end.0)
    }
    fn margin(&self) -> Duration {
        Duration::ZERO
    }
    fn feed_watchdog(&mut self) {}
    fn is_begin_pressed(&mut self) -> bool {
        self.slot().is_pressed.get()
    }
    fn is_erase_pressed(&mut self) -> bool {
        false
    }
    fn reset(&mut self) {
        panic!("board {} resets", self.1)
    }
}

/// Runs a cycle if the argument is true, and returns the state as `Debug` prints it.
type Firmware = Box<dyn FnMut(bool) -> (String, Report)>;

pub struct Rack {
    pub cabinet: Rc<Cabinet>,
    boards: [Option<Firmware>; 3],
}

pub fn blank() -> Vec<u8> {
    vec![0xFF; PAGES * PAGE]
}

fn id(raw: u32) -> Id {
    StandardId::new(raw as u16).unwrap().into()
}

impl Rack {
    /// All boards are off.
    pub fn new(images: [Vec<u8>; 3]) -> Self {
        Self {
            cabinet: Rc::new(Cabinet {
                slots: images.map(|image| Slot { cells: image.into(), ..Slot::default() }),
                ..Cabinet::default()
            }),
            boards: [None, None, None],
        }
    }

    pub fn start<S: TypedState + Default + Debug>(&mut self, board: usize, settings: Settings<S, 96>) {
        self.cabinet.slots[board].inbox.take();
        let memory: &mut Memory<_> = Box::leak(Box::new(Memory::new()));
        let mut controller = Controller::new(settings, Hardware(self.cabinet.clone(), board), memory)
            .expect("the released settings are valid");
        self.boards[board] = Some(Box::new(move |steps| {
            if steps {
                controller.step(control);
                return Default::default();
            }
            (format!("{:?}\n", controller.state()), controller.report())
        }));
    }

    pub fn look(&mut self, board: usize) -> (String, Report) {
        self.boards[board].as_mut().unwrap()(false)
    }
    pub fn send(&self, raw: u32, data: &[u8]) {
        self.cabinet.send(3, &CanFrame::new(id(raw), data))
    }
    pub fn last(&self, raw: u32) -> Option<Vec<u8>> {
        self.cabinet.last.borrow().get(&id(raw)).cloned()
    }
    pub fn image(&self, board: usize) -> Vec<u8> {
        self.cabinet.slots[board].cells.borrow().clone()
    }
    fn pins(&self) -> usize {
        self.cabinet.slots.iter().filter(|slot| slot.pin_end.get() > now().0).count()
    }

    pub fn run(&mut self, milliseconds: u64) {
        for _ in 0..milliseconds * 1000 / STEP {
            if MICROSECONDS.fetch_add(STEP, Relaxed) % 100_000 < STEP {
                self.send(0x181, &[7]);
                self.send(0x182, &[0, 0]);
            }
            self.boards.iter_mut().flatten().for_each(|firmware| _ = firmware(true));
            assert!(self.pins() < 2, "split brain");
        }
    }

    /// Runs until a board drives, and none reports anything.
    #[track_caller]
    pub fn settle(&mut self) {
        let is_ready = (0..30).any(|_| {
            self.run(1000);
            self.pins() == 1 && (0..3).all(|board| self.look(board).1 == Report::default())
        });
        assert!(is_ready, "not ready within 30 s: {:?}", [0, 1, 2].map(|board| self.look(board).1));
    }

    pub fn command(&mut self, raw: u32, byte: u8) {
        self.send(raw, &[byte]);
        self.run(60);
    }
}
