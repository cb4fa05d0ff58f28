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
/// A driver with a 16-bit timer loses time if an erase keeps interrupts off for long. For a lease,
/// see the section on clocks in [Board bring-up](crate::guide::board).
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
