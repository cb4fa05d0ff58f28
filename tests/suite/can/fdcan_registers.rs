//! The registers and the interrupt with which the port for FDCAN withdraws frames.
//!
//! The simulated controller has the driver's queue behind its three mailboxes. Access to the
//! configuration empties only these, and the interrupt then moves one frame of the queue each time.

// The port imports these modules of the real driver. This file stands for all of them.
pub use crate::registers::{self as typelevel};
use crate::*;

const MAILBOXES: usize = 3;

thread_local! {
    static PORT: Cell<Option<Port>> = const { Cell::new(None) };
    static CONTROL: Cell<Control> = Cell::default();
    /// The frames in the driver's queue that no free mailbox follows.
    static STRANDED: RefCell<VecDeque<CanFrame>> = RefCell::default();
}

/// Lets the registers stand for the controller of this port.
pub fn connect(port: Port) {
    PORT.set(Some(port));
}

fn port() -> Port {
    PORT.get().expect("a controller")
}

pub mod peripherals {
    pub struct FDCAN1;
}

pub mod can {
    pub use super::Registers as Fdcan;
}

pub trait Handler<T> {
    fn on_interrupt();
}

pub struct IT0InterruptHandler<T>(T);

impl<T> Handler<()> for IT0InterruptHandler<T> {
    fn on_interrupt() {
        if let Some(frame) = STRANDED.with_borrow_mut(VecDeque::pop_front) {
            assert!(port().poll_send(&mut Context::from_waker(Waker::noop()), &frame).is_ready());
        }
    }
}

#[derive(Clone, Copy, Default)]
pub struct Control {
    is_stopped: bool,
    is_open: bool,
}

impl Control {
    pub const fn init(self) -> bool {
        self.is_stopped
    }

    pub const fn set_init(&mut self, is_stopped: bool) {
        self.is_stopped = is_stopped;
    }

    /// The controller ignores that unless it is stopped.
    pub const fn set_cce(&mut self, is_open: bool) {
        self.is_open = is_open && self.is_stopped;
    }
}

pub struct ControlRegister;

impl ControlRegister {
    pub fn read(&self) -> Control {
        CONTROL.get()
    }

    pub fn modify(&self, change: impl FnOnce(&mut Control)) {
        let mut control = CONTROL.get();
        change(&mut control);
        CONTROL.set(control);
        if control.is_open {
            let waiting = port().bus.controller(port().place).take_waiting();
            STRANDED.with_borrow_mut(|stranded| stranded.extend(waiting.into_iter().skip(MAILBOXES)));
        }
        // The next interrupt would send them.
        assert!(control.is_stopped || STRANDED.with_borrow(VecDeque::is_empty), "frames are left in the queue");
    }
}

pub struct PendingRegister(pub u32);

impl PendingRegister {
    pub const fn read(self) -> Self {
        self
    }
}

pub struct Registers;

pub const FDCAN1: Registers = Registers;

impl Registers {
    pub const fn cccr(&self) -> ControlRegister {
        ControlRegister
    }

    pub fn txbrp(&self) -> PendingRegister {
        PendingRegister(port().bus.controller(port().place).is_sending().into())
    }
}
