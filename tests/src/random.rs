//! A pseudo-random number generator with reproducible sequences.

use rand_xoshiro::SplitMix64;
use rand_xoshiro::rand_core::{Rng, SeedableRng};

pub struct Random(SplitMix64);

impl Default for Random {
    fn default() -> Self {
        Self::new(0)
    }
}

impl Random {
    pub fn new(seed: u64) -> Self {
        Self(SplitMix64::seed_from_u64(seed))
    }

    pub fn word(&mut self) -> u64 {
        self.0.next_u64()
    }

    pub fn below(&mut self, bound: u64) -> u64 {
        self.word() % bound
    }

    /// Returns a place in a list of this length.
    pub fn place(&mut self, len: usize) -> usize {
        self.below(len as u64) as usize
    }

    pub fn pick<T: Copy>(&mut self, choices: &[T]) -> T {
        choices[self.place(choices.len())]
    }

    /// Returns one of the choices, as often as its weight says. If all weights are 0, there is
    /// none.
    pub fn weighted<T: Copy>(&mut self, choices: &[(T, u64)]) -> Option<T> {
        let mut drawn = self.below(choices.iter().map(|choice| choice.1).sum::<u64>().max(1));
        for &(choice, weight) in choices {
            let Some(rest) = drawn.checked_sub(weight) else { return Some(choice) };
            drawn = rest;
        }
        None
    }
}
