//! Records with a verifiable content, and random numbers.

/// Bytes of the largest payload.
pub(crate) const LARGEST: usize = 64;

/// Returns the words of an entry, and how many of them it has. Both depend on `term` and `index`.
pub(crate) fn payload(term: u32, index: u64) -> ([[u8; 4]; LARGEST / 4], usize) {
    let word = mix(term.wrapping_mul(0x9E37_79B9) ^ mix(index as u32) ^ (index >> 32) as u32);
    ([word.to_le_bytes(); LARGEST / 4], 1 + word as usize % (LARGEST / 4))
}

/// Returns whether `bytes` is exactly that payload.
pub(crate) fn is_payload(bytes: &[u8], term: u32, index: u64) -> bool {
    let (words, count) = payload(term, index);
    bytes == words[..count].as_flattened()
}

/// Mixes the bits of a value (xorshift-multiply), so that a small change affects all of them.
const fn mix(value: u32) -> u32 {
    let value = (value ^ value >> 16).wrapping_mul(0x7FEB_352D);
    let value = (value ^ value >> 15).wrapping_mul(0x846C_A68B);
    value ^ value >> 16
}

/// Random numbers, the same at each start.
pub(crate) struct Random(pub(crate) u32);

impl Random {
    /// Returns a number below `bound`, which must not be 0.
    pub(crate) fn below(&mut self, bound: u32) -> u32 {
        self.0 = self.0.wrapping_add(0x9E37_79B9);
        mix(self.0) % bound
    }

    /// Returns the ticks until the next interrupt, at most `most`. Short times are more likely, so
    /// that interrupts occur at neighboring instructions. Long ones let the observed code make
    /// progress.
    pub(crate) fn interval(&mut self, most: u32) -> u32 {
        let bound = most >> self.below(8);
        1 + self.below(bound.max(1))
    }
}
