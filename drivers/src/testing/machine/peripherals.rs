//! The hardware that runs alongside a board's program: its pins, timer interrupt and watchdog.

use std::cell::Cell;
use std::rc::Rc;
use std::task::{Context, Waker};

use embassy_sync::signal::Signal;
use quoring_core::Status;

use super::FieldFault;
use super::cabinet::{BoardSlot, Cabinet};
use super::cable::BUSES;
use super::chip::{Chip, ChipClock, Effect};
use super::port::ChipPort;
use super::senders::ProductSender;
use crate::controller::Report;
use crate::mutex::NoopRawMutex;
use crate::testing::can_bus::BusPort;
use crate::transport::can::SharedPort;
use crate::{Clock, Duration, Instant};

/// The period of the interrupt that withdraws frames.
const TICK: Duration = Duration::from_millis(1);
/// The time of a cycle without work on the flash.
const CYCLE_TIME: Duration = Duration(100);
const WATCHDOG: Duration = Duration::from_millis(1000);
const WATCHDOG_BUG: &str = "the controller has not fed the watchdog for a second, which is a bug in Quoring";

pub(super) type WithdrawingPort = SharedPort<NoopRawMutex, ChipPort, ChipClock>;

pub(super) struct Peripherals {
    pub(super) cabinet: Rc<Cabinet>,
    pub(super) board: usize,
    pub(super) chip: Rc<Chip>,
    /// The program's port and the controller below it, for each bus that has started.
    pub(super) can: [Cell<Option<(&'static WithdrawingPort, BusPort)>>; BUSES],
    /// Starts the ticks. They stop while no frame waits, which saves most of a test's time.
    pub(super) has_sent: Signal<NoopRawMutex, ()>,
    /// The board, while its control function runs.
    pub(super) sender: Cell<Option<ProductSender>>,
}

impl Peripherals {
    pub(super) fn start(cabinet: &Rc<Cabinet>, board: usize) -> Rc<Self> {
        // Most counters start at the reset, but some keep running across it.
        let origin = Instant(if cabinet.random().is_multiple_of(2) { 0 } else { cabinet.random() % (1 << 40) });
        let chip = Rc::new(Chip::new(cabinet.time.clone(), origin, cabinet.slots[board].clock_rate.get()));
        Rc::new(Self {
            cabinet: Rc::clone(cabinet),
            board,
            chip,
            can: Default::default(),
            has_sent: Signal::new(),
            sender: Cell::default(),
        })
    }

    pub(super) fn slot(&self) -> &BoardSlot {
        &self.cabinet.slots[self.board]
    }

    pub(super) fn ports(&self) -> impl Iterator<Item = (&'static WithdrawingPort, BusPort)> {
        self.can.iter().filter_map(Cell::get)
    }

    /// Returns the longest time between two interrupts that withdraw frames.
    pub(super) fn latency(&self) -> Duration {
        Duration(TICK.0 + self.cabinet.flash_timing.get().erase_stall().0)
    }

    /// Shows the report of a cycle to the test.
    pub(super) fn publish(&self, report: Report) {
        self.slot().report.set(Some(report));
        self.cabinet.incidents.borrow_mut().note(self.board, self.chip.time.now(), &report);
    }

    /// Spends the time of a cycle, and catches up.
    pub(super) async fn end_cycle(&self) {
        self.chip.spend(CYCLE_TIME);
        self.catch_up().await;
    }

    /// Spends the processor time for the entries that this cycle has applied.
    pub(super) fn spend_on_entries(&self, status: &Status) {
        let Some(before) = self.slot().observed.get().and_then(|seen| seen.status) else { return };
        let entries = status.applied.0.saturating_sub(before.applied.max(status.snapshot).0);
        let time = Duration(self.cabinet.bench.apply_time.get().0 * entries);
        self.chip.spend(time);
        // A product with a slow `apply` has a longer watchdog.
        self.chip.fed_at.update(|fed_at| fed_at + time);
    }

    /// Waits for the end of an injected stall, during which the watchdog is off.
    pub(super) async fn sit_out_stall(&self) {
        let stall_end = || self.cabinet.field.end_of(FieldFault::Stall(self.board));
        while let Some(end) = stall_end().filter(|end| self.chip.time.now() < *end) {
            self.chip.fed_at.set(end);
            self.chip.time.sleep_until(end).await;
        }
    }

    /// Lets the effects of a cycle happen, and returns when the machine has reached its end.
    pub(super) async fn catch_up(&self) {
        let next_time = || self.chip.effects.borrow().front().map(|(time, _)| *time);
        while let Some(time) = next_time() {
            self.chip.time.sleep_until(time).await;
            // The interrupt may have withdrawn it.
            if next_time() == Some(time) {
                let next = self.chip.effects.borrow_mut().pop_front();
                next.into_iter().for_each(|(time, effect)| self.perform(time, &effect));
            }
        }
        self.chip.time.sleep_until(self.chip.reached()).await;
    }

    fn perform(&self, now: Instant, effect: &Effect) {
        match effect {
            Effect::Drive(pin, end) => self.cabinet.drive(self.board, *pin, now, *end),
            Effect::TakeOver => self.cabinet.actuators.borrow_mut().take_over(self.board),
            Effect::Send(bus, frame, format) => {
                let (_, port) = self.can[*bus].get().expect("only a port that has started sends");
                let sent = port.poll_write(&Context::from_waker(Waker::noop()), frame, *format);
                assert!(sent.is_ready(), "a delayed frame has its mailbox");
            }
            Effect::Stall(end) => {
                // An interrupt that is pending runs between two erases.
                self.withdraw_if_due();
                self.ports().for_each(|(_, port)| port.bus.controller(port.place).stalled_until = *end);
            }
        }
    }

    /// Runs the interrupt that withdraws frames. It never returns.
    pub(super) async fn tick(&self) {
        let controllers = || self.ports().map(|(_, port)| port.bus.controller(port.place));
        let stall_end = || controllers().map(|controller| controller.stalled_until).max().unwrap_or(Instant(0));
        loop {
            self.has_sent.wait().await;
            while controllers().any(|controller| controller.is_sending()) || !self.chip.effects.borrow().is_empty() {
                self.chip.time.sleep(TICK).await;
                while self.chip.time.now() < stall_end() {
                    self.chip.time.sleep_until(stall_end()).await;
                }
                self.withdraw_if_due();
            }
        }
    }

    fn withdraw_if_due(&self) {
        self.chip.interrupt(|| self.ports().for_each(|(shared, _)| shared.withdraw_if_due()));
    }

    pub(super) fn feed_watchdog(&self) {
        let now = self.chip.reached();
        assert!(now < self.chip.fed_at.replace(now) + self.watchdog_time(), "{WATCHDOG_BUG}");
    }

    /// A watchdog must outlast a blocking erase.
    fn watchdog_time(&self) -> Duration {
        WATCHDOG.max(self.cabinet.flash_timing.get().erase_stall().times(2))
    }

    /// Returns when the watchdog resets the board.
    pub(super) async fn watchdog(&self) {
        let end = || self.chip.fed_at.get() + self.watchdog_time();
        while self.chip.time.now() < end() {
            self.chip.time.sleep_until(end()).await;
        }
        assert!(self.slot().is_hung.get(), "{WATCHDOG_BUG}");
    }
}
