//! The time driver for `embassy-time`. It uses TIMER0, the chip's only 32-bit timer, in
//! microseconds.

use core::cell::RefCell;
use core::task::Waker;

use critical_section::{CriticalSection, Mutex};
use embassy_time_driver::Driver;
use embassy_time_queue_utils::Queue;

use crate::interrupts::Interrupt;

quoring_mmio::registers! {
    HFCLKSTART = 0x4000_0000,
    START = 0x4000_8000,
    CAPTURE_1 = 0x4000_8044,
    COMPARE_0 = 0x4000_8140,
    INTENSET = 0x4000_8304,
    BITMODE = 0x4000_8508,
    PRESCALER = 0x4000_8510,
    CC_0 = 0x4000_8540,
    CC_1 = 0x4000_8544,
}

/// The value for 32 bits.
const WIDE: u32 = 3;
/// The value for 16 MHz / 2^4, which is 1 MHz.
const MICROSECONDS: u32 = 4;
/// The longest alarm in microseconds. The timer must be read before it wraps, and this is a quarter
/// of its range.
const LOOK: u64 = 1 << 30;

struct Timer {
    state: Mutex<RefCell<State>>,
}

struct State {
    queue: Queue,
    /// The time when the timer was last read.
    now: u64,
}

embassy_time_driver::time_driver_impl!(static TIMER: Timer = Timer {
    state: Mutex::new(RefCell::new(State { queue: Queue::new(), now: 0 })),
});

/// Starts the timer at 0.
pub(crate) fn start() {
    // Use the crystal. The internal oscillator has an error of up to 1 %.
    HFCLKSTART.write(1);
    BITMODE.write(WIDE);
    PRESCALER.write(MICROSECONDS);
    START.write(1);
    INTENSET.write(1 << 16);
    Interrupt::Timer0.enable();
    critical_section::with(|cs| TIMER.with(cs, State::expire));
}

impl Driver for Timer {
    fn now(&self) -> u64 {
        critical_section::with(|cs| self.with(cs, State::now))
    }

    fn schedule_wake(&self, at: u64, waker: &Waker) {
        critical_section::with(|cs| {
            self.with(cs, |state| {
                if state.queue.schedule_wake(at, waker) {
                    state.expire();
                }
            });
        });
    }
}

impl Timer {
    fn with<R>(&self, cs: CriticalSection<'_>, act: impl FnOnce(&mut State) -> R) -> R {
        act(&mut self.state.borrow(cs).borrow_mut())
    }
}

impl State {
    fn now(&mut self) -> u64 {
        CAPTURE_1.write(1);
        let passed = CC_1.read().wrapping_sub(self.now as u32);
        self.now += u64::from(passed);
        self.now
    }

    /// Wakes the tasks whose time has come, and sets the next alarm.
    fn expire(&mut self) {
        loop {
            let now = self.now();
            let next = self.queue.next_expiration(now).min(now + LOOK);
            COMPARE_0.write(0);
            CC_0.write(next as u32);
            // If the alarm time has passed before it was set, the alarm would occur only after an
            // hour. Repeat in that case.
            if self.now() < next {
                return;
            }
        }
    }
}

pub(crate) extern "C" fn on_alarm() {
    critical_section::with(|cs| TIMER.with(cs, State::expire));
}
