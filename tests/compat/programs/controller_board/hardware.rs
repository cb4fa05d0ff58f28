//! A board whose bus and clock are standard input and output.

use std::cell::{Cell, RefCell};
use std::collections::VecDeque;
use std::convert::Infallible;
use std::future::poll_fn;
use std::task::{Context, Poll};

use quoring::clock::OnBoard;
use quoring::controller::{Board, CanConfig, FlashTiming, IdMask};
use quoring::plain::Uptime;
use quoring::store::medium::{Geometry, Medium};
use quoring::transport::can::{BusState, CanFrame, CanPort, Id, NotSent, StandardId};
use quoring::{Duration, Instant};

const PAGE: usize = 1024;
pub const PAGES: usize = 8;

thread_local! {
    /// The time in microseconds.
    pub static NOW: Cell<u64> = const { Cell::new(0) };
}

#[derive(Default)]
pub struct World {
    id: u8,
    random: u64,
    inbox: RefCell<VecDeque<CanFrame>>,
    pub flash: RefCell<Vec<u8>>,
    /// Whether each erase stays busy.
    pub is_flash_jammed: Cell<bool>,
    pub is_begin_pressed: Cell<bool>,
    pub is_reset: Cell<bool>,
}

impl World {
    pub fn new(id: u8, random: u64, image: Option<Vec<u8>>) -> &'static Self {
        let flash = image.unwrap_or_else(|| vec![0xFF; PAGES * PAGE]).into();
        Box::leak(Box::new(Self { id, random, flash, ..Self::default() }))
    }

    /// Receives the frame `ID #DATA`.
    pub fn hear(&self, frame: &str) {
        let (id, hex) = frame.split_once(" #").expect("ID #DATA");
        let id = u16::from_str_radix(id, 16).ok().and_then(StandardId::new).expect("a standard identifier");
        let bytes = (0..hex.len()).step_by(2).map(|at| u8::from_str_radix(&hex[at..at + 2], 16).expect("hex digits"));
        self.inbox.borrow_mut().push_back(CanFrame::new(id.into(), &Vec::from_iter(bytes)));
    }
}

fn send(frame: &CanFrame) {
    let Id::Standard(id) = frame.id() else { panic!("the bus has standard identifiers") };
    let hex = String::from_iter(frame.data().iter().map(|byte| format!("{byte:02X}")));
    println!("frame {:X} #{hex}", id.as_raw());
}

/// The board, its flash and its CAN port in one.
#[derive(Clone, Copy)]
pub struct Hardware(pub &'static World);

impl Board for Hardware {
    type Flash = Self;
    type Port = Self;
    type Clock = OnBoard<Uptime>;

    fn id(&self) -> u8 {
        self.0.id
    }

    fn clock(&self) -> Self::Clock {
        OnBoard::new(Uptime(|| Instant(NOW.get())), &[self.0.id + 1; 12], self.0.random)
    }

    fn flash(&mut self) -> &mut Self {
        self
    }

    fn flash_timing(&self) -> FlashTiming {
        FlashTiming::STM32G4
    }

    fn start_can(
        &mut self,
        _: u8,
        _: CanConfig,
        _: &mut dyn Iterator<Item = IdMask>,
        _: &mut dyn Iterator<Item = IdMask>,
    ) -> Result<Self, &'static str> {
        Ok(*self)
    }

    fn send_until(&mut self, _: u8, frame: &CanFrame, _: Instant) -> Result<(), NotSent> {
        send(frame);
        Ok(())
    }

    fn take_command_overrun(&mut self) -> bool {
        false // the inbox has no limit
    }

    fn drive_until(&mut self, pin: u8, _: Instant) -> bool {
        pin == 0
    }

    fn margin(&self) -> Duration {
        Duration::ZERO
    }

    fn feed_watchdog(&mut self) {}

    fn is_begin_pressed(&mut self) -> bool {
        self.0.is_begin_pressed.get()
    }

    fn is_erase_pressed(&mut self) -> bool {
        false
    }

    fn reset(&mut self) {
        self.0.is_reset.set(true);
        println!("reset");
    }
}

impl Medium for Hardware {
    type Error = Infallible;

    fn geometry(&self) -> Geometry {
        Geometry::flash(8, PAGE as u32, PAGES as u32)
    }

    fn read(&mut self, at: u32, bytes: &mut [u8]) -> Result<(), Infallible> {
        bytes.copy_from_slice(&self.0.flash.borrow()[at as usize..][..bytes.len()]);
        Ok(())
    }

    fn write(&mut self, at: u32, bytes: &[u8]) -> Result<(), Infallible> {
        self.0.flash.borrow_mut()[at as usize..][..bytes.len()].copy_from_slice(bytes);
        Ok(())
    }

    async fn erase(&mut self, at: u32) -> Result<(), Infallible> {
        poll_fn(|_| self.poll_erase(at)).await
    }

    async fn sync(&mut self) -> Result<(), Infallible> {
        Ok(())
    }

    fn poll_erase(&mut self, at: u32) -> Poll<Result<(), Infallible>> {
        if self.0.is_flash_jammed.get() {
            NOW.set(NOW.get() + 1000);
            return Poll::Pending;
        }
        Poll::Ready(self.write(at, &[0xFF; PAGE]))
    }
}

impl CanPort for Hardware {
    fn poll_send(&mut self, _: &mut Context<'_>, frame: &CanFrame) -> Poll<()> {
        send(frame);
        Poll::Ready(())
    }

    fn poll_receive(&mut self, _: &mut Context<'_>) -> Poll<CanFrame> {
        self.0.inbox.borrow_mut().pop_front().map_or(Poll::Pending, Poll::Ready)
    }

    fn state(&mut self) -> BusState {
        BusState::Active
    }
}
