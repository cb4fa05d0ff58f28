//! The parts of a board that the programs of the documentation use: flash, an Ethernet chip, a
//! serial line and a switch for the node's id. On a chip, take the drivers of its HAL instead.
//!
//! These types have the traits of real drivers, so the programs compile on a host. The flash is RAM
//! and nothing is connected to the links.

use std::convert::Infallible;
use std::fmt::Display;
use std::future::pending;
use std::sync::LazyLock;
use std::task::Context;
use std::time::{Duration, Instant};

use embassy_net_driver::{Capabilities, Driver, HardwareAddress, LinkState, RxToken, TxToken};
use embedded_io_async::{ErrorType as IoError, Read, Write};
use embedded_storage::nor_flash::{ErrorType, NorFlash, NorFlashError, NorFlashErrorKind, ReadNorFlash};

/// The parts of the board.
#[derive(Debug)]
pub struct Parts {
    /// The number of this node, set by switches.
    pub id: u8,
    /// The serial number of the machine. All its boards have the same one.
    pub machine: [u8; 12],
    /// The secret key of the machine's boards, written at the factory.
    pub key: [u8; 16],
    /// The unique id of the chip.
    pub uid: [u8; 12],
    /// A new number from the chip's generator of random numbers.
    pub random: u64,
    /// The partition for the log.
    pub flash: Flash,
    /// The Ethernet chip.
    pub ethernet: Ethernet,
    /// The two directions of a serial line.
    pub serial: (Receive, Transmit),
}

/// Initializes the board.
#[must_use]
pub fn init() -> Parts {
    let (machine, key) = (*b"machine 0001", *b"16 random bytes.");
    Parts {
        id: 0,
        machine,
        key,
        uid: *b"chip 0000001",
        random: 0x5EED_0FC4_1B00_0001,
        flash: Flash(vec![0xFF; Flash::SIZE]),
        ethernet: Ethernet,
        serial: (Receive, Transmit),
    }
}

/// Returns whether the button for commissioning is down.
#[must_use]
pub const fn is_begin_pressed() -> bool {
    false
}

/// Turns the valve.
pub const fn set_valve(position: u8) {
    let _ = position;
}

/// Drives the valve, and lets a timer release it at this time in microseconds.
pub const fn drive_valve_until(position: u8, end: u64) {
    let _ = (position, end);
}

/// Returns the microseconds since the first call.
pub fn micros() -> u64 {
    static START: LazyLock<Instant> = LazyLock::new(Instant::now);
    START.elapsed().as_micros() as u64
}

/// Sleeps until this time in microseconds. On a chip, an interrupt ends the sleep earlier.
pub fn sleep_until(end: u64) {
    std::thread::sleep(Duration::from_micros(end.saturating_sub(micros())));
}

/// Writes a line to the log.
pub fn log(line: impl Display) {
    eprintln!("{line}");
}

/// A partition of NOR flash: 16 pages of 4 KiB, programmed in words of 4 bytes.
#[derive(Debug)]
pub struct Flash(Vec<u8>);

impl Flash {
    const SIZE: usize = 16 * Self::ERASE_SIZE;
}

/// The operation lies outside of the flash.
#[derive(Debug)]
pub struct OutOfBounds;

impl NorFlashError for OutOfBounds {
    fn kind(&self) -> NorFlashErrorKind {
        NorFlashErrorKind::OutOfBounds
    }
}

impl ErrorType for Flash {
    type Error = OutOfBounds;
}

impl ReadNorFlash for Flash {
    const READ_SIZE: usize = 1;

    fn read(&mut self, offset: u32, bytes: &mut [u8]) -> Result<(), OutOfBounds> {
        let from = self.0.get(offset as usize..).and_then(|rest| rest.get(..bytes.len())).ok_or(OutOfBounds)?;
        bytes.copy_from_slice(from);
        Ok(())
    }

    fn capacity(&self) -> usize {
        Self::SIZE
    }
}

impl NorFlash for Flash {
    const WRITE_SIZE: usize = 4;
    const ERASE_SIZE: usize = 4096;

    fn erase(&mut self, from: u32, to: u32) -> Result<(), OutOfBounds> {
        self.0.get_mut(from as usize..to as usize).ok_or(OutOfBounds)?.fill(0xFF);
        Ok(())
    }

    fn write(&mut self, offset: u32, bytes: &[u8]) -> Result<(), OutOfBounds> {
        let to = self.0.get_mut(offset as usize..).and_then(|rest| rest.get_mut(..bytes.len())).ok_or(OutOfBounds)?;
        to.iter_mut().zip(bytes).for_each(|(to, from)| *to &= from);
        Ok(())
    }
}

/// An Ethernet chip without a cable.
#[derive(Debug)]
pub struct Ethernet;

/// Room for a packet in the chip.
#[derive(Debug)]
pub struct Packet;

impl Driver for Ethernet {
    type RxToken<'a> = Packet;
    type TxToken<'a> = Packet;

    fn receive(&mut self, _: &mut Context<'_>) -> Option<(Packet, Packet)> {
        None
    }

    fn transmit(&mut self, _: &mut Context<'_>) -> Option<Packet> {
        Some(Packet)
    }

    fn link_state(&mut self, _: &mut Context<'_>) -> LinkState {
        LinkState::Up
    }

    fn capabilities(&self) -> Capabilities {
        let mut capabilities = Capabilities::default();
        capabilities.max_transmission_unit = 1514;
        capabilities
    }

    fn hardware_address(&self) -> HardwareAddress {
        HardwareAddress::Ethernet([2, 0, 0, 0, 0, 0])
    }
}

impl RxToken for Packet {
    fn consume<R, F: FnOnce(&mut [u8]) -> R>(self, read: F) -> R {
        read(&mut [])
    }
}

impl TxToken for Packet {
    fn consume<R, F: FnOnce(&mut [u8]) -> R>(self, length: usize, write: F) -> R {
        write(&mut vec![0; length])
    }
}

/// The receiver of the serial line.
#[derive(Debug)]
pub struct Receive;

/// The transmitter of the serial line.
#[derive(Debug)]
pub struct Transmit;

impl IoError for Receive {
    type Error = Infallible;
}

impl Read for Receive {
    async fn read(&mut self, _: &mut [u8]) -> Result<usize, Infallible> {
        pending().await
    }
}

impl IoError for Transmit {
    type Error = Infallible;
}

impl Write for Transmit {
    async fn write(&mut self, bytes: &[u8]) -> Result<usize, Infallible> {
        Ok(bytes.len())
    }

    async fn flush(&mut self) -> Result<(), Infallible> {
        Ok(())
    }
}
