//! Flash that raises a CPU fault for a torn word.

use embedded_storage::nor_flash::{ErrorType, NorFlash, NorFlashError, NorFlashErrorKind, ReadNorFlash};

use super::BackgroundErase;

/// An adapter for on-chip flash whose ECC raises a CPU fault instead of a driver error. It turns
/// the fault into an error.
///
/// A power loss leaves a torn word, and the log reads it at each start. On the chips below, that
/// read ends in a fault, for which most programs have no handler: the board would never start
/// again.
///
/// | chips | fault |
/// |---|---|
/// | STM32G0, STM32G4, STM32L4, STM32L5, STM32U5, STM32WB, STM32WL | non-maskable interrupt |
/// | STM32H7 | bus fault |
///
/// [`guard_stm32_flash`](crate::guard_stm32_flash) defines a guard for most of them. For another
/// chip, start from the source of that macro: a guard also needs the fault handler, barriers, and
/// care for caches and for the flag of corrected errors.
#[derive(Debug)]
pub struct Guarded<F> {
    flash: F,
    guard: ReadGuard,
}

/// Calls `read` once, which reads flash, and returns whether the flash rejected no word meanwhile.
/// A fault during the call must not stop the program.
pub type ReadGuard = fn(read: &mut dyn FnMut()) -> bool;

impl<F> Guarded<F> {
    /// Guards all reads of `flash`.
    pub const fn new(flash: F, guard: ReadGuard) -> Self {
        Self { flash, guard }
    }

    /// Returns the flash driver.
    pub fn into_inner(self) -> F {
        self.flash
    }
}

/// The error of [`Guarded`] flash.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
pub enum GuardedError<E> {
    /// The error correction rejected a word.
    Rejected,
    /// The flash driver failed.
    Flash(E),
}

impl<E: NorFlashError> NorFlashError for GuardedError<E> {
    fn kind(&self) -> NorFlashErrorKind {
        match self {
            Self::Rejected => NorFlashErrorKind::Other,
            Self::Flash(error) => error.kind(),
        }
    }
}

impl<F: ErrorType> ErrorType for Guarded<F> {
    type Error = GuardedError<F::Error>;
}

impl<F: ReadNorFlash> ReadNorFlash for Guarded<F> {
    const READ_SIZE: usize = F::READ_SIZE;

    fn read(&mut self, offset: u32, bytes: &mut [u8]) -> Result<(), Self::Error> {
        let (flash, mut result) = (&mut self.flash, Ok(()));
        let is_right = (self.guard)(&mut || result = flash.read(offset, bytes));
        result.map_err(GuardedError::Flash)?;
        if is_right { Ok(()) } else { Err(GuardedError::Rejected) }
    }

    fn capacity(&self) -> usize {
        self.flash.capacity()
    }
}

impl<F: NorFlash> NorFlash for Guarded<F> {
    const WRITE_SIZE: usize = F::WRITE_SIZE;
    const ERASE_SIZE: usize = F::ERASE_SIZE;

    fn erase(&mut self, from: u32, to: u32) -> Result<(), Self::Error> {
        self.flash.erase(from, to).map_err(GuardedError::Flash)
    }

    fn write(&mut self, offset: u32, bytes: &[u8]) -> Result<(), Self::Error> {
        self.flash.write(offset, bytes).map_err(GuardedError::Flash)
    }
}

impl<F: BackgroundErase> BackgroundErase for Guarded<F> {
    fn begin_erase(&mut self, from: u32, to: u32) -> Result<(), Self::Error> {
        self.flash.begin_erase(from, to).map_err(GuardedError::Flash)
    }

    fn is_erase_done(&mut self) -> Result<bool, Self::Error> {
        self.flash.is_erase_done().map_err(GuardedError::Flash)
    }
}
