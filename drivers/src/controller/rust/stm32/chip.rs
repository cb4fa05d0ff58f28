//! Access to the registers of a chip.

use quoring_core::Duration;

use crate::controller::FlashTiming;

/// Its words have 32 bytes, and its sectors 128 KiB. Erases are this fast only with wide writes.
const H7_TIMING: FlashTiming =
    FlashTiming { write: Duration(1600), erase: Duration::from_millis(2200), erases_in_background: true };

/// The families that `stm32_board!` supports.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
pub enum Stm32Family {
    /// The STM32G0B1 and STM32G0C1.
    G0,
    /// The STM32G4.
    G4,
    /// The single-core STM32H74x and STM32H75x.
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

    /// Returns the worst-case times of the flash. The log of an H7 is always in a separate bank.
    #[must_use]
    pub const fn flash_timing(self, has_separate_bank: bool) -> FlashTiming {
        let timing = match self {
            Self::G0 => FlashTiming::STM32G0,
            Self::G4 => FlashTiming::STM32G4,
            Self::H7 => H7_TIMING,
        };
        if has_separate_bank { timing.in_separate_bank() } else { timing }
    }
}

/// The address space of a chip. This crate has no `unsafe` code, so `stm32_board!` implements it in
/// the program.
pub trait Stm32Chip: Copy + 'static {
    /// The family.
    const FAMILY: Stm32Family;

    /// The times of its flash. Erases in the background need a bank without code for the log.
    const FLASH: FlashTiming;

    /// Reads a register, or a word of flash.
    fn get(self, address: u32) -> u32;

    /// Writes a register, or a word of flash.
    fn put(self, address: u32, value: u32);

    /// Waits until all earlier accesses have taken effect.
    fn barrier(self);
}
