//! The clocks of the nodes. Each starts at a random value, runs at its own rate and can stop for a
//! while.

use std::rc::Rc;

use quoring::{Clock, Duration, Instant};

use crate::Fault;
use crate::sim::world::{Micros, World};

const MILLION: u128 = 1_000_000;

/// Converts between the time of the simulation and the time that a node's clock shows.
///
/// ```text
///   clock                  .--   rate: 1 + ppm / 10^6
///     |              ____./
///     |         ____/    ^ runs again
///     |    .---'    ^ stopped
///     '---------------------------> simulation
/// ```
#[derive(Clone, Debug, Default)]
pub(crate) struct LocalClock {
    /// The time of the last change of the clock.
    world: Micros,
    /// What the clock showed at that time.
    local: u64,
    stopped_until: Micros,
    ppm: i32,
    /// Whether the node has read the clock since it stopped.
    is_stop_noticed: bool,
}

impl LocalClock {
    pub(crate) const fn new(world: Micros, local: u64, ppm: i32) -> Self {
        Self { world, local, stopped_until: 0, ppm, is_stop_noticed: true }
    }

    /// Returns what the clock shows at `world`, which must not be before the last change.
    pub(crate) fn local_time(&self, world: Micros) -> u64 {
        let run = world.saturating_sub(self.world.max(self.stopped_until));
        self.local + (u128::from(run) * self.rate() / MILLION) as u64
    }

    /// Returns the first time at which the clock shows `local`, if the clock is not changed before.
    pub(crate) fn world_time(&self, local: u64) -> Micros {
        let span = u128::from(local.saturating_sub(self.local));
        if span == 0 {
            return self.world;
        }
        let run = (span * MILLION).div_ceil(self.rate());
        self.world.max(self.stopped_until).saturating_add(u64::try_from(run).unwrap_or(u64::MAX))
    }

    /// Changes the rate: `ppm` is the deviation in parts per million.
    pub(crate) fn set_rate(&mut self, world: Micros, ppm: i32) {
        (self.local, self.world, self.ppm) = (self.local_time(world), world, ppm);
    }

    pub(crate) fn stop(&mut self, world: Micros, until: Micros) {
        (self.local, self.world) = (self.local_time(world), world);
        (self.stopped_until, self.is_stop_noticed) = (self.stopped_until.max(until), false);
    }

    pub(crate) const fn is_stopped(&self, world: Micros) -> bool {
        world < self.stopped_until
    }

    /// Whether this is the first read of a stopped clock.
    fn notice_stop(&mut self, world: Micros) -> bool {
        world < self.stopped_until && !std::mem::replace(&mut self.is_stop_noticed, true)
    }

    fn rate(&self) -> u128 {
        (1_000_000 + i64::from(self.ppm)) as u128
    }
}

pub(crate) struct SimClock {
    pub(crate) world: Rc<World>,
    pub(crate) node: usize,
    /// A random number, or 0 if the node has no source of them.
    pub(crate) seed: u64,
}

impl Clock for SimClock {
    fn now(&self) -> Instant {
        let (world, now) = (&self.world, self.world.now());
        world.record_clock_read();
        let mut clock = world.slots[self.node].clock.borrow_mut();
        if clock.notice_stop(now) {
            world.count_fault(Fault::ClockStops);
        }
        Instant(clock.local_time(now))
    }

    fn seed(&self) -> u64 {
        self.seed
    }

    /// A simulated chip may really erase in one or two milliseconds.
    fn shortest_erase(&self) -> Option<Duration> {
        Some(Duration::ZERO)
    }

    async fn sleep_until(&self, deadline: Instant) {
        // The clock may have been stopped or slowed down since the time to wake was computed, so
        // check again.
        while self.now() < deadline {
            let moment = self.world.slots[self.node].clock.borrow().world_time(deadline.0);
            self.world.sleep_until(moment).await;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_clock_continues_where_it_stopped_or_changed_its_rate() {
        let mut clock = LocalClock::new(1000, 50, 0);
        clock.stop(1100, 1500);
        assert_eq!([1100, 1499, 1600].map(|time| clock.local_time(time)), [150, 150, 250]);
        assert!(clock.notice_stop(1200) && !clock.notice_stop(1300) && !clock.notice_stop(1600));
        clock.set_rate(1600, -60_000);
        assert_eq!([1600, 1_001_600].map(|time| clock.local_time(time)), [250, 250 + 940_000]);
        clock.set_rate(1_001_600, 60_000);
        assert_eq!(clock.local_time(2_001_600), 250 + 940_000 + 1_060_000);
    }

    #[test]
    fn world_time_is_the_first_time_at_which_the_clock_shows_a_deadline() {
        for ppm in [-60_000, -1, 0, 1, 33_333, 60_000] {
            let mut clock = LocalClock::new(10, 1_000, 0);
            clock.set_rate(20, ppm);
            clock.stop(30, 45);
            for deadline in [1_021, 1_022, 1_500, 77_777, 1_000_000_007] {
                let [before, then] = [1, 0].map(|earlier| clock.local_time(clock.world_time(deadline) - earlier));
                assert!(before < deadline && deadline <= then, "{ppm} {deadline}");
            }
            assert!(clock.world_time(5) <= 30 && clock.world_time(u64::MAX) > u64::MAX / 2);
        }
    }
}
