//! FRAM and MRAM on an SPI bus.

use core::task::Poll;

use embedded_hal::spi::SpiDevice;
use quoring_core::{ClusterId, NodeId};
use quoring_ports::{Geometry, Medium};

use super::SpiError;
use super::bus::{AddressWidth, Bus, MAX_SIZE};
use crate::paged::{LayoutError, Owner, PagedLog};

/// The bits BP0 and BP1 of the status.
const PROTECTED_BLOCKS: u8 = 0b1100;

/// The value that the driver keeps at [`PROBE_ADDRESS`]. An open line never reads like it.
const PROBE: u8 = 0xA5;
const PROBE_ADDRESS: u32 = 1;

/// A [`PagedLog`] on [`Fram`]. See [`open_fram`](PagedLog::open_fram).
///
/// `LOG_PAGES` pages of `PAGE` bytes are for the log, one is for the driver, and the others are for
/// the two snapshots. `FRAME` is the node's maximum message size.
pub type FramLog<S, const PAGE: u32, const LOG_PAGES: usize, const FRAME: usize> =
    PagedLog<Fram<S, PAGE>, LOG_PAGES, 1, FRAME>;

impl<S: SpiDevice, const PAGE: u32, const LOG_PAGES: usize, const FRAME: usize> FramLog<S, PAGE, LOG_PAGES, FRAME> {
    /// Opens the log of a node on the whole of `fram`.
    ///
    /// # Errors
    /// See [`LayoutError`].
    pub fn open_fram(fram: Fram<S, PAGE>, cluster: ClusterId, node: NodeId) -> Result<Self, LayoutError> {
        const { assert!(FRAME < PAGE as usize, "PAGE is too small: a frame must fit into one page") };
        Self::on_whole(fram, Owner { cluster, node })
    }
}

/// A [`Medium`] on a whole chip of FRAM or MRAM, such as the families MB85RS, FM25, CY15B and
/// MR25H. It needs no erases, and does not wear out in practice.
///
/// The chip has no pages, so you choose `PAGE`. The log clears a page before it uses it again, and
/// a smaller page makes that pause shorter: at 20 MHz, the bytes of 1 KiB take 0.4 ms. The driver
/// keeps the first page for its checks.
///
/// A new chip may contain anything: [format](PagedLog::format) it once. EEPROM, ReRAM and nvSRAM
/// have the same commands, but do not store a byte at once. Do not use this driver for them.
#[derive(Clone, Debug)]
pub struct Fram<S, const PAGE: u32> {
    bus: Bus<S>,
}

impl<S: SpiDevice, const PAGE: u32> Fram<S, PAGE> {
    /// Opens a chip of `size` bytes, and checks it by writing to its first page. Call it after the
    /// chip's power-up time.
    ///
    /// # Errors
    /// See [`SpiError`]. The log on the chip is unchanged.
    pub fn new(spi: S, size: u32) -> Result<Self, SpiError<S::Error>> {
        const { assert!(PAGE >= 256 && PAGE.is_multiple_of(16), "PAGE must be a multiple of 16, and 256 or more") };
        if !size.is_power_of_two() || size <= PAGE || size > MAX_SIZE {
            return Err(SpiError::WrongSize);
        }
        let address_width = if size <= 1 << 16 { AddressWidth::TwoBytes } else { AddressWidth::ThreeBytes };
        let mut fram = Self { bus: Bus { spi, size, address_width } };
        fram.check_size()?;
        Ok(fram)
    }

    /// Returns the bus driver.
    pub fn into_inner(self) -> S {
        self.bus.spi
    }

    /// Tries the addresses, because many chips cannot tell their size. It leaves [`PROBE`] behind.
    fn check_size(&mut self) -> Result<(), SpiError<S::Error>> {
        let mut is_mirrored = true;
        for value in [!PROBE, PROBE] {
            // A chip with addresses of another width puts these bytes elsewhere in the first 256.
            self.store(PROBE_ADDRESS - 1, &[0, value])?;
            if self.byte_at(PROBE_ADDRESS)? != value {
                return Err(SpiError::WrongSize);
            }
            // A smaller chip ignores the upper bits of an address.
            is_mirrored &= self.byte_at(self.bus.size / 2 + PROBE_ADDRESS)? == value;
        }
        if is_mirrored { Err(SpiError::WrongSize) } else { Ok(()) }
    }

    fn store(&mut self, address: u32, bytes: &[u8]) -> Result<(), SpiError<S::Error>> {
        let is_protected = self.bus.enable_write()? & PROTECTED_BLOCKS != 0;
        let written = if is_protected { Err(SpiError::Protected) } else { self.bus.write(address, bytes) };
        // Some chips keep the latch after a write.
        written.and(self.bus.disable_write())
    }

    fn byte_at(&mut self, address: u32) -> Result<u8, SpiError<S::Error>> {
        let mut byte = 0;
        self.bus.read(address, core::slice::from_mut(&mut byte))?;
        Ok(byte)
    }

    fn check_answers(&mut self) -> Result<(), SpiError<S::Error>> {
        if self.byte_at(PROBE_ADDRESS)? == PROBE { Ok(()) } else { Err(SpiError::NoAnswer) }
    }

    /// Returns the address on the chip of a range of the medium.
    fn address(&self, offset: u32, length: usize) -> Result<u32, SpiError<S::Error>> {
        let address = offset.saturating_add(PAGE);
        self.bus.check_bounds(address, length).map(|()| address)
    }
}

impl<S: SpiDevice, const PAGE: u32> Medium for Fram<S, PAGE> {
    type Error = SpiError<S::Error>;

    fn geometry(&self) -> Geometry {
        Geometry::overwritable(1, PAGE, self.bus.size / PAGE - 1)
    }

    fn read_size(&self) -> u32 {
        1
    }

    fn read(&mut self, offset: u32, bytes: &mut [u8]) -> Result<(), Self::Error> {
        self.bus.read(self.address(offset, bytes.len())?, bytes)?;
        self.check_answers()
    }

    fn write(&mut self, offset: u32, bytes: &[u8]) -> Result<(), Self::Error> {
        self.store(self.address(offset, bytes.len())?, bytes)?;
        self.check_answers()
    }

    async fn erase(&mut self, _: u32) -> Result<(), Self::Error> {
        Ok(())
    }

    async fn sync(&mut self) -> Result<(), Self::Error> {
        Ok(())
    }

    fn poll_erase(&mut self, _: u32) -> Poll<Result<(), Self::Error>> {
        Poll::Ready(Ok(()))
    }

    fn poll_sync(&mut self) -> Poll<Result<(), Self::Error>> {
        Poll::Ready(Ok(()))
    }
}
