//! A board's timeline from startup to its next reset.
//!
//! A cycle is one call, in which no virtual time passes. So work on the flash moves the chip's time
//! ahead of the machine's, and what the program then does is delayed until the machine catches up.

use std::cell::{Cell, RefCell};
use std::collections::VecDeque;
use std::rc::Rc;

use crate::testing::VirtualClock;
use crate::testing::can_bus::Format;
use crate::transport::can::CanFrame;
use crate::{Clock, Duration, Instant};

/// The rate of an exact clock.
pub(super) const EXACT: u64 = 1_000_000;

/// An externally visible effect of the program.
pub(super) enum Effect {
    /// Puts a frame into a mailbox for this bus.
    Send(usize, CanFrame, Format),
    /// Keeps the pin with this number on until this time of the machine.
    Drive(usize, Instant),
    /// Tells the checks that the board is active.
    TakeOver,
    /// Blocks all interrupts until this time of the machine.
    Stall(Instant),
}

pub(super) struct Chip {
    pub(super) time: VirtualClock,
    started: Instant,
    /// What the chip's clock shows at the start.
    origin: Instant,
    /// The microseconds that the chip's clock counts in a second.
    rate: u64,
    /// The last time of the machine at which the clock was read, and what it showed.
    reading: Cell<(Instant, Instant)>,
    busy_until: Cell<Instant>,
    is_in_interrupt: Cell<bool>,
    /// Whether the program has ended, by a reset or a power loss within a cycle.
    pub(super) is_stopped: Cell<bool>,
    pub(super) fed_at: Cell<Instant>,
    /// The effects that have yet to happen, each with its time.
    pub(super) effects: RefCell<VecDeque<(Instant, Effect)>>,
}

impl Chip {
    pub(super) fn new(time: VirtualClock, origin: Instant, rate: u64) -> Self {
        let started = time.now();
        Self {
            time,
            started,
            origin,
            rate,
            reading: (started, origin).into(),
            busy_until: started.into(),
            is_in_interrupt: false.into(),
            is_stopped: false.into(),
            fed_at: started.into(),
            effects: RefCell::default(),
        }
    }

    /// Returns the time of the machine that the program has reached.
    pub(super) fn reached(&self) -> Instant {
        self.time.now().max(self.busy_until.get())
    }

    pub(super) fn spend(&self, span: Duration) {
        self.busy_until.set(self.reached() + span);
    }

    pub(super) fn cause(&self, effect: Effect) {
        if !self.is_stopped.get() {
            self.effects.borrow_mut().push_back((self.reached(), effect));
        }
    }

    /// Runs an interrupt handler, which is never ahead of the machine.
    pub(super) fn interrupt(&self, handler: impl FnOnce()) {
        self.is_in_interrupt.set(true);
        handler();
        self.is_in_interrupt.set(false);
    }

    /// Returns the time of the machine at which the chip's clock shows `local`.
    pub(super) fn machine_time(&self, local: Instant) -> Instant {
        let counted = local.0.saturating_sub(self.origin.0);
        // A division of 128 bits is slow, and only needed after 200 days.
        let passed = match counted.checked_mul(EXACT) {
            Some(scaled) => scaled.div_ceil(self.rate),
            None => (u128::from(counted) * u128::from(EXACT)).div_ceil(self.rate.into()).try_into().unwrap_or(u64::MAX),
        };
        Instant(self.started.0.saturating_add(passed))
    }
}

#[derive(Clone)]
pub(super) struct ChipClock(pub(super) Rc<Chip>);

impl Clock for ChipClock {
    #[inline]
    fn now(&self) -> Instant {
        let chip = &self.0;
        let now = if chip.is_in_interrupt.get() { chip.time.now() } else { chip.reached() };
        if chip.reading.get().0 != now {
            let passed = (now - chip.started).0;
            let counted = Duration(passed / EXACT * chip.rate + passed % EXACT * chip.rate / EXACT);
            chip.reading.set((now, chip.origin + counted));
        }
        chip.reading.get().1
    }

    async fn sleep_until(&self, deadline: Instant) {
        self.0.time.sleep_until(self.0.machine_time(deadline)).await;
    }
}
