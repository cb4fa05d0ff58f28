//! The commands that FRAM, MRAM and flash on an SPI bus have in common.

use embedded_hal::spi::{Operation, SpiDevice};

use super::SpiError;

const WRITE: u8 = 0x02;
pub(super) const READ: u8 = 0x03;
const DISABLE_WRITE: u8 = 0x04;
const READ_STATUS: u8 = 0x05;
const ENABLE_WRITE: u8 = 0x06;

/// The bit of the status that shows the write-enable latch.
const WRITE_ENABLED: u8 = 1 << 1;

/// The number of bytes that 3-byte addresses reach.
pub(super) const MAX_SIZE: u32 = 1 << 24;

/// A chip of `size` bytes.
#[derive(Clone, Debug)]
pub(super) struct Bus<S> {
    pub(super) spi: S,
    pub(super) size: u32,
    pub(super) address_width: AddressWidth,
}

#[derive(Clone, Copy, Debug)]
pub(super) enum AddressWidth {
    TwoBytes,
    ThreeBytes,
}

impl<S: SpiDevice> Bus<S> {
    /// Sends a command, and returns the chip's answer.
    pub(super) fn ask<const N: usize>(&mut self, command: &[u8]) -> Result<[u8; N], SpiError<S::Error>> {
        let mut answer = [0; N];
        let operations = &mut [Operation::Write(command), Operation::Read(&mut answer)];
        self.spi.transaction(operations).map_err(SpiError::Bus)?;
        Ok(answer)
    }

    /// Sends a command that has no answer.
    pub(super) fn send(&mut self, command: &[u8]) -> Result<(), SpiError<S::Error>> {
        self.spi.write(command).map_err(SpiError::Bus)
    }

    /// Reads the status register.
    pub(super) fn status(&mut self) -> Result<u8, SpiError<S::Error>> {
        let [status] = self.ask(&[READ_STATUS])?;
        if status == 0xFF { Err(SpiError::NoAnswer) } else { Ok(status) }
    }

    /// Allows the next write or erase, and returns the status.
    pub(super) fn enable_write(&mut self) -> Result<u8, SpiError<S::Error>> {
        self.send(&[ENABLE_WRITE])?;
        let status = self.status()?;
        if status & WRITE_ENABLED == 0 { Err(SpiError::NoAnswer) } else { Ok(status) }
    }

    /// Clears the latch, so that noise on the bus cannot write to the chip.
    pub(super) fn disable_write(&mut self) -> Result<(), SpiError<S::Error>> {
        self.send(&[DISABLE_WRITE])
    }

    pub(super) fn read(&mut self, address: u32, bytes: &mut [u8]) -> Result<(), SpiError<S::Error>> {
        self.access(READ, address, Operation::Read(bytes))
    }

    pub(super) fn write(&mut self, address: u32, bytes: &[u8]) -> Result<(), SpiError<S::Error>> {
        self.access(WRITE, address, Operation::Write(bytes))
    }

    /// Refuses an access beyond the end, where a chip would continue at its beginning.
    pub(super) fn check_bounds(&self, address: u32, length: usize) -> Result<(), SpiError<S::Error>> {
        let fits = self.size.checked_sub(address).is_some_and(|space| length <= space as usize);
        if fits { Ok(()) } else { Err(SpiError::OutOfBounds) }
    }

    fn access(&mut self, command: u8, address: u32, data: Operation<'_, u8>) -> Result<(), SpiError<S::Error>> {
        let [_, high, middle, low] = address.to_be_bytes();
        let head: &[u8] = match self.address_width {
            AddressWidth::TwoBytes => &[command, middle, low],
            AddressWidth::ThreeBytes => &[command, high, middle, low],
        };
        self.spi.transaction(&mut [Operation::Write(head), data]).map_err(SpiError::Bus)
    }
}
