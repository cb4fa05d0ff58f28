//! Access to the registers of a chip.

use quoring_core::Duration;

/// The families that `stm32_board!` supports.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
pub enum Stm32Family {
    /// The STM32G0B1 and STM32G0C1.
    G0,
    /// The STM32G4.
    G4,
    /// The STM32H74x and STM32H75x.
    H7,
}

impl Stm32Family {
    /// Returns the bytes that the flash erases at once.
    #[must_use]
    pub const fn page(self) -> u32 {
        match self {
            Self::G0 | Self::G4 => 2 << 10,
            Self::H7 => 128 << 10,
        }
    }

    /// Returns the longest time for which an erase holds up interrupts. An H7 has its log in the
    /// other bank, so its erases stall nothing.
    pub(super) const fn stall(self) -> Duration {
        match self {
            Self::G0 | Self::G4 => Duration::from_millis(40),
            Self::H7 => Duration::ZERO,
        }
    }
}

/// The address space of a chip. This crate has no `unsafe` code, so `stm32_board!` implements it in
/// the program.
pub trait Stm32Chip: Copy + 'static {
    /// The family.
    const FAMILY: Stm32Family;

    /// Reads a register, or a word of flash.
    fn get(self, address: u32) -> u32;

    /// Writes a register, or a word of flash.
    fn put(self, address: u32, value: u32);

    /// Waits until all earlier accesses have taken effect.
    fn barrier(self);
}
