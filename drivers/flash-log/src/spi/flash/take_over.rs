//! Taking over a flash chip from a boot loader, or from the program that ran before a reset.
//!
//! The chip's own reset is unsuitable. It aborts an erase, restores a write protection that the
//! program has removed, and puts some chips into 4-byte address mode.

use embedded_hal::spi::SpiDevice;

use super::{ERASE_POLLS, PAGE, READ_ID, SpiFlash};
use crate::spi::SpiError;
use crate::spi::bus::READ;

const WRITE_BANK: u8 = 0x17;
const RESUME: u8 = 0x7A;
const WAKE: u8 = 0xAB;
const WRITE_EXTENDED_ADDRESS: u8 = 0xC5;
const LEAVE_FOUR_BYTES: u8 = 0xE9;

/// Spansion and ISSI, whose bank register also stores the width of the addresses.
const MAKERS_WITH_BANK: [u8; 2] = [0x01, 0x9D];

/// The most attempts to reach a chip that wakes. Even at 133 MHz, they take 120 µs. The driver does
/// not sleep, because some implementations of [`SpiDevice`] panic at a delay.
const WAKE_POLLS: u32 = 1 << 10;

impl<S: SpiDevice> SpiFlash<S> {
    /// Makes the chip accept commands, and returns its id.
    pub(super) fn wake(&mut self) -> Result<[u8; 3], SpiError<S::Error>> {
        // Ones after the address end a continuous read. The shorter sequences come first, because a
        // chip that is done with the address drives the line itself.
        for ones in [&[0xFF][..], &[0xFF; 2], &[0xFF; 3]] {
            self.bus.send(ones)?;
        }
        self.bus.send(&[WAKE])?;
        for _ in 0..WAKE_POLLS {
            match self.identify() {
                Err(SpiError::NoAnswer) => {}
                result => return result,
            }
        }
        Err(SpiError::NoAnswer)
    }

    fn identify(&mut self) -> Result<[u8; 3], SpiError<S::Error>> {
        self.wait(ERASE_POLLS)?;
        match self.bus.ask(&[READ_ID])? {
            [0x00 | 0xFF, _, _] => Err(SpiError::NoAnswer),
            id => Ok(id),
        }
    }

    /// Lets a suspended erase end. Until then, the chip would ignore all others.
    pub(super) fn finish_suspended_erase(&mut self) -> Result<(), SpiError<S::Error>> {
        self.bus.send(&[RESUME])?;
        self.wait(ERASE_POLLS)
    }

    /// Chooses 3-byte addresses, and the first 16 MiB for them.
    pub(super) fn reset_addresses(&mut self) -> Result<(), SpiError<S::Error>> {
        let [maker, ..] = self.id;
        let write_bank = if MAKERS_WITH_BANK.contains(&maker) { WRITE_BANK } else { WRITE_EXTENDED_ADDRESS };
        // The bank comes last, because the W25Q256FV changes it when it leaves four bytes.
        for command in [&[LEAVE_FOUR_BYTES][..], &[write_bank, 0]] {
            self.bus.enable_write()?;
            self.bus.send(command)?;
        }
        self.bus.disable_write()?;
        if self.takes_four_bytes()? { Err(SpiError::FourByteAddresses) } else { Ok(()) }
    }

    /// Returns whether a fourth byte of an address changes what is read. Each maker shows the width
    /// in another register, but the first two bytes of each page of a log differ.
    pub(super) fn takes_four_bytes(&mut self) -> Result<bool, SpiError<S::Error>> {
        for page in (0..self.bus.size).step_by(PAGE as usize) {
            let [_, high, middle, _] = page.to_be_bytes();
            let [first] = self.bus.ask(&[READ, 0, high, middle, 0])?;
            let [second] = self.bus.ask(&[READ, 0, high, middle, 1])?;
            if first != second {
                return Ok(true);
            }
        }
        Ok(false)
    }
}
