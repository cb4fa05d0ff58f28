//! The flash driver for the log.
//!
//! The blocking driver of `embassy-stm32` 0.6 is unsuitable. On an H7, its erase blocks the tasks
//! for seconds, which ends the lease. On a G0, it waits only for the busy flag of bank 1, and does
//! not notice swapped banks.

use core::ops::Range;

use quoring_flash_log::embedded_storage::nor_flash::{
    self, ErrorType, NorFlash, NorFlashErrorKind as Error, ReadNorFlash,
};
use quoring_flash_log::nor::BackgroundErase;

use super::banks::{Banks, FLASH_MEMORY, H7_BANK};
use super::{Stm32Chip, Stm32Family};

/// The registers of a flash controller as offsets from `base`, and their bits.
struct Registers {
    base: u32,
    keyr: u32,
    cr: u32,
    clear: u32,
    sr_busy: u32,
    sr_errors: u32,
    cr_idle: u32,
    cr_write: u32,
    cr_erase: u32,
    cr_start: u32,
    cr_lock: u32,
    /// The bits of CR that belong to the program, besides the lock.
    cr_kept: u32,
    /// The bit of ACR that enables the flash data cache. The bit two above it resets the cache.
    acr_cache: u32,
    /// A number of polls that outlasts an erase.
    longest_wait: u32,
}

const SR: u32 = 0x10;

const G4: Registers = Registers {
    base: 0x4002_2000,
    keyr: 0x08,
    cr: 0x14,
    clear: SR,
    sr_busy: 1 << 16,
    sr_errors: 0x3FA,
    cr_idle: 0,
    cr_write: 1,
    cr_erase: 2,
    cr_start: 1 << 16,
    cr_lock: 1 << 31,
    cr_kept: 0,
    acr_cache: 1 << 10,
    longest_wait: 1 << 21,
};

const G0: Registers = Registers { sr_busy: 7 << 16, acr_cache: 1 << 9, ..G4 };

const H7: Registers = Registers {
    base: 0x5200_2000,
    keyr: 0x04,
    cr: 0x0C,
    clear: 0x14,
    sr_busy: 1 | 1 << 2,
    sr_errors: 0x006E_0000,
    cr_idle: 3 << 4, // 64 bits at a time
    cr_write: 2,
    cr_erase: 4,
    cr_start: 1 << 7,
    cr_lock: 1,
    cr_kept: 3 << 25, // the ECC interrupts
    acr_cache: 0,
    longest_wait: 1 << 29,
};

/// The pages of the log in the flash of the chip. Its reads need a guard.
#[derive(Debug)]
pub struct Stm32Flash<C> {
    chip: C,
    banks: Banks,
    log: Range<u32>,
    /// The bits of CR and ACR from before the running operation.
    kept: u32,
    cache: u32,
}

impl<C: Stm32Chip> Stm32Flash<C> {
    const REGISTERS: Registers = match C::FAMILY {
        Stm32Family::G0 => G0,
        Stm32Family::G4 => G4,
        Stm32Family::H7 => H7,
    };

    /// Creates the driver for the addresses `log`, which are whole pages.
    ///
    /// # Errors
    /// The cause and the fix, if the log cannot be there.
    pub fn new(chip: C, log: Range<u32>, program: &Range<u32>) -> Result<Self, &'static str> {
        let banks = Banks::of(chip)?;
        banks.check(C::FAMILY, &log, program)?;
        if C::FLASH.erases_in_background {
            banks.check_separation(&log, program)?;
        }
        Ok(Self { chip, banks, log, kept: 0, cache: 0 })
    }

    /// Unlocks the controller, and selects an operation.
    fn begin(&mut self, control: u32) -> Result<(), Error> {
        let registers = Self::REGISTERS;
        self.wait()?;
        self.kept = self.get(registers.cr) & (registers.cr_lock | registers.cr_kept);
        // Writing the keys to an unlocked controller would lock it until the next reset.
        if self.kept & registers.cr_lock != 0 {
            self.put(registers.keyr, 0x4567_0123);
            self.put(registers.keyr, 0xCDEF_89AB);
        }
        self.put(registers.clear, registers.sr_errors); // debuggers and boot loaders leave some
        self.suspend_cache();
        self.put(registers.cr, registers.cr_idle | control);
        self.chip.barrier();
        Ok(())
    }

    /// Waits for the operation, and restores the lock and the cache.
    fn finish(&mut self) -> Result<(), Error> {
        let registers = Self::REGISTERS;
        self.chip.barrier();
        let result = self.wait().and_then(|()| {
            let errors = self.get(SR) & registers.sr_errors;
            self.put(registers.clear, errors);
            self.put(registers.cr, registers.cr_idle);
            self.put(registers.cr, registers.cr_idle | self.kept);
            if errors == 0 { Ok(()) } else { Err(Error::Other) }
        });
        self.resume_cache();
        result
    }

    fn suspend_cache(&mut self) {
        let Registers { base: acr, acr_cache, .. } = Self::REGISTERS;
        if acr_cache != 0 {
            let control = self.chip.get(acr);
            self.cache = control & acr_cache;
            self.chip.put(acr, control & !acr_cache);
        }
    }

    /// Empties the cache, and switches it on if it was on.
    fn resume_cache(&self) {
        let Registers { base: acr, acr_cache, .. } = Self::REGISTERS;
        if acr_cache != 0 {
            let control = self.chip.get(acr);
            self.chip.put(acr, control | acr_cache << 2);
            self.chip.put(acr, control);
            self.chip.put(acr, control | self.cache);
        }
    }

    /// A stray write to the flash can leave the controller of a G0 busy until the next reset.
    fn wait(&self) -> Result<(), Error> {
        if (0..Self::REGISTERS.longest_wait).all(|_| self.is_busy()) { Err(Error::Other) } else { Ok(()) }
    }

    fn is_busy(&self) -> bool {
        self.get(SR) & Self::REGISTERS.sr_busy != 0
    }

    fn get(&self, register: u32) -> u32 {
        self.chip.get(self.controller() + register)
    }

    fn put(&self, register: u32, value: u32) {
        self.chip.put(self.controller() + register, value);
    }

    /// Each bank of an H7 has its own controller, and the log is within one bank.
    fn controller(&self) -> u32 {
        let bank = if C::FAMILY == Stm32Family::H7 { (self.log.start - FLASH_MEMORY) / H7_BANK } else { 0 };
        Self::REGISTERS.base + 0x100 * bank
    }
}

impl<C> ErrorType for Stm32Flash<C> {
    type Error = Error;
}

impl<C: Stm32Chip> ReadNorFlash for Stm32Flash<C> {
    const READ_SIZE: usize = 4;

    fn read(&mut self, offset: u32, bytes: &mut [u8]) -> Result<(), Error> {
        nor_flash::check_read(self, offset, bytes.len())?;
        for (address, word) in (self.log.start + offset..).step_by(4).zip(bytes.as_chunks_mut().0) {
            *word = self.chip.get(address).to_le_bytes();
        }
        Ok(())
    }

    fn capacity(&self) -> usize {
        self.log.len()
    }
}

impl<C: Stm32Chip> NorFlash for Stm32Flash<C> {
    const WRITE_SIZE: usize = if matches!(C::FAMILY, Stm32Family::H7) { 32 } else { 8 };
    const ERASE_SIZE: usize = C::FAMILY.page() as usize;

    fn write(&mut self, offset: u32, bytes: &[u8]) -> Result<(), Error> {
        nor_flash::check_write(self, offset, bytes.len())?;
        let mut address = self.log.start + offset;
        for word in bytes.chunks(Self::WRITE_SIZE) {
            self.begin(Self::REGISTERS.cr_write)?;
            for part in word.as_chunks().0 {
                self.chip.put(address, u32::from_le_bytes(*part));
                self.chip.barrier();
                address += 4;
            }
            self.finish()?;
        }
        Ok(())
    }

    fn erase(&mut self, from: u32, to: u32) -> Result<(), Error> {
        nor_flash::check_erase(self, from, to)?;
        for page in (from..to).step_by(Self::ERASE_SIZE) {
            self.begin_erase(page, page + C::FAMILY.page())?;
            self.finish()?;
        }
        Ok(())
    }
}

impl<C: Stm32Chip> BackgroundErase for Stm32Flash<C> {
    fn begin_erase(&mut self, from: u32, to: u32) -> Result<(), Error> {
        let registers = Self::REGISTERS;
        nor_flash::check_erase(self, from, to)?;
        let page = self.banks.select(C::FAMILY, self.log.start + from).filter(|_| from < to);
        let control = registers.cr_erase | page.ok_or(Error::OutOfBounds)?;
        self.begin(control)?;
        self.put(registers.cr, registers.cr_idle | control | registers.cr_start);
        self.chip.barrier();
        Ok(())
    }

    fn is_erase_done(&mut self) -> Result<bool, Error> {
        if self.is_busy() { Ok(false) } else { self.finish().map(|()| true) }
    }
}
