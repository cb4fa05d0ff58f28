//! Clock checks. If its clock goes backward or stalls, a node would miss its deadlines and keep its
//! lease for too long.

use quoring_core::{Config, Duration, Instant};
use quoring_ports::{Clock, LogStore};

use super::{FrontEnd, Halt};

/// The usual tick of a HAL or an RTOS, in microseconds. If no interrupt runs during an erase, such
/// a clock shows the tick that was pending, and perhaps one more while the page is read back.
/// Emulated flash takes less time, and an exact clock hardly ever shows so round a number.
const TICK: u32 = 1000;

/// Returns the time, and stops the node if it has gone back.
#[cfg_attr(target_pointer_width = "32", inline(never))]
pub(super) fn checked_now<'a>(front: &mut impl FrontEnd<'a>) -> Instant {
    let now = front.clock().now();
    let latest = front.advance_latest_time(now);
    if now < latest {
        handle_step_back(front, latest);
    }
    now
}

#[cold]
fn handle_step_back<'a>(front: &mut impl FrontEnd<'a>, latest: Instant) {
    // The clock is read again, because a task on another thread may have overtaken this one.
    let step = latest - front.clock().now();
    // Leases allow for a resolution of half an interval, and a smaller step does no more harm.
    let harmless = front.with_core(|raft| raft.config().heartbeat_interval.0.saturating_sub(1) / 2);
    if step.0 > harmless {
        front.halt(Halt::Clock);
    }
}

/// Returns how far in the future a lease can appear to end, unless the clock has gone back; 0
/// without leases. A lease lasts less than one timeout, and the caller's time may be as old as a
/// stall.
pub(super) const fn lease_horizon(config: &Config) -> Duration {
    let timeout = config.election_timeout.0;
    if config.lease_drift.is_some() { Duration(timeout.saturating_add(timeout)) } else { Duration::ZERO }
}

/// Measures one write to the store, to check that the clock keeps running during a page erase. Only
/// a lease depends on that.
#[derive(Default)]
pub(crate) struct EraseWatch {
    /// The low half of the time in microseconds.
    began: u32,
}

impl EraseWatch {
    #[cfg_attr(target_pointer_width = "32", inline(never))]
    pub(crate) fn begin<'a>(front: &mut impl FrontEnd<'a>, store: &mut impl LogStore) -> Self {
        if !front.common().uses_lease() {
            return Self::default();
        }
        // An erase during the start was not measured.
        store.take_erased();
        Self { began: front.now().0 as u32 }
    }

    /// Returns whether an erase has ended, after which the task lets the others run. Call it as
    /// soon as the store returns: other code could drive the output, and its time would count, too.
    #[cfg_attr(target_pointer_width = "32", inline(never))]
    pub(crate) fn check<'a>(&self, front: &mut impl FrontEnd<'a>, store: &mut impl LogStore) -> bool {
        let has_erased = store.take_erased();
        if has_erased && front.common().uses_lease() {
            self.check_clock(front);
        }
        has_erased
    }

    /// Tells the core if the clock has missed the time of the erase.
    fn check_clock<'a>(&self, front: &mut impl FrontEnd<'a>) {
        let shown = (front.now().0 as u32).wrapping_sub(self.began);
        let has_stood = match front.clock().shortest_erase() {
            Some(shortest) => Duration(shown.into()) < shortest,
            None => shown == TICK || shown == 2 * TICK,
        };
        if has_stood {
            front.step_core(|raft| raft.handle_clock_stop());
        }
    }
}
