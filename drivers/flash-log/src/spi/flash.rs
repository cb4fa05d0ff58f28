//! NOR flash on an SPI bus.

mod take_over;

use core::ops::RangeInclusive;

use embedded_hal::spi::SpiDevice;
use embedded_storage::nor_flash::{ErrorType, NorFlash, ReadNorFlash};

use super::SpiError;
use super::bus::{AddressWidth, Bus, MAX_SIZE};
use crate::nor::BackgroundErase;

const ERASE_PAGE: u8 = 0x20;
const READ_ID: u8 = 0x9F;

/// The bit of the status that shows a write or an erase.
const BUSY: u8 = 1;

const PAGE: u32 = 4096;

/// One write stays in an aligned block of this size. The chip would continue at its beginning.
const BLOCK: u32 = 256;

/// The last bytes of ids that are the logarithm of the size. Some makers use other codes.
const SIZE_CODES: RangeInclusive<u8> = 16..=24;

/// The most reads of the status during a write. Even at 133 MHz, they take 15 ms.
const WRITE_POLLS: u32 = 1 << 17;
/// The same during an erase: 1 s.
const ERASE_POLLS: u32 = 1 << 23;

/// A driver for SPI flash that can erase in the [background](crate::nor::Background).
///
/// It is for chips with 3-byte addresses that erase 4 KiB with the command `0x20` and write up to
/// 256 bytes with `0x02`, such as the families W25Q, MX25, GD25 and IS25. It does not remove a
/// write protection. The processor must not run its program from this chip.
#[derive(Clone, Debug)]
pub struct SpiFlash<S> {
    bus: Bus<S>,
    /// The chip's JEDEC id.
    id: [u8; 3],
}

impl<S: SpiDevice> SpiFlash<S> {
    /// Uses the first `size` bytes of a chip, 16 MiB at most. Call it after the chip's power-up
    /// time.
    ///
    /// It undoes what a boot loader may have left: sleep, a continuous read, 4-byte addresses, and
    /// another bank. It also waits for an erase that is running or suspended. After a reset, your
    /// boot loader therefore finds the chip with 3-byte addresses.
    ///
    /// # Errors
    /// See [`SpiError`]. A chip that keeps 4-byte addresses gives `FourByteAddresses`. One that
    /// accepts commands only on four lines (QPI) gives `NoAnswer`, and so does FRAM that sleeps.
    pub fn new(spi: S, size: u32) -> Result<Self, SpiError<S::Error>> {
        let mut flash = Self { bus: Bus { spi, size, address_width: AddressWidth::ThreeBytes }, id: [0; 3] };
        flash.id = flash.wake()?;
        let [.., size_code] = flash.id;
        let may_have_banks = !SIZE_CODES.contains(&size_code);
        let largest = if may_have_banks { MAX_SIZE } else { 1 << size_code };
        if size > largest {
            return Err(SpiError::WrongSize);
        }
        flash.finish_suspended_erase()?;
        if may_have_banks || flash.takes_four_bytes()? {
            flash.reset_addresses()?;
        }
        Ok(flash)
    }

    /// Returns the bus driver.
    pub fn into_inner(self) -> S {
        self.bus.spi
    }

    /// Prepares an access. After a bus error, the chip may still be busy with the last one, and
    /// would ignore the command.
    fn prepare(&mut self, address: u32, length: usize) -> Result<(), SpiError<S::Error>> {
        self.bus.check_bounds(address, length)?;
        self.wait(ERASE_POLLS)
    }

    fn wait(&mut self, polls: u32) -> Result<(), SpiError<S::Error>> {
        for _ in 0..polls {
            if !self.is_busy()? {
                return Ok(());
            }
        }
        Err(SpiError::StaysBusy)
    }

    fn is_busy(&mut self) -> Result<bool, SpiError<S::Error>> {
        Ok(self.bus.status()? & BUSY != 0)
    }

    fn check_answers(&mut self) -> Result<(), SpiError<S::Error>> {
        if self.bus.ask(&[READ_ID])? == self.id { Ok(()) } else { Err(SpiError::NoAnswer) }
    }
}

impl<S: SpiDevice> ErrorType for SpiFlash<S> {
    type Error = SpiError<S::Error>;
}

impl<S: SpiDevice> ReadNorFlash for SpiFlash<S> {
    const READ_SIZE: usize = 1;

    fn read(&mut self, offset: u32, bytes: &mut [u8]) -> Result<(), Self::Error> {
        self.prepare(offset, bytes.len())?;
        self.bus.read(offset, bytes)?;
        self.check_answers()
    }

    fn capacity(&self) -> usize {
        self.bus.size as usize
    }
}

impl<S: SpiDevice> NorFlash for SpiFlash<S> {
    const WRITE_SIZE: usize = 1;
    const ERASE_SIZE: usize = PAGE as usize;

    fn erase(&mut self, from: u32, to: u32) -> Result<(), Self::Error> {
        let length = to.checked_sub(from).ok_or(SpiError::OutOfBounds)?;
        self.bus.check_bounds(from, length as usize)?;
        if !length.is_multiple_of(PAGE) {
            return Err(SpiError::NotAligned);
        }
        for page in (from..to).step_by(Self::ERASE_SIZE) {
            self.begin_erase(page, page + PAGE)?;
        }
        self.wait(ERASE_POLLS)?;
        self.check_answers()
    }

    fn write(&mut self, mut offset: u32, bytes: &[u8]) -> Result<(), Self::Error> {
        self.prepare(offset, bytes.len())?;
        let mut rest = bytes;
        while !rest.is_empty() {
            let space = BLOCK - offset % BLOCK;
            let (now, later) = rest.split_at_checked(space as usize).unwrap_or((rest, &[]));
            self.bus.enable_write()?;
            self.bus.write(offset, now)?;
            self.wait(WRITE_POLLS)?;
            offset += space;
            rest = later;
        }
        self.check_answers()
    }
}

impl<S: SpiDevice> BackgroundErase for SpiFlash<S> {
    fn begin_erase(&mut self, from: u32, to: u32) -> Result<(), Self::Error> {
        if !from.is_multiple_of(PAGE) || to.checked_sub(from) != Some(PAGE) {
            return Err(SpiError::NotAligned);
        }
        self.prepare(from, Self::ERASE_SIZE)?;
        self.bus.enable_write()?;
        let [_, high, middle, low] = from.to_be_bytes();
        self.bus.send(&[ERASE_PAGE, high, middle, low])
    }

    fn is_erase_done(&mut self) -> Result<bool, Self::Error> {
        if self.is_busy()? { Ok(false) } else { self.check_answers().map(|()| true) }
    }
}
