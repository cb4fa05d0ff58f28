//! The clock. TIMER0, the chip's only 32-bit timer, counts microseconds, and TIMER1 wakes the
//! program at regular intervals.

use core::cell::Cell;
use core::future::poll_fn;
use core::task::Poll;

use critical_section::Mutex;
use quoring::{Clock, Instant};

use crate::interrupts::Interrupt;
use crate::sleep;

quoring_mmio::registers! {
    HFCLKSTART = 0x4000_0000,
    START = 0x4000_8000,
    CAPTURE = 0x4000_8040,
    BITMODE = 0x4000_8508,
    PRESCALER = 0x4000_8510,
    CAPTURED = 0x4000_8540,
    TICK_START = 0x4000_9000,
    TICK_EVENT = 0x4000_9140,
    TICK_SHORTS = 0x4000_9200,
    TICK_INTENSET = 0x4000_9304,
    TICK_PRESCALER = 0x4000_9510,
    TICK_PERIOD = 0x4000_9540,
}

/// The value for 32 bits.
const WIDE: u32 = 3;
/// The value for 16 MHz / 2^4, which is 1 MHz.
const MICROSECONDS: u32 = 4;
/// Microseconds between two ticks.
const PERIOD: u32 = 10_000;

/// The clock of a program in [`block_on`](crate::block_on), which polls its future at each tick.
#[derive(Clone, Copy, Debug)]
pub struct Timer(());

impl Timer {
    /// Starts the clock at 0. Call it once.
    pub fn start() -> Self {
        // Use the crystal. The internal oscillator has an error of up to 1 %.
        HFCLKSTART.write(1);
        BITMODE.write(WIDE);
        PRESCALER.write(MICROSECONDS);
        START.write(1);
        // At the end of each period, TIMER1 interrupts and begins again.
        TICK_PRESCALER.write(MICROSECONDS);
        TICK_PERIOD.write(PERIOD);
        TICK_SHORTS.write(1);
        TICK_INTENSET.write(1 << 16);
        TICK_START.write(1);
        Interrupt::Timer1.enable();
        Self(())
    }
}

impl Clock for Timer {
    fn now(&self) -> Instant {
        static LAST: Mutex<Cell<u64>> = Mutex::new(Cell::new(0));
        critical_section::with(|section| {
            CAPTURE.write(1);
            LAST.borrow(section).update(|last| last + u64::from(CAPTURED.read().wrapping_sub(last as u32)));
            Instant(LAST.borrow(section).get())
        })
    }

    async fn sleep_until(&self, deadline: Instant) {
        poll_fn(|_| if self.now() < deadline { Poll::Pending } else { Poll::Ready(()) }).await;
    }
}

pub(crate) extern "C" fn on_tick() {
    TICK_EVENT.write(0);
    sleep::wake();
}
