//! The time driver for `embassy-time`: timer 0 measures the time, and timer 1 wakes tasks.
//!
//! Both count down at 25 MHz. The 32 bits of timer 0 wrap after 171 seconds. It must be read more
//! often, so an alarm is never later than [`LONGEST`].

use core::cell::{Cell, RefCell};
use core::task::Waker;

use critical_section::{CriticalSection, Mutex};
use embassy_time_driver::Driver;
use embassy_time_queue_utils::Queue;

use crate::interrupts::Interrupt;

quoring_mmio::registers! {
    COUNTER_CONTROL = 0x4000_0000,
    COUNTER_VALUE = 0x4000_0004,
    COUNTER_RELOAD = 0x4000_0008,
    ALARM_CONTROL = 0x4000_1000,
    ALARM_VALUE = 0x4000_1004,
    ALARM_RELOAD = 0x4000_1008,
    ALARM_CLEAR = 0x4000_100C,
}

/// Ticks per microsecond.
const TICKS: u32 = 25;

/// The longest alarm in microseconds.
const LONGEST: u64 = 100_000_000;

/// Bits of the control registers.
const ENABLE: u32 = 1;
const INTERRUPT: u32 = 1 << 3;

struct Time {
    now: Mutex<Cell<Now>>,
    queue: Mutex<RefCell<Queue>>,
}

/// The time when the counter was last read.
#[derive(Clone, Copy)]
struct Now {
    micros: u64,
    /// Ticks after `micros`.
    rest: u32,
    counter: u32,
}

embassy_time_driver::time_driver_impl!(static TIME: Time = Time {
    now: Mutex::new(Cell::new(Now { micros: 0, rest: 0, counter: u32::MAX })),
    queue: Mutex::new(RefCell::new(Queue::new())),
});

impl Driver for Time {
    fn now(&self) -> u64 {
        critical_section::with(|cs| self.look(cs))
    }

    fn schedule_wake(&self, at: u64, waker: &Waker) {
        critical_section::with(|cs| {
            if self.queue.borrow(cs).borrow_mut().schedule_wake(at, waker) {
                self.arm(cs);
            }
        });
    }
}

impl Time {
    /// Returns the microseconds since the start.
    fn look(&self, cs: CriticalSection<'_>) -> u64 {
        let cell = self.now.borrow(cs);
        let (before, counter) = (cell.get(), COUNTER_VALUE.read());
        // The counter has wrapped at most once. Divide first, because the sum of the ticks may
        // overflow.
        let ticks = before.counter.wrapping_sub(counter);
        let rest = ticks % TICKS + before.rest;
        let micros = before.micros + u64::from(ticks / TICKS + rest / TICKS);
        let now = Now { micros, rest: rest % TICKS, counter };
        cell.set(now);
        now.micros
    }

    /// Wakes the tasks whose time has come, and sets the alarm for the next one.
    fn arm(&self, cs: CriticalSection<'_>) {
        let now = self.look(cs);
        let next = self.queue.borrow(cs).borrow_mut().next_expiration(now);
        // A time that has passed meanwhile causes an alarm after one microsecond.
        let ticks = next.saturating_sub(now).clamp(1, LONGEST) as u32 * TICKS;
        ALARM_CONTROL.write(0);
        // Write the value before the control register. Otherwise QEMU starts with the old value.
        ALARM_VALUE.write(ticks);
        ALARM_CONTROL.write(ENABLE | INTERRUPT);
    }
}

/// Returns the time in ticks of 25 MHz, which wraps. It may be called in any interrupt.
#[must_use]
pub fn ticks() -> u32 {
    // The counter counts down.
    !COUNTER_VALUE.read()
}

/// Starts both timers.
pub(crate) fn start() {
    COUNTER_RELOAD.write(u32::MAX);
    COUNTER_VALUE.write(u32::MAX);
    COUNTER_CONTROL.write(ENABLE);
    // The timer stops after one alarm.
    ALARM_RELOAD.write(0);
    Interrupt::Timer1.enable();
    critical_section::with(|cs| TIME.arm(cs));
}

pub(crate) extern "C" fn on_alarm() {
    ALARM_CLEAR.write(1);
    critical_section::with(|cs| TIME.arm(cs));
}
