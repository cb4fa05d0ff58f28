//! A medium on any NOR flash driver that implements the blocking traits of `embedded-storage`.

mod background;
mod guard_stm32;
mod guarded;
mod sectors;

use core::task::Poll;

use embedded_storage::nor_flash::{ErrorType, NorFlash, NorFlashError, NorFlashErrorKind, ReadNorFlash};
use quoring_core::{ClusterId, NodeId};
use quoring_ports::{Geometry, Medium};

pub use self::background::{Background, BackgroundErase, BackgroundError, BackgroundLog};
pub use self::guarded::{Guarded, GuardedError, ReadGuard};
pub use self::sectors::Sectors;
use crate::paged::{LayoutError, Owner, PagedLog};

/// A [`PagedLog`] on the flash driver `F`. See [`open`](PagedLog::open).
///
/// | parameter | is |
/// |---|---|
/// | `LOG_PAGES` | the number of pages for the log; the others are for the two snapshots |
/// | `WORD` | the bytes that the flash programs at a time: `WRITE_SIZE` of the driver, or more |
/// | `FRAME` | the node's maximum message size |
pub type NorLog<F, const LOG_PAGES: usize, const WORD: usize, const FRAME: usize> =
    PagedLog<Nor<F>, LOG_PAGES, WORD, FRAME>;

impl<F: NorFlash, const LOG_PAGES: usize, const WORD: usize, const FRAME: usize> NorLog<F, LOG_PAGES, WORD, FRAME> {
    /// Opens the log of a node on the whole of `flash`, which may be a [`Partition`].
    ///
    /// ```
    /// use embedded_storage::nor_flash::NorFlash;
    /// use quoring_core::{ClusterId, NodeId};
    /// use quoring_flash_log::nor::{NorLog, Partition};
    /// use quoring_flash_log::paged::LayoutError;
    ///
    /// /// A log of 12 pages of 4 KiB, in the last 64 KiB of 2 MiB. Each snapshot has two pages.
    /// type Log<F> = NorLog<Partition<F, { 1984 << 10 }, { 64 << 10 }>, 12, 4, 256>;
    ///
    /// fn open<F: NorFlash>(flash: F, node: NodeId) -> Result<Log<F>, LayoutError> {
    ///     Log::open(Partition::new(flash), ClusterId(7), node)
    /// }
    /// ```
    ///
    /// # Errors
    /// See [`LayoutError`].
    pub fn open(flash: F, cluster: ClusterId, node: NodeId) -> Result<Self, LayoutError> {
        const { assert_fits::<F>(WORD, FRAME) };
        Self::on_whole(Nor::new(flash), Owner { cluster, node })
    }
}

/// Stops the build if the sizes of a log do not fit the flash.
const fn assert_fits<F: NorFlash>(word: usize, message_size: usize) {
    assert!(F::WRITE_SIZE <= word, "WORD is too small: set it to WRITE_SIZE of the flash driver");
    assert!(message_size < F::ERASE_SIZE, "FRAME is too large: a frame must fit into one page of the flash");
}

impl<F: NorFlash, const OFFSET: u32, const SIZE: u32, const LOG_PAGES: usize, const WORD: usize, const FRAME: usize>
    NorLog<Partition<F, OFFSET, SIZE>, LOG_PAGES, WORD, FRAME>
{
    /// Opens the log of a node on a [`Partition`] of `flash`, like [`open`](Self::open). The size
    /// of a partition is a constant, so a log that leaves no pages for snapshots does not compile:
    ///
    /// ```compile_fail,E0080
    /// # use embedded_storage::nor_flash::*;
    /// # use quoring_core::{ClusterId, NodeId};
    /// # use quoring_flash_log::nor::{NorLog, Partition};
    /// # struct Flash;
    /// # impl ErrorType for Flash { type Error = NorFlashErrorKind; }
    /// # impl ReadNorFlash for Flash {
    /// #     const READ_SIZE: usize = 1;
    /// #     fn read(&mut self, _: u32, _: &mut [u8]) -> Result<(), Self::Error> { Ok(()) }
    /// #     fn capacity(&self) -> usize { 1 << 20 }
    /// # }
    /// # impl NorFlash for Flash {
    /// #     const WRITE_SIZE: usize = 4;
    /// #     const ERASE_SIZE: usize = 4096;
    /// #     fn erase(&mut self, _: u32, _: u32) -> Result<(), Self::Error> { Ok(()) }
    /// #     fn write(&mut self, _: u32, _: &[u8]) -> Result<(), Self::Error> { Ok(()) }
    /// # }
    /// // 16 pages of 4 KiB, all of them for the log.
    /// type Log = NorLog<Partition<Flash, 0, { 64 << 10 }>, 16, 4, 256>;
    /// let log = Log::open_partition(Flash, ClusterId(7), NodeId::default());
    /// ```
    ///
    /// # Errors
    /// See [`LayoutError`].
    pub fn open_partition(flash: F, cluster: ClusterId, node: NodeId) -> Result<Self, LayoutError> {
        const {
            let pages = SIZE as usize / F::ERASE_SIZE;
            assert!(LOG_PAGES + 2 <= pages, "LOG_PAGES is too large: snapshots need two more pages of the partition");
        };
        Self::open(Partition::new(flash), cluster, node)
    }
}

/// A part of the flash `F`: `SIZE` bytes from the byte `OFFSET` on.
///
/// Keep the linker from using these bytes for the program.
#[derive(Debug)]
pub struct Partition<F, const OFFSET: u32, const SIZE: u32>(F);

impl<F: NorFlash, const OFFSET: u32, const SIZE: u32> Partition<F, OFFSET, SIZE> {
    /// Restricts the driver to the partition.
    pub const fn new(flash: F) -> Self {
        const {
            let page = F::ERASE_SIZE as u32;
            assert!(OFFSET.is_multiple_of(page), "OFFSET must be a multiple of ERASE_SIZE of the flash driver");
            assert!(SIZE.is_multiple_of(page), "SIZE must be a multiple of ERASE_SIZE of the flash driver");
        };
        Self(flash)
    }

    /// Returns the place in the whole flash.
    fn place(offset: u32, len: usize) -> Result<u32, PartitionError<F::Error>> {
        if len as u64 + u64::from(offset) > u64::from(SIZE) {
            Err(PartitionError::OutOfBounds)
        } else {
            Ok(OFFSET + offset)
        }
    }
}

/// The error of a [`Partition`] or of [`Sectors`].
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
pub enum PartitionError<E> {
    /// The access goes beyond the end.
    OutOfBounds,
    /// The flash driver failed.
    Flash(E),
}

impl<E: NorFlashError> NorFlashError for PartitionError<E> {
    fn kind(&self) -> NorFlashErrorKind {
        match self {
            Self::OutOfBounds => NorFlashErrorKind::OutOfBounds,
            Self::Flash(error) => error.kind(),
        }
    }
}

impl<F: NorFlash, const OFFSET: u32, const SIZE: u32> ErrorType for Partition<F, OFFSET, SIZE> {
    type Error = PartitionError<F::Error>;
}

impl<F: NorFlash, const OFFSET: u32, const SIZE: u32> ReadNorFlash for Partition<F, OFFSET, SIZE> {
    const READ_SIZE: usize = F::READ_SIZE;

    fn read(&mut self, offset: u32, bytes: &mut [u8]) -> Result<(), Self::Error> {
        self.0.read(Self::place(offset, bytes.len())?, bytes).map_err(PartitionError::Flash)
    }

    fn capacity(&self) -> usize {
        SIZE as usize
    }
}

impl<F: NorFlash, const OFFSET: u32, const SIZE: u32> NorFlash for Partition<F, OFFSET, SIZE> {
    const WRITE_SIZE: usize = F::WRITE_SIZE;
    const ERASE_SIZE: usize = F::ERASE_SIZE;

    fn erase(&mut self, from: u32, to: u32) -> Result<(), Self::Error> {
        let start = Self::place(from, to.saturating_sub(from) as usize)?;
        self.0.erase(start, OFFSET + to).map_err(PartitionError::Flash)
    }

    fn write(&mut self, offset: u32, bytes: &[u8]) -> Result<(), Self::Error> {
        self.0.write(Self::place(offset, bytes.len())?, bytes).map_err(PartitionError::Flash)
    }
}

impl<F: BackgroundErase, const OFFSET: u32, const SIZE: u32> BackgroundErase for Partition<F, OFFSET, SIZE> {
    fn begin_erase(&mut self, from: u32, to: u32) -> Result<(), Self::Error> {
        let start = Self::place(from, to.saturating_sub(from) as usize)?;
        self.0.begin_erase(start, OFFSET + to).map_err(PartitionError::Flash)
    }

    fn is_erase_done(&mut self) -> Result<bool, Self::Error> {
        self.0.is_erase_done().map_err(PartitionError::Flash)
    }
}

/// A [`Medium`] on a flash driver that implements [`NorFlash`].
///
/// ```
/// use embedded_storage::nor_flash::NorFlash;
/// use quoring_core::{ClusterId, NodeId};
/// use quoring_flash_log::paged::LayoutError;
/// use quoring_flash_log::{Layout, Owner, PagedLog, nor::Nor};
///
/// /// A log of 10 pages and two snapshots of 3 pages each, with records of up to 256 bytes. The
/// /// flash programs at most 8 bytes at once.
/// type Log<F> = PagedLog<Nor<F>, 10, 8, 256>;
///
/// fn open<F: NorFlash>(partition: F, node: NodeId) -> Result<Log<F>, LayoutError> {
///     let owner = Owner { cluster: ClusterId(7), node };
///     PagedLog::new(Nor::new(partition), owner, Layout { log_pages: 10, snapshot_pages: 3 })
/// }
/// ```
///
/// The log uses the device from its first byte on. Give it a partition of its own, such as one from
/// `embassy_embedded_hal::flash::partition`.
///
/// # Requirements
/// - `write` returns only after the bytes are programmed.
/// - `read` returns an error for a word that fails its error correction. Flash inside many chips
///   raises a CPU fault instead: put [`Guarded`] around it.
/// - Buffers begin at a multiple of 4 in memory, as some drivers require.
/// - An interrupted write may leave any bits in the aligned 256 bytes that it was programming, as
///   on SPI flash. If the flash programs word by word, use
///   [`with_ordered_writes`](Self::with_ordered_writes).
///
/// # Long erases
/// An erase usually blocks the executor for 20 to 400 ms. If that is too long and the chip can
/// erase in the background, put [`Background`] around this medium.
#[derive(Clone, Debug)]
pub struct Nor<F> {
    flash: F,
    erased: u8,
    ordered: bool,
}

impl<F: NorFlash> Nor<F> {
    /// Wraps flash whose erased bytes read as 0xFF.
    #[must_use]
    pub const fn new(flash: F) -> Self {
        const {
            assert!(
                F::WRITE_SIZE.is_power_of_two() && F::WRITE_SIZE <= 256,
                "WRITE_SIZE must be a power of two up to 256"
            );
            assert!(F::READ_SIZE.is_power_of_two() && F::READ_SIZE <= 32, "READ_SIZE must be a power of two up to 32");
            assert!(
                F::ERASE_SIZE.is_multiple_of(F::WRITE_SIZE) && F::ERASE_SIZE.is_multiple_of(F::READ_SIZE),
                "ERASE_SIZE must be a multiple of WRITE_SIZE and READ_SIZE"
            );
        }
        Self { flash, erased: 0xFF, ordered: false }
    }

    /// Sets the value that an erased byte reads as. The default is 0xFF.
    #[must_use]
    pub const fn with_erased_byte(mut self, erased: u8) -> Self {
        self.erased = erased;
        self
    }

    /// Declares that the flash programs one word after the other, as the internal flash of most
    /// microcontrollers does. The log then detects more kinds of damage.
    ///
    /// Do not use it for SPI flash, nor for flash that programs whole rows. An existing log must be
    /// opened with the same setting as before.
    #[must_use]
    pub const fn with_ordered_writes(mut self) -> Self {
        self.ordered = true;
        self
    }

    /// Returns the flash driver.
    pub fn into_inner(self) -> F {
        self.flash
    }

    fn erase_page(&mut self, offset: u32) -> Result<(), F::Error> {
        self.flash.erase(offset, offset + F::ERASE_SIZE as u32)
    }
}

impl<F: NorFlash> Medium for Nor<F> {
    type Error = F::Error;

    fn geometry(&self) -> Geometry {
        Geometry {
            word: F::WRITE_SIZE as u32,
            page: F::ERASE_SIZE as u32,
            pages: (self.flash.capacity() / F::ERASE_SIZE) as u32,
            erased: Some(self.erased),
            ordered: self.ordered,
        }
    }

    fn read_size(&self) -> u32 {
        F::READ_SIZE as u32
    }

    fn read(&mut self, offset: u32, bytes: &mut [u8]) -> Result<(), F::Error> {
        self.flash.read(offset, bytes)
    }

    fn write(&mut self, offset: u32, bytes: &[u8]) -> Result<(), F::Error> {
        self.flash.write(offset, bytes)
    }

    async fn erase(&mut self, offset: u32) -> Result<(), F::Error> {
        self.erase_page(offset)
    }

    async fn sync(&mut self) -> Result<(), F::Error> {
        Ok(())
    }

    fn poll_erase(&mut self, offset: u32) -> Poll<Result<(), F::Error>> {
        Poll::Ready(self.erase_page(offset))
    }

    fn poll_sync(&mut self) -> Poll<Result<(), F::Error>> {
        Poll::Ready(Ok(()))
    }
}
