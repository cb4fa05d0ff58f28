//! Emulated NOR flash in the PSRAM of the board. QEMU maps it from a file, so it survives the end
//! of the board.
//!
//! A word of 4 bytes is programmed once between two erases, and a page of 4096 bytes is erased as a
//! whole. One instruction writes one word, so power can fail between any two words.

use core::sync::atomic::{AtomicU32, Ordering};

use embedded_storage::nor_flash::{ErrorType, NorFlash, NorFlashErrorKind, ReadNorFlash};
use quoring_mmio::Register;

const BASE: usize = 0x2100_0000;

/// Where the board finds what was written when the machine was set up.
const IDENTITY: usize = 15 << 20;

/// Bytes of the flash.
const SIZE: usize = 10 * PAGE;

const WORD: usize = 4;
const PAGE: usize = 4096;
const ERASED: u32 = u32::MAX;

/// The [time](crate::ticks) at which the last write ended, with the feature `write-time`.
pub static LAST_WRITE: AtomicU32 = AtomicU32::new(0);

/// The flash memory.
#[derive(Debug)]
pub struct Flash(());

/// What all boards of a machine have in common. It was written when the machine was set up.
#[derive(Clone, Copy, Debug)]
pub struct Identity {
    /// The serial number of the machine.
    pub machine: [u8; 4],
    /// The secret key of its boards.
    pub key: [u8; 16],
}

impl Identity {
    /// Reads the identity.
    pub(crate) fn read() -> Self {
        let [machine, a, b, c, d] = core::array::from_fn(|at| Flash::word(IDENTITY + at * WORD).read().to_le_bytes());
        let key = [a, b, c, d];
        Self { machine, key: core::array::from_fn(|at| key[at / WORD][at % WORD]) }
    }
}

impl Flash {
    /// Returns the flash. Call it once.
    pub(crate) const fn take() -> Self {
        Self(())
    }

    /// Returns the word at `offset`, which must be a multiple of 4 below the size.
    fn word(offset: usize) -> Register {
        // SAFETY: the PSRAM has 16 MiB at this address, and only this driver uses it, by whole
        // words.
        unsafe { Register::at(BASE + offset) }
    }

    fn check(offset: u32, len: usize, whole: usize) -> Result<usize, NorFlashErrorKind> {
        let offset = offset as usize;
        if !offset.is_multiple_of(whole) || !len.is_multiple_of(whole) {
            return Err(NorFlashErrorKind::NotAligned);
        }
        match offset.checked_add(len) {
            Some(end) if end <= SIZE => Ok(offset),
            _ => Err(NorFlashErrorKind::OutOfBounds),
        }
    }
}

impl ReadNorFlash for Flash {
    const READ_SIZE: usize = 1;

    fn read(&mut self, offset: u32, bytes: &mut [u8]) -> Result<(), NorFlashErrorKind> {
        let mut at = Self::check(offset, bytes.len(), 1)?;
        let mut rest = bytes;
        while !rest.is_empty() {
            let word = Self::word(at - at % WORD).read().to_le_bytes();
            let part = word.get(at % WORD..).unwrap_or_default();
            let len = part.len().min(rest.len());
            let (now, later) = rest.split_at_mut(len);
            now.copy_from_slice(&part[..len]);
            (at, rest) = (at + len, later);
        }
        Ok(())
    }

    fn capacity(&self) -> usize {
        SIZE
    }
}

impl NorFlash for Flash {
    const WRITE_SIZE: usize = WORD;
    const ERASE_SIZE: usize = PAGE;

    fn erase(&mut self, from: u32, to: u32) -> Result<(), NorFlashErrorKind> {
        let from = Self::check(from, to.saturating_sub(from) as usize, PAGE)?;
        (from..to as usize).step_by(WORD).for_each(|at| Self::word(at).write(ERASED));
        Ok(())
    }

    fn write(&mut self, offset: u32, bytes: &[u8]) -> Result<(), NorFlashErrorKind> {
        let at = Self::check(offset, bytes.len(), WORD)?;
        let (words, _) = bytes.as_chunks::<WORD>();
        for (bytes, at) in words.iter().zip((at..).step_by(WORD)) {
            let word = Self::word(at);
            if word.read() != ERASED {
                return Err(NorFlashErrorKind::Other);
            }
            word.write(u32::from_le_bytes(*bytes));
        }
        if cfg!(feature = "write-time") {
            LAST_WRITE.store(crate::ticks(), Ordering::Relaxed);
        }
        Ok(())
    }
}

impl ErrorType for Flash {
    type Error = NorFlashErrorKind;
}
