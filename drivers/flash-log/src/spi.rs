//! Drivers for memory chips on an SPI bus of `embedded-hal`: [`Fram`] and [`SpiFlash`].
//!
//! SPI has no acknowledgment: a chip without power reads as all zeros or all ones, like a blank
//! one. So both drivers check after each access that the chip still responds.

mod bus;
mod flash;
mod fram;

use core::fmt;

use embedded_storage::nor_flash::{NorFlashError, NorFlashErrorKind};

pub use self::flash::SpiFlash;
pub use self::fram::{Fram, FramLog};

/// The error of a chip on an SPI bus.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
#[non_exhaustive]
pub enum SpiError<E> {
    /// The bus driver failed.
    Bus(E),
    /// The chip does not respond. Check its supply, its wiring and the SPI mode, and wake it if it
    /// sleeps.
    NoAnswer,
    /// The chip has another size. Give it in bytes; part numbers count bits.
    WrongSize,
    /// A part of the FRAM is protected. Clear the bits BP0 and BP1 of its status register.
    Protected,
    /// The flash does not finish a write or an erase. At a start, a boot loader may still be
    /// erasing it: try again. Otherwise check its supply, or replace it.
    StaysBusy,
    /// The access goes beyond the end of the chip.
    OutOfBounds,
    /// The range of an erase does not consist of whole pages.
    NotAligned,
    /// The flash uses 4-byte addresses, and the driver cannot change that. The log is unchanged.
    /// Switch the chip to 3-byte addresses first, or use another driver.
    FourByteAddresses,
}

impl<E: fmt::Debug> fmt::Display for SpiError<E> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Bus(error) => return write!(f, "the driver of the SPI bus failed: {error:?}"),
            Self::NoAnswer => "the chip does not answer: check its supply, its wires and the SPI mode, and wake it",
            Self::WrongSize => "the chip has another size: give it in bytes, not in bits",
            Self::Protected => "the chip is write-protected: clear the bits BP0 and BP1 of its status register",
            Self::StaysBusy => {
                "the chip stays busy: let an erase of a boot loader end, check its supply, or replace it"
            }
            Self::OutOfBounds => "the access goes beyond the end of the chip: check the partition",
            Self::NotAligned => "an erase must consist of whole pages",
            Self::FourByteAddresses => "the chip takes addresses of four bytes: switch it to three, and keep the log",
        })
    }
}

impl<E: fmt::Debug> core::error::Error for SpiError<E> {}

impl<E: fmt::Debug> NorFlashError for SpiError<E> {
    fn kind(&self) -> NorFlashErrorKind {
        match self {
            Self::OutOfBounds => NorFlashErrorKind::OutOfBounds,
            Self::NotAligned => NorFlashErrorKind::NotAligned,
            _ => NorFlashErrorKind::Other,
        }
    }
}
