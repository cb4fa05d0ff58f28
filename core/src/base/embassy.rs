//! Conversions from and to the types of `embassy-time`. They saturate. Ticks are rounded up, so
//! that a task never wakes up early, and microseconds down.

use embassy_time::TICK_HZ;

use super::types::{Duration, Instant};

impl From<embassy_time::Instant> for Instant {
    #[inline]
    fn from(instant: embassy_time::Instant) -> Self {
        RATE.instant(instant.as_ticks())
    }
}

impl From<Instant> for embassy_time::Instant {
    #[inline]
    fn from(instant: Instant) -> Self {
        Self::from_ticks(RATE.ticks(instant))
    }
}

impl From<embassy_time::Duration> for Duration {
    #[inline]
    fn from(duration: embassy_time::Duration) -> Self {
        Self(RATE.instant(duration.as_ticks()).0)
    }
}

impl From<Duration> for embassy_time::Duration {
    #[inline]
    fn from(duration: Duration) -> Self {
        Self::from_ticks(RATE.ticks(Instant(duration.0)))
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
    #[inline]
    const fn instant(&self, ticks: u64) -> Instant {
        Instant(scale(ticks, self.ticks, self.micros, Rounding::Down))
    }

    /// Returns the first tick that does not begin before `instant`. A task that sleeps until then
    /// never wakes up early.
    #[inline]
    const fn ticks(&self, instant: Instant) -> u64 {
        scale(instant.0, self.micros, self.ticks, Rounding::Up)
    }
}

enum Rounding {
    Down,
    Up,
}

/// Returns `value * to / from`, or `u64::MAX` if that is too large.
#[inline]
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
