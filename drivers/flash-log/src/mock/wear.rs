//! Flash that wears out: bits that no erase restores.

use super::MockFlash;

impl MockFlash {
    /// Lets each page wear out after `erases` to twice as many erases. From then on, each erase
    /// leaves one more bit behind. As with most drivers, no call reports it.
    #[must_use]
    pub const fn with_endurance(mut self, erases: u32) -> Self {
        self.set_endurance(erases);
        self
    }

    /// Changes the [endurance](Self::with_endurance).
    pub const fn set_endurance(&mut self, erases: u32) {
        self.endurance = Some(erases);
    }

    /// Wears out bit `bit` (0 to 7) of the byte at `offset`: no erase restores it any more.
    pub fn wear_out_bit(&mut self, offset: u32, bit: u8) {
        self.worn_bits.push((offset as usize, 1 << (bit & 7)));
        self.keep_worn_bits(offset as usize, 1);
    }

    /// Wears out one more bit of a page if it has been erased too often.
    pub(super) fn age(&mut self, page: usize) {
        let Some(endurance) = self.endurance else { return };
        // Any numbers that differ from page to page will do.
        let chance =
            |salt: u32| (page as u32 + 1).wrapping_mul(0x9E37_79B1).wrapping_add(salt.wrapping_mul(0x85EB_CA6B)) >> 8;
        let excess = self.wear[page].saturating_sub(endurance + chance(0) % endurance.max(1));
        if excess > 0 {
            let offset = page as u32 * self.geometry.page + chance(excess) % self.geometry.page;
            self.wear_out_bit(offset, (excess % 8) as u8);
        }
    }

    /// Restores the worn bits among these bytes.
    pub(super) fn keep_worn_bits(&mut self, from: usize, length: usize) {
        let Some(erased) = self.geometry.erased else { return };
        for (offset, mask) in &self.worn_bits {
            if (from..from + length).contains(offset) {
                self.bytes[*offset] = self.bytes[*offset] & !mask | !erased & mask;
            }
        }
    }
}
