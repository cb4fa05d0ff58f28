//! The source of all random numbers: splitmix64. Each purpose has its own stream, so that an
//! additional draw for one purpose does not change the others.

use rand_xoshiro::SplitMix64;
use rand_xoshiro::rand_core::{Rng, SeedableRng};

#[derive(Clone, Debug)]
pub(crate) struct Prng(SplitMix64);

impl Prng {
    /// Returns the stream of `seed` for this purpose. The numbers depend on the text of `purpose`:
    /// a changed text changes all runs.
    pub(crate) fn new(seed: u64, purpose: &str) -> Self {
        let label = purpose.bytes().fold(0, |hash, byte| mix(hash ^ u64::from(byte)));
        Self(SplitMix64::seed_from_u64(mix(seed) ^ label))
    }

    pub(crate) fn next(&mut self) -> u64 {
        self.0.next_u64()
    }

    /// Returns a number in `0..bound`, or 0 if `bound` is 0.
    pub(crate) fn below(&mut self, bound: u64) -> u64 {
        ((self.next() as u128 * bound as u128) >> 64) as u64
    }

    /// Returns a number in `low..=high`.
    pub(crate) fn between(&mut self, low: u64, high: u64) -> u64 {
        low + self.below(high - low + 1)
    }

    /// Returns a number in `low..=high`. All powers of two in between are equally likely, so most
    /// numbers are small. `low` must be above zero and `high` below 2^63.
    pub(crate) fn octaves(&mut self, low: u64, high: u64) -> u64 {
        let ceiling = 2 << self.between(low.ilog2() as u64, high.ilog2() as u64);
        let draw = self.between(low, ceiling);
        if draw < high { draw } else { high }
    }

    /// Returns true with this probability per million.
    pub(crate) fn chance(&mut self, per_million: u32) -> bool {
        self.below(1_000_000) < per_million as u64
    }

    /// Returns a random index in `weights`. Indices with higher weights are more frequent. If all
    /// weights are 0, there is none.
    pub(crate) fn weighted(&mut self, weights: &[u32]) -> Option<usize> {
        let mut drawn = self.below(weights.iter().map(|&weight| u64::from(weight)).sum());
        weights.iter().position(|&weight| {
            let is_drawn = drawn < weight.into();
            drawn = drawn.saturating_sub(weight.into());
            is_drawn
        })
    }

    /// Returns the position of a random set bit of `mask`, or `None` if there is none.
    pub(crate) fn pick_bit(&mut self, mut mask: u64) -> Option<u32> {
        for _ in 0..self.below(u64::from(mask.count_ones())) {
            mask &= mask - 1;
        }
        (mask != 0).then(|| mask.trailing_zeros())
    }
}

/// Returns the number that SplitMix64 draws when its state has advanced to `state`.
fn mix(state: u64) -> u64 {
    const STEP: u64 = 0x9E37_79B9_7F4A_7C15;
    SplitMix64::seed_from_u64(state.wrapping_sub(STEP)).next_u64()
}

#[cfg(test)]
mod tests {
    use std::collections::HashSet;

    use super::*;

    #[test]
    fn numbers_depend_on_seed_and_purpose_and_reach_their_bounds() {
        let first = |seed, purpose| Prng::new(seed, purpose).next();
        assert!(first(1, "a") == first(1, "a") && first(1, "a") != first(2, "a") && first(1, "a") != first(1, "b"));
        let mut prng = Prng::new(7, "test");
        let mut all = |draw: fn(&mut Prng) -> u64| (0..1000).map(|_| draw(&mut prng)).collect::<HashSet<_>>();
        assert_eq!(all(|prng| prng.between(3, 6)), [3, 4, 5, 6].into());
        assert_eq!(all(|prng| prng.pick_bit(0b1010_0001).unwrap().into()), [0, 5, 7].into());
        let octaves = all(|prng| prng.octaves(10, 100_000));
        assert_eq!((octaves.iter().min(), octaves.iter().max()), (Some(&10), Some(&100_000)));
        assert_eq!((prng.below(0), prng.pick_bit(0)), (0, None));
    }
}
