//! The clock of boards with a time driver of `embassy-time`.

use embassy_time::{TICK_HZ, Timer};
use quoring_core::Instant;

use super::Clock;

/// The clock of the `embassy-time` driver that is linked into the firmware, in microseconds. It
/// works with every tick rate.
///
/// The node must run on an executor that the driver can wake. If the driver uses the integrated
/// timer queue, that is an executor of embassy.
///
/// A driver with a 16-bit timer loses time if an erase keeps interrupts off for long. For a lease,
/// see [the clocks of chips](crate::guide::board#clocks).
///
/// The durations of Embassy and of Quoring convert through microseconds:
///
/// ```
/// let ours = quoring::Duration::from_micros(embassy_time::Duration::from_secs(2).as_micros());
/// let theirs = embassy_time::Duration::from_micros(ours.0);
/// assert_eq!(theirs.as_secs(), 2);
/// ```
#[derive(Clone, Copy, PartialEq, Eq, Default, Debug)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
pub struct EmbassyClock;

impl Clock for EmbassyClock {
    #[inline(never)] // A node asks in a dozen places.
    fn now(&self) -> Instant {
        RATE.instant(embassy_time::Instant::now().as_ticks())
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
        (self.now() < deadline).then(|| Timer::at(embassy_time::Instant::from_ticks(RATE.ticks(deadline))))
    }
}

const RATE: Rate = Rate::of(TICK_HZ);

/// The length of a tick: `ticks` ticks take `micros` microseconds. The fraction is reduced.
struct Rate {
    ticks: u64,
    micros: u64,
}

impl Rate {
    /// Returns the rate for this many ticks in a second, at least one.
    const fn of(hertz: u64) -> Self {
        let (mut divisor, mut rest) = (1_000_000, hertz);
        while rest != 0 {
            (divisor, rest) = (rest, divisor % rest);
        }
        Self { ticks: hertz / divisor, micros: 1_000_000 / divisor }
    }

    /// Returns the time at which this tick begins, rounded down.
    const fn instant(&self, ticks: u64) -> Instant {
        Instant(scale(ticks, self.ticks, self.micros, Rounding::Down))
    }

    /// Returns the first tick that does not begin before `instant`. A task that sleeps until then
    /// never wakes up early.
    const fn ticks(&self, instant: Instant) -> u64 {
        scale(instant.0, self.micros, self.ticks, Rounding::Up)
    }
}

enum Rounding {
    Down,
    Up,
}

/// Returns `value * to / from`, or `u64::MAX` if that is too large.
const fn scale(value: u64, from: u64, to: u64, rounding: Rounding) -> u64 {
    // No overflow: one factor is at most 1,000,000, the other below 2^33.
    let rest = (value % from) * to;
    let rest = match rounding {
        Rounding::Down => rest / from,
        Rounding::Up => rest.div_ceil(from),
    };
    (value / from).saturating_mul(to).saturating_add(rest)
}

const _: () = assert!(TICK_HZ < 1 << 33, "`scale` would overflow with a faster clock");

#[cfg(test)]
mod tests {
    use super::*;

    /// So a deadline becomes the first tick that is not before it.
    #[test]
    fn conversions_are_exact_and_do_not_overflow() {
        let round_rates = [1, 100, 1000, 32_768, 1_000_000, 1_048_576, 1_000_000_000];
        let rates_of_chips = [12_500_000, 25_000_000, 131_072_000, 168_000_000, 5_242_880_000];
        let fit = |value: u128| u64::try_from(value).unwrap_or(u64::MAX);
        for hertz in round_rates.into_iter().chain(rates_of_chips) {
            let round = (0..64).map(|bits| 1 << bits).chain((0..20).map(|digits| 10_u64.pow(digits)));
            for value in round.flat_map(|value| value..value + 4).chain([0, 999_999, 1_500_001, u64::MAX]) {
                let (rate, wide, hertz) = (Rate::of(hertz), u128::from(value), u128::from(hertz));
                assert_eq!(rate.instant(value).0, fit(wide * 1_000_000 / hertz), "{value} ticks at {hertz}");
                assert_eq!(
                    rate.ticks(Instant(value)),
                    fit((wide * hertz).div_ceil(1_000_000)),
                    "{value} us at {hertz}"
                );
            }
        }
    }
}
