//! Driver for the flash of an nRF51, whose controller is called NVMC.
#![no_std]

use embedded_storage::nor_flash::{self, ErrorType, NorFlash, NorFlashErrorKind, ReadNorFlash};
use quoring_mmio::Register;

quoring_mmio::registers! {
    READY = 0x4001_E400,
    CONFIG = 0x4001_E504,
    ERASEPAGE = 0x4001_E508,
}

/// Bytes of a page.
const PAGE: usize = 1024;
/// Bytes of a word.
const WORD: usize = 4;

/// `SIZE` bytes of the flash from the address `START` on. An erase stops the processor for about
/// 20 ms.
#[derive(Debug)]
pub struct Flash<const START: usize, const SIZE: usize>(());

/// The mode of the flash controller.
#[derive(Clone, Copy)]
enum Mode {
    Read = 0,
    Write = 1,
    Erase = 2,
}

impl<const START: usize, const SIZE: usize> Flash<START, SIZE> {
    /// Returns the flash. New flash in QEMU contains zeros, unlike a real chip, and the log would
    /// refuse them. Therefore this function erases such pages.
    ///
    /// # Safety
    /// The bytes must be whole pages of the flash that nothing else uses.
    #[must_use]
    pub unsafe fn take() -> Self {
        for page in (START..START + SIZE).step_by(PAGE) {
            if (page..page + PAGE).step_by(WORD).all(|at| word(at).read() == 0) {
                program(Mode::Erase, || ERASEPAGE.write(page as u32));
            }
        }
        Self(())
    }
}

/// Returns a word of the flash.
fn word(address: usize) -> Register {
    // SAFETY: all callers stay within the pages that `take` was given.
    unsafe { Register::at(address) }
}

/// Runs an operation in this mode, and waits until it is done.
fn program(mode: Mode, act: impl FnOnce()) {
    CONFIG.write(mode as u32);
    act();
    while READY.read() & 1 == 0 {}
    CONFIG.write(Mode::Read as u32);
}

impl<const START: usize, const SIZE: usize> ErrorType for Flash<START, SIZE> {
    type Error = NorFlashErrorKind;
}

impl<const START: usize, const SIZE: usize> ReadNorFlash for Flash<START, SIZE> {
    const READ_SIZE: usize = 1;

    fn read(&mut self, offset: u32, bytes: &mut [u8]) -> Result<(), NorFlashErrorKind> {
        nor_flash::check_read(self, offset, bytes.len())?;
        for (at, byte) in (START + offset as usize..).zip(bytes) {
            let word = word(at - at % WORD).read();
            *byte = (word >> (at % WORD * 8)) as u8;
        }
        Ok(())
    }

    fn capacity(&self) -> usize {
        SIZE
    }
}

impl<const START: usize, const SIZE: usize> NorFlash for Flash<START, SIZE> {
    const WRITE_SIZE: usize = WORD;
    const ERASE_SIZE: usize = PAGE;

    fn erase(&mut self, from: u32, to: u32) -> Result<(), NorFlashErrorKind> {
        nor_flash::check_erase(self, from, to)?;
        for page in (START + from as usize..START + to as usize).step_by(PAGE) {
            program(Mode::Erase, || ERASEPAGE.write(page as u32));
        }
        Ok(())
    }

    fn write(&mut self, offset: u32, bytes: &[u8]) -> Result<(), NorFlashErrorKind> {
        nor_flash::check_write(self, offset, bytes.len())?;
        for (at, bytes) in (START + offset as usize..).step_by(WORD).zip(bytes.as_chunks::<WORD>().0) {
            program(Mode::Write, || word(at).write(u32::from_le_bytes(*bytes)));
        }
        Ok(())
    }
}
