//! Runs work in an interrupt, repeatedly, at times that the work chooses.

use core::cell::UnsafeCell;
use core::sync::atomic::{AtomicBool, Ordering};

use crate::interrupts::Interrupt;

quoring_mmio::registers! {
    LOAD = 0x4000_2000,
    CONTROL = 0x4000_2008,
    CLEAR = 0x4000_200C,
}

/// Bits of [`CONTROL`].
const ONE_SHOT: u32 = 1;
const WIDE: u32 = 1 << 1;
const INTERRUPT: u32 = 1 << 5;
const PERIODIC: u32 = 1 << 6;
const ENABLE: u32 = 1 << 7;

/// Work that runs in an interrupt.
pub trait Work: Send {
    /// Runs the work, and returns the number of 25 MHz ticks until the next run; `None` to stop.
    fn run(&mut self) -> Option<u32>;
}

/// The current work. Either [`start`] or the interrupt handler may access it.
struct Place(UnsafeCell<Option<&'static mut dyn Work>>);

// SAFETY: `start` accesses the work while `BUSY` is false, and the handler while it is true. Each
// changes `BUSY` after its last access.
unsafe impl Sync for Place {}

static WORK: Place = Place(UnsafeCell::new(None));
static BUSY: AtomicBool = AtomicBool::new(false);

/// Returns whether the work continues.
pub fn is_busy() -> bool {
    BUSY.load(Ordering::Acquire)
}

/// Starts this work at the highest priority, unless other work is running. Call it in thread mode.
pub fn start(work: &'static mut dyn Work) {
    if is_busy() {
        return;
    }
    // SAFETY: `BUSY` is false, so the handler does not access the work; and thread mode does not
    // interrupt itself.
    unsafe { *WORK.0.get() = Some(work) };
    BUSY.store(true, Ordering::Release);
    Interrupt::DualTimer.prioritize(0);
    Interrupt::DualTimer.enable();
    const MODE: u32 = ENABLE | PERIODIC | ONE_SHOT | WIDE | INTERRUPT;
    // After earlier work the timer is already enabled, and QEMU warns if it is enabled again at 0.
    if CONTROL.read() != MODE {
        CONTROL.write(MODE);
    }
    LOAD.write(1);
}

pub(crate) extern "C" fn on_end() {
    CLEAR.write(1);
    if !is_busy() {
        return;
    }
    // SAFETY: `BUSY` is true, so `start` does not access the work; and this interrupt does not
    // interrupt itself.
    let work = unsafe { &mut *WORK.0.get() };
    match work.as_mut().and_then(|work| work.run()) {
        Some(ticks) => LOAD.write(ticks.max(1)),
        // The timer has stopped, as it runs once.
        None => {
            *work = None;
            BUSY.store(false, Ordering::Release);
        }
    }
}
