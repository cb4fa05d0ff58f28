//! The clock of boards with a time driver of `embassy-time`.

use embassy_time::Timer;
use quoring_core::Instant;

use super::Clock;

/// The clock of the `embassy-time` driver that is linked into the firmware, in microseconds. It
/// works with every tick rate.
///
/// The node must run on an executor that the driver can wake. If the driver uses the integrated
/// timer queue, that is an executor of embassy.
///
/// A driver with a 16-bit timer, as on an STM32, loses time if an erase keeps interrupts off for
/// long. So a node with a lease needs [`NonstopEmbassyClock`].
///
/// `Duration` and `Instant` convert to and from those of Embassy:
///
/// ```
/// let ours: quoring::Duration = embassy_time::Duration::from_secs(2).into();
/// assert_eq!(ours, quoring::Duration::from_secs(2));
/// let theirs: embassy_time::Instant = quoring::Instant(3_000_000).into();
/// assert_eq!(theirs.as_secs(), 3);
/// ```
#[derive(Clone, Copy, PartialEq, Eq, Default, Debug)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
pub struct EmbassyClock;

impl Clock for EmbassyClock {
    #[inline(never)] // A node asks in a dozen places.
    fn now(&self) -> Instant {
        embassy_time::Instant::now().into()
    }

    fn may_lose_time(&self) -> bool {
        true
    }

    async fn sleep_until(&self, deadline: Instant) {
        if let Some(timer) = self.timer(deadline) {
            timer.await;
        }
    }
}

impl EmbassyClock {
    /// Returns a timer, unless the deadline has passed: that would cost one more poll of the task.
    #[inline(never)] // A node sleeps in five places.
    fn timer(self, deadline: Instant) -> Option<Timer> {
        (self.now() < deadline).then(|| Timer::at(deadline.into()))
    }
}

/// An [`EmbassyClock`] with your declaration that its driver never loses time, for a lease.
///
/// That is true on an RP2040, an nRF52840 or an ESP32-C6. On an STM32, it is true only if no erase
/// keeps interrupts off for 32,768 ticks, by default 33 ms: see the section on clocks in
/// [Board bring-up](crate::guide::board).
#[derive(Clone, Copy, PartialEq, Eq, Default, Debug)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
pub struct NonstopEmbassyClock;

impl Clock for NonstopEmbassyClock {
    fn now(&self) -> Instant {
        EmbassyClock.now()
    }

    async fn sleep_until(&self, deadline: Instant) {
        if let Some(timer) = EmbassyClock.timer(deadline) {
            timer.await;
        }
    }
}
