//! A repeatable random number generator.

use std::vec::Vec;

/// An xorshift64* generator.
#[derive(Clone, Debug)]
pub struct Random(u64);

impl Random {
    /// Creates the generator. The seed must not be 0.
    pub const fn new(seed: u64) -> Self {
        Self(seed)
    }

    /// Creates the generator from any seed. `new` starts badly with a small one.
    pub const fn from_any(seed: u64) -> Self {
        Self((seed << 1 | 1).wrapping_mul(0x9E37_79B9_7F4A_7C15))
    }

    /// Returns a number below `bound`, which must not be 0.
    pub const fn below(&mut self, bound: usize) -> usize {
        self.0 ^= self.0 << 13;
        self.0 ^= self.0 >> 7;
        self.0 ^= self.0 << 17;
        (self.0.wrapping_mul(0x2545_F491_4F6C_DD1D) >> 32) as usize % bound
    }

    /// Returns true in one of `count` calls, and never if that is 0.
    pub const fn one_in(&mut self, count: usize) -> bool {
        count > 0 && self.below(count) == 0
    }

    /// Returns `len` bytes.
    pub fn bytes(&mut self, len: usize) -> Vec<u8> {
        (0..len).map(|_| self.below(256) as u8).collect()
    }

    /// Returns `len` bytes, about half of them zeros, as in a message.
    pub fn message(&mut self, len: usize) -> Vec<u8> {
        (0..len).map(|_| if self.below(2) == 0 { 0 } else { self.below(256) as u8 }).collect()
    }
}
