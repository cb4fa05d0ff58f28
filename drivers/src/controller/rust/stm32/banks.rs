//! The flash bank layout. An erase names the physical bank, so this depends on the option bytes,
//! and on whether a boot loader has swapped the banks.

use core::ops::Range;

use super::{Stm32Chip, Stm32Family};

/// The address of the first byte of flash.
pub(super) const FLASH_MEMORY: u32 = 0x0800_0000;

/// The distance between the banks of an H7.
pub(super) const H7_BANK: u32 = 1024 << 10;

pub(super) const FLASH_KIB: u32 = 0x1FFF_75E0;
pub(super) const OPTR: u32 = 0x4002_2020;
pub(super) const G0_NSWAP_BANK: u32 = 1 << 20;
pub(super) const G0_DUAL_BANK: u32 = 1 << 21;
pub(super) const G4_DBANK: u32 = 1 << 22;
pub(super) const G4_IDCODE: u32 = 0xE004_2000;
pub(super) const G47X_G48X: u32 = 0x469;
pub(super) const G4_MEMRMP: u32 = 0x4001_0000;
pub(super) const G4_FB_MODE: u32 = 1 << 8;
pub(super) const H7_FLASH_KIB: u32 = 0x1FF1_E880;
pub(super) const H7_IDCODE: u32 = 0x5C00_1000;
pub(super) const H74X_H75X: u32 = 0x450;

#[derive(Clone, Copy, Debug)]
pub(super) struct Banks {
    /// The bytes in each bank.
    size: u32,
    /// The offset of the second bank, if there is one.
    second: Option<u32>,
    are_swapped: bool,
}

impl Banks {
    /// Reads the layout of the chip. The error is the cause and the fix.
    pub(super) fn of<C: Stm32Chip>(chip: C) -> Result<Self, &'static str> {
        let total = |register| (chip.get(register) & 0xFFFF) << 10;
        let one = |size| Self { size, second: None, are_swapped: false };
        match C::FAMILY {
            Stm32Family::G0 => {
                let (total, options) = (total(FLASH_KIB), chip.get(OPTR));
                let has_two = total == 512 << 10 || (total == 256 << 10 && options & G0_DUAL_BANK != 0);
                let two = Self { size: total / 2, second: Some(total / 2), are_swapped: options & G0_NSWAP_BANK == 0 };
                Ok(if has_two { two } else { one(total) })
            }
            Stm32Family::G4 if chip.get(G4_IDCODE) & 0xFFF != G47X_G48X => Ok(one(total(FLASH_KIB))),
            Stm32Family::G4 if chip.get(OPTR) & G4_DBANK == 0 => Err("the log needs the option bit DBANK: set it"),
            Stm32Family::G4 => {
                // `embassy_stm32::init` has switched on SYSCFG, which otherwise reads as 0.
                let are_swapped = chip.get(G4_MEMRMP) & G4_FB_MODE != 0;
                Ok(Self { size: total(FLASH_KIB) / 2, second: Some(256 << 10), are_swapped })
            }
            Stm32Family::H7 if chip.get(H7_IDCODE) & 0xFFF != H74X_H75X => {
                Err("the log needs a second flash bank: use a single-core STM32H74x or STM32H75x")
            }
            // Its registers change places with the banks.
            Stm32Family::H7 => Ok(Self { size: total(H7_FLASH_KIB) / 2, second: Some(H7_BANK), are_swapped: false }),
        }
    }

    /// Checks that a log can be at these addresses. The error is the cause and the fix.
    pub(super) fn check(self, family: Stm32Family, log: &Range<u32>, program: &Range<u32>) -> Result<(), &'static str> {
        let mut pages = log.clone().step_by(family.page() as usize);
        if pages.any(|page| self.select(family, page).is_none()) {
            return Err("the log is outside the flash of this chip: correct `log`");
        }
        if log.start < program.end && program.start < log.end {
            return Err("the log overlaps the program: end FLASH in memory.x where `log` begins");
        }
        Ok(())
    }

    /// Checks that the log has a bank to itself. Swapping the banks does not move their boundary.
    pub(super) fn check_separation(self, log: &Range<u32>, program: &Range<u32>) -> Result<(), &'static str> {
        let Some(second) = self.second else {
            return Err("the flash has one bank: set the option bit DUAL_BANK, if any, or remove `separate_bank`");
        };
        let boundary = FLASH_MEMORY + second;
        let bank = if log.start < boundary { FLASH_MEMORY..boundary } else { boundary..boundary + self.size };
        if log.end > bank.end {
            return Err("the log is in both flash banks: put `log` into the one without the program");
        }
        if program.start < bank.end && bank.start < program.end {
            return Err("an erase would stall the program: keep FLASH in memory.x out of the bank of `log`");
        }
        Ok(())
    }

    /// Returns the bits of FLASH_CR that name the page at an address, if there is one.
    pub(super) fn select(self, family: Stm32Family, address: u32) -> Option<u32> {
        let offset = address.checked_sub(FLASH_MEMORY)?;
        let second = self.second.filter(|second| offset >= *second);
        let offset = offset - second.unwrap_or(0);
        let page = offset / family.page();
        let is_in_bank_2 = second.is_some() != self.are_swapped;
        (offset < self.size).then_some(match family {
            Stm32Family::G0 if is_in_bank_2 => 1 << 13 | (256 + page) << 3,
            Stm32Family::G4 if is_in_bank_2 => 1 << 11 | page << 3,
            Stm32Family::G0 | Stm32Family::G4 => page << 3,
            Stm32Family::H7 => page << 8,
        })
    }
}
