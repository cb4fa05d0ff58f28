//! The settings and probes that only Quoring's own searches and benchmarks use.

use std::cell::Cell;
use std::rc::Rc;

use super::Machine;
use crate::controller::{FlashTiming, Report, Warning};
use crate::parts::controller::BOARDS;
use crate::testing::Random;
use crate::testing::can_bus::{Bus, Format, nanoseconds, standard};
use crate::transport::can::CanFrame;
use crate::{Duration, Instant};

/// The identifier of foreign traffic, which wins each arbitration.
const FOREIGN_ID: u16 = 0x010;

#[derive(Default)]
pub(super) struct BenchSettings {
    pub(super) preferred: Cell<Option<usize>>,
    /// The processor time of each applied entry.
    pub(super) apply_time: Cell<Duration>,
    /// The real times of the flash, if it is faster than the boards declare.
    pub(super) flash_speed: Cell<Option<FlashTiming>>,
    /// Whether each board has yet to answer a request for a handover.
    pub(super) is_handing_over: [Cell<bool>; BOARDS],
}

#[doc(hidden)]
impl<S> Machine<S> {
    /// Lets all boards prefer this one as their leader.
    #[track_caller]
    pub fn prefer_leader(&self, board: usize) {
        self.check_board(board);
        self.cabinet.bench.preferred.set(Some(board));
    }

    /// Lets each applied entry block the main loop for this long.
    pub fn set_apply_time(&self, time: Duration) {
        self.cabinet.bench.apply_time.set(time);
    }

    /// Sets the real times of the flash, from each board's next start on. The timeouts still follow
    /// from [`with_flash`](Self::with_flash).
    pub fn set_flash_speed(&self, timing: FlashTiming) {
        self.cabinet.bench.flash_speed.set(Some(timing));
    }

    /// Keeps a lasting warning of the command rate from failing the test.
    pub fn allow_flash_wear(&self) {
        let report = Report { warning: Some(Warning::CommandRate(0)), ..Report::default() };
        self.cabinet.incidents.borrow_mut().acknowledge(&report);
    }

    /// Fills this percentage of a bus with frames of the highest priority, at random times.
    #[track_caller]
    pub fn add_foreign_traffic(&self, bus: usize, percent: u8) {
        if percent == 0 {
            return;
        }
        let (bus, clock, mut random) = (self.bus(bus), self.executor.clock(), Random::from_any(self.cabinet.random()));
        self.executor.spawn(async move {
            loop {
                let frame = CanFrame::new(standard(FOREIGN_ID), &random.bytes(8));
                let mean = nanoseconds(&frame, Format::Classic, bus.bit_rate) / 10 / u64::from(percent);
                bus.inject(frame);
                clock.sleep(Duration(random.below(2 * mean as usize + 1) as u64)).await;
            }
        });
    }

    /// Like [`hand_over`](Self::hand_over), but returns at once and ignores a refusal.
    pub fn request_handover(&self, board: usize) {
        let Some(handle) = self.slot(board).handle.borrow().clone() else { return };
        if self.cabinet.bench.is_handing_over[board].replace(true) {
            return;
        }
        self.cabinet.with_rules(|rules| rules.expect_handover(self.now(), board));
        let cabinet = Rc::clone(&self.cabinet);
        self.executor.spawn(async move {
            _ = handle.hand_over().await;
            cabinet.bench.is_handing_over[board].set(false);
        });
    }

    /// Returns the model of a bus.
    #[must_use]
    #[track_caller]
    pub fn bus(&self, bus: usize) -> &'static Bus {
        self.cabinet.cable(bus).bus
    }

    /// Returns when the cycle ends that has produced a board's [`status`](Self::status).
    #[must_use]
    pub fn status_time(&self, board: usize) -> Option<Instant> {
        Some(self.slot(board).observed.get()?.time)
    }
}
