//! A pseudo-random number generator with reproducible sequences.

/// A SplitMix64 generator, which starts from any seed.
#[derive(Default)]
pub struct Random(pub u64);

impl Random {
    pub const fn word(&mut self) -> u64 {
        self.0 = self.0.wrapping_add(0x9E37_79B9_7F4A_7C15);
        let mixed = (self.0 ^ (self.0 >> 30)).wrapping_mul(0xBF58_476D_1CE4_E5B9);
        let mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94D0_49BB_1331_11EB);
        mixed ^ (mixed >> 31)
    }

    pub const fn below(&mut self, bound: u64) -> u64 {
        self.word() % bound
    }

    /// Returns a place in a list of this length.
    pub const fn place(&mut self, len: usize) -> usize {
        self.below(len as u64) as usize
    }

    pub const fn pick<T: Copy>(&mut self, choices: &[T]) -> T {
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
