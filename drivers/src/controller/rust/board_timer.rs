//! One 32-bit hardware timer as a board's clock, its output timer, and the tick that withdraws
//! frames.

#[cfg(test)]
mod tests;

use core::fmt;
use core::future::poll_fn;
use core::task::{Context, Poll};

use embassy_sync::blocking_mutex::CriticalSectionMutex;
use embassy_sync::waitqueue::MultiWakerRegistration;
use quoring_core::{Duration, Instant};
use quoring_ports::Clock;

/// The interrupt may come this much later, after a critical section or a write to the flash.
const JITTER: Duration = Duration::from_millis(1);

/// Switching the pin on takes less time than this.
const SHORTEST_DRIVE: Duration = Duration(100);

/// Half a period of the counter, so that a compare value is never ambiguous.
const LONGEST_DRIVE: Duration = Duration(1 << 31);

/// The registers of a [`BoardTimer`]: a free-running 32-bit counter at 1 MHz, and three compare
/// channels without preload.
///
/// | channel | action when the counter equals its value |
/// |---|---|
/// | alarm | raises the timer's interrupt |
/// | tick | raises the same interrupt |
/// | output | switches the pin off, without the processor |
///
/// The timer calls these methods in a critical section. It also detects a compare value that the
/// counter has already passed, so they only access the registers.
pub trait TimerRegisters: Copy {
    /// The longest time for which a flash erase delays the interrupt; zero with FRAM.
    const STALL: Duration;

    /// Reads the counter.
    fn count(self) -> u32;

    /// Sets the compare value of the alarm.
    fn set_alarm(self, count: u32);

    /// Sets the compare value of the tick.
    fn set_tick(self, count: u32);

    /// Clears the interrupt flags of the alarm and the tick.
    fn clear_interrupt(self);

    /// Switches the pin on, and lets the hardware switch it off at `count`. A pin that is already
    /// on must not glitch.
    fn switch_on_until(self, count: u32);

    /// Switches the pin off.
    fn switch_off(self);
}

/// The state of a [`BoardTimer`], which the tasks share with its interrupt. Keep it in a static.
pub struct TimerState(CriticalSectionMutex<Counts>);

struct Counts {
    /// The last reading. Its low half is that of the counter.
    time: Instant,
    /// The earliest deadline of the `sleepers`.
    alarm: Option<Instant>,
    sleepers: MultiWakerRegistration<4>,
}

impl TimerState {
    /// Returns the state of a timer that has not started.
    #[must_use]
    #[expect(clippy::new_without_default, reason = "it is only for a static")]
    pub const fn new() -> Self {
        let counts = Counts { time: Instant(0), alarm: None, sleepers: MultiWakerRegistration::new() };
        Self(CriticalSectionMutex::new(counts))
    }
}

impl fmt::Debug for TimerState {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("TimerState").finish_non_exhaustive()
    }
}

/// The [`Clock`], the output timer and the periodic interrupt of your own [`Board`](super::Board),
/// on one hardware timer. [Board bring-up](crate::guide::board) describes a complete port.
///
/// 1. Start the counter with the pin off, and enable the interrupts of the alarm and the tick.
/// 2. Call [`handle_interrupt`](Self::handle_interrupt) once, to schedule the first tick.
/// 3. In the interrupt, call it again, and then
///    [`withdraw_if_due`](crate::transport::can::SharedPort::withdraw_if_due) on each port.
///
/// No other interrupt or critical section may delay that interrupt for more than 1 ms.
#[derive(Clone, Copy, Debug)]
pub struct BoardTimer<R> {
    pub(super) registers: R,
    state: &'static TimerState,
}

impl<R: TimerRegisters> BoardTimer<R> {
    /// The period of the interrupt. Without stalls, the lease can be as short as 50 ms.
    const TICK: Duration = Duration::from_millis(if R::STALL.0 == 0 { 2 } else { 4 });

    /// The longest time between two interrupts. It is the `latency` of
    /// [`SharedPort::new`](crate::transport::can::SharedPort::new).
    pub const LATENCY: Duration = Duration(Self::TICK.0 + JITTER.0 + R::STALL.0);

    /// Creates a handle. All handles of one hardware timer need the same `state`.
    pub const fn new(registers: R, state: &'static TimerState) -> Self {
        Self { registers, state }
    }

    /// Keeps the pin on until `end`, but for at most 35 minutes. The hardware then switches it off.
    /// If `end` is at most 100 µs away, the pin goes off at once.
    pub fn drive_until(self, end: Instant) {
        self.with(|counts| {
            let now = self.read(counts);
            let end = end.min(now + LONGEST_DRIVE);
            if now + SHORTEST_DRIVE < end {
                self.registers.switch_on_until(end.0 as u32);
            }
            // A match that was missed would come again only after 71 minutes.
            if self.read(counts) + SHORTEST_DRIVE >= end {
                self.registers.switch_off();
            }
        });
    }

    /// Schedules the next tick, and wakes the tasks whose sleep has ended.
    pub fn handle_interrupt(self) {
        self.with(|counts| {
            self.registers.clear_interrupt();
            // An erase can stall the processor for longer than a tick, also between these lines.
            loop {
                let tick = self.read(counts) + Self::TICK;
                self.registers.set_tick(tick.0 as u32);
                if self.read(counts) < tick {
                    break;
                }
            }
            let now = counts.time;
            if counts.alarm.take_if(|alarm| *alarm <= now).is_some() {
                counts.sleepers.wake();
            }
        });
    }

    /// Blocks for this long, for example until pull-up resistors have raised their pins.
    pub fn wait(self, time: Duration) {
        let end = self.now() + time;
        while self.now() < end {}
    }

    fn poll_sleep(self, cx: &Context<'_>, deadline: Instant) -> Poll<()> {
        self.with(|counts| {
            if self.read(counts) >= deadline {
                return Poll::Ready(());
            }
            counts.sleepers.register(cx.waker());
            if counts.alarm.is_none_or(|alarm| deadline < alarm) {
                counts.alarm = Some(deadline);
                self.registers.set_alarm(deadline.0 as u32);
            }
            // The counter may have passed the deadline before the compare value was set.
            if self.read(counts) >= deadline { Poll::Ready(()) } else { Poll::Pending }
        })
    }

    /// Extends the counter to 64 bits. The tick calls it often enough.
    #[inline(never)]
    fn read(self, counts: &mut Counts) -> Instant {
        counts.time.0 += u64::from(self.registers.count().wrapping_sub(counts.time.0 as u32));
        counts.time
    }

    fn with<T>(self, access: impl FnOnce(&mut Counts) -> T) -> T {
        self.state.0.lock(access)
    }
}

impl<R: TimerRegisters> Clock for BoardTimer<R> {
    #[inline(never)] // A node asks in a dozen places.
    fn now(&self) -> Instant {
        self.with(|counts| self.read(counts))
    }

    fn sleep_until(&self, deadline: Instant) -> impl Future<Output = ()> {
        poll_fn(move |cx| self.poll_sleep(cx, deadline))
    }
}
