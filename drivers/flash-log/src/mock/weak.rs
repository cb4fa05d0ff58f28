//! Weak bits: marginally programmed bits that read differently on each start.

use super::MockFlash;

impl MockFlash {
    /// Lets a power cut with [`Tear::Whole`](super::Tear::Whole) leave a
    /// [weak bit](Self::weaken_bit) in the last word of a write, if it interrupts that word.
    #[must_use]
    pub const fn with_weak_bits(mut self) -> Self {
        self.leaves_weak_bits = true;
        self
    }

    /// Makes bit `bit` (0 to 7) of the byte at `offset` weak until its page is erased: each
    /// [`restore_power`](Self::restore_power) chooses its value again.
    pub fn weaken_bit(&mut self, offset: u32, bit: u8) {
        self.weak_bits.push((offset as usize, 1 << (bit & 7)));
    }

    /// Weakens a programmed bit of the last word of a write, if all of the write is there.
    pub(super) fn weaken_last_word(&mut self, offset: u32, bytes: &[u8]) {
        let Some(erased) = self.geometry.erased.filter(|_| self.leaves_weak_bits) else { return };
        let is_programmed = |bit: &usize| (bytes[bit / 8] ^ erased) >> (bit % 8) & 1 == 1;
        let bits = std::vec::Vec::from_iter((8 * (bytes.len() - self.word())..8 * bytes.len()).filter(is_programmed));
        if bits.len() > 1 && self.bytes[offset as usize..].starts_with(bytes) {
            let bit = bits[self.random.below(bits.len())];
            self.weaken_bit(offset + bit as u32 / 8, bit as u8 % 8);
        }
    }

    pub(super) fn choose_weak_bits(&mut self) {
        for &(offset, mask) in &self.weak_bits {
            self.bytes[offset] ^= if self.random.chance(2) { mask } else { 0 };
        }
    }
}
