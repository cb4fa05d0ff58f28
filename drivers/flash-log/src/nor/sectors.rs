//! Flash whose sectors have different sizes.

use core::ops::Range;

use embedded_storage::nor_flash::{ErrorType, NorFlash, ReadNorFlash};

use super::{BackgroundErase, PartitionError};
use crate::paged::LayoutError;

/// The sectors of the flash `F` as pages of `PAGE` bytes, for chips whose sectors have different
/// sizes, such as the STM32F4 and F7.
///
/// Each page is the beginning of a sector; the rest of a larger sector stays unused. Neighboring
/// sectors may form one page together.
///
/// ```
/// use embedded_storage::nor_flash::NorFlash;
/// use quoring_core::{ClusterId, NodeId};
/// use quoring_flash_log::nor::{NorLog, Sectors};
/// use quoring_flash_log::paged::LayoutError;
///
/// /// Sectors 1 to 5 of an STM32F4 with 16, 16, 16, 64 and 128 KiB. The program is in the others.
/// const SECTORS: &[core::ops::Range<u32>] =
///     &[0x4000..0x8000, 0x8000..0xC000, 0xC000..0x1_0000, 0x1_0000..0x2_0000, 0x2_0000..0x4_0000];
///
/// /// A log of 3 pages of 16 KiB. Each snapshot has one page.
/// type Log<F> = NorLog<Sectors<F, 0x4000>, 3, 4, 256>;
///
/// fn open<F: NorFlash>(flash: F, node: NodeId) -> Result<Log<F>, LayoutError> {
///     Log::open(Sectors::new(flash, SECTORS)?, ClusterId(7), node)
/// }
/// ```
///
/// `quoring inspect` shows a dump of such a chip if it is told the same numbers.
#[derive(Debug)]
pub struct Sectors<F, const PAGE: usize> {
    flash: F,
    sectors: &'static [Range<u32>],
}

impl<F: NorFlash, const PAGE: usize> Sectors<F, PAGE> {
    /// Uses these sectors of `flash`, given by their offsets.
    ///
    /// # Errors
    /// [`LayoutError::Sector`]: a sector is smaller than a page or outside the flash.
    pub fn new(flash: F, sectors: &'static [Range<u32>]) -> Result<Self, LayoutError> {
        const {
            assert!(PAGE > 0 && PAGE.is_multiple_of(F::WRITE_SIZE), "PAGE must be a multiple of WRITE_SIZE");
        }
        let fits = |sector: &&Range<u32>| {
            sector.end.saturating_sub(sector.start) as usize >= PAGE && sector.end as usize <= flash.capacity()
        };
        match sectors.iter().find(|sector| !fits(sector)) {
            Some(sector) => Err(LayoutError::Sector(sector.start)),
            None => Ok(Self { flash, sectors }),
        }
    }

    /// Returns the flash driver.
    pub fn into_inner(self) -> F {
        self.flash
    }

    /// Returns the place of a byte in the whole flash, and the number of bytes from there to the
    /// end of its page.
    fn place(&self, offset: u32) -> Result<(u32, usize), PartitionError<F::Error>> {
        let (page, into_page) = (offset as usize / PAGE, offset as usize % PAGE);
        let sector = self.sectors.get(page).ok_or(PartitionError::OutOfBounds)?;
        Ok((sector.start + into_page as u32, PAGE - into_page))
    }
}

impl<F: NorFlash, const PAGE: usize> ErrorType for Sectors<F, PAGE> {
    type Error = PartitionError<F::Error>;
}

impl<F: NorFlash, const PAGE: usize> ReadNorFlash for Sectors<F, PAGE> {
    const READ_SIZE: usize = F::READ_SIZE;

    fn read(&mut self, mut offset: u32, bytes: &mut [u8]) -> Result<(), Self::Error> {
        let mut rest = bytes;
        while !rest.is_empty() {
            let (place, space) = self.place(offset)?;
            let count = space.min(rest.len());
            let (now, later) = rest.split_at_mut_checked(count).ok_or(PartitionError::OutOfBounds)?;
            self.flash.read(place, now).map_err(PartitionError::Flash)?;
            (offset, rest) = (offset + count as u32, later);
        }
        Ok(())
    }

    fn capacity(&self) -> usize {
        self.sectors.len() * PAGE
    }
}

impl<F: NorFlash, const PAGE: usize> NorFlash for Sectors<F, PAGE> {
    const WRITE_SIZE: usize = F::WRITE_SIZE;
    const ERASE_SIZE: usize = PAGE;

    fn erase(&mut self, from: u32, to: u32) -> Result<(), Self::Error> {
        for page in (from..to).step_by(PAGE) {
            let sector = self.sectors.get(page as usize / PAGE).ok_or(PartitionError::OutOfBounds)?;
            self.flash.erase(sector.start, sector.end).map_err(PartitionError::Flash)?;
        }
        Ok(())
    }

    fn write(&mut self, mut offset: u32, bytes: &[u8]) -> Result<(), Self::Error> {
        let mut rest = bytes;
        while !rest.is_empty() {
            let (place, space) = self.place(offset)?;
            let (now, later) = rest.split_at_checked(space).unwrap_or((rest, &[]));
            self.flash.write(place, now).map_err(PartitionError::Flash)?;
            (offset, rest) = (offset + now.len() as u32, later);
        }
        Ok(())
    }
}

impl<F: BackgroundErase, const PAGE: usize> BackgroundErase for Sectors<F, PAGE> {
    fn begin_erase(&mut self, from: u32, _: u32) -> Result<(), Self::Error> {
        let sector = self.sectors.get(from as usize / PAGE).ok_or(PartitionError::OutOfBounds)?;
        self.flash.begin_erase(sector.start, sector.end).map_err(PartitionError::Flash)
    }

    fn is_erase_done(&mut self) -> Result<bool, Self::Error> {
        self.flash.is_erase_done().map_err(PartitionError::Flash)
    }
}
