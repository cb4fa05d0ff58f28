//! The random numbers of a node.

use crate::base::types::NodeId;

/// The state of an xorshift generator. It is never zero.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub(crate) struct Random(u64);

impl Random {
    pub(crate) fn new(seed: u64, node: NodeId) -> Self {
        // Mix in the node id, so that nodes with equal seeds draw different timeouts (the finalizer
        // of splitmix64).
        let mixed = seed.wrapping_add((u64::from(node.get()) + 1).wrapping_mul(0x9E37_79B9_7F4A_7C15));
        let mixed = (mixed ^ mixed >> 30).wrapping_mul(0xBF58_476D_1CE4_E5B9);
        let mixed = (mixed ^ mixed >> 27).wrapping_mul(0x94D0_49BB_1331_11EB);
        Self((mixed ^ mixed >> 31) | 1)
    }

    /// Mixes an unpredictable value, such as the arrival time of a message, into the random
    /// numbers.
    #[cfg_attr(target_pointer_width = "32", inline(never))]
    pub(crate) fn add_entropy(&mut self, noise: u64) {
        // The multiplication spreads each bit upwards, and the rotation down again.
        self.0 = (self.0 ^ noise).wrapping_mul(0x9E37_79B9_7F4A_7C15).rotate_left(32) | 1;
    }

    /// Returns the next number.
    #[inline(never)]
    pub(crate) fn draw(&mut self) -> u64 {
        self.0 ^= self.0 << 13;
        self.0 ^= self.0 >> 7;
        self.0 ^= self.0 << 17;
        self.0
    }

    /// Returns the last number.
    pub(crate) const fn last(&self) -> u64 {
        self.0
    }
}
