//! The replicated state.

use crate::command::Command;

/// The number of registers.
pub const REGISTER_COUNT: usize = 64;

/// The registers, which begin as zeros. After the same commands in the same order, they and the
/// digest are the same on each node.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Registers {
    values: [u32; REGISTER_COUNT],
    /// A checksum of all commands so far, in their order.
    digest: u32,
    /// The index of the last entry that was applied.
    pub(crate) applied: u64,
}

impl Registers {
    /// Words in a snapshot: the registers and the digest, each in 4 bytes, little-endian.
    pub(crate) const WORDS: usize = REGISTER_COUNT + 1;

    pub(crate) const fn new() -> Self {
        Self { values: [0; REGISTER_COUNT], digest: 0, applied: 0 }
    }

    /// Returns the value of register `key`; 0 if there is no such register.
    pub fn get(&self, key: u8) -> u32 {
        self.values.get(usize::from(key)).copied().unwrap_or_default()
    }

    /// Returns a checksum of all applied commands. If it is equal on two nodes, they have almost
    /// certainly applied the same ones.
    pub const fn digest(&self) -> u32 {
        self.digest
    }

    /// Returns the index of the last entry that was applied.
    pub const fn applied(&self) -> u64 {
        self.applied
    }

    /// Applies the command of entry `index`. An invalid one changes only the digest.
    pub fn apply(&mut self, index: u64, payload: &[u8]) {
        self.applied = index;
        self.mix(payload.len() as u32);
        if let Some(Command { key, value }) = Command::decode(payload) {
            self.mix(u32::from(key));
            self.mix(value);
            if let Some(register) = self.values.get_mut(usize::from(key)) {
                *register = value;
            }
        }
    }

    pub(crate) fn word(&self, number: usize) -> u32 {
        self.values.get(number).copied().unwrap_or(self.digest)
    }

    pub(crate) fn set_word(&mut self, number: usize, word: u32) {
        *self.values.get_mut(number).unwrap_or(&mut self.digest) = word;
    }

    /// Adds a word to the digest, similar to FNV-1a.
    const fn mix(&mut self, word: u32) {
        self.digest = (self.digest ^ word).rotate_left(13).wrapping_mul(0x0100_0193).wrapping_add(1);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_digest_depends_on_the_order_of_commands() {
        let (mut one, mut other) = (Registers::new(), Registers::new());
        let (first, second) = (Command { key: 3, value: 7 }.encode(), Command { key: 3, value: 8 }.encode());
        one.apply(1, &first);
        one.apply(2, &second);
        other.apply(1, &second);
        other.apply(2, &first);
        assert_eq!((one.get(3), other.get(3), one.get(4), one.get(200)), (8, 7, 0, 0));
        assert_ne!(one.digest(), other.digest());
    }

    #[test]
    fn an_invalid_command_changes_only_the_digest() {
        let mut registers = Registers::new();
        registers.apply(1, &[1, 2, 3]);
        registers.apply(2, &Command { key: 64, value: 9 }.encode());
        assert!((0..=255).all(|key| registers.get(key) == 0));
        assert_ne!(registers.digest(), 0);
    }

    #[test]
    fn a_snapshot_restores_the_registers() {
        let (mut registers, mut restored) = (Registers::new(), Registers::new());
        (0..100).for_each(|value| registers.apply(9, &Command { key: (value % 64) as u8, value }.encode()));
        (0..Registers::WORDS).for_each(|number| restored.set_word(number, registers.word(number)));
        restored.applied = 9;
        assert_eq!(registers, restored);
    }
}
