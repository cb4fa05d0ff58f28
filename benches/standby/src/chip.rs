//! The chips that hold a log: the simulated flash of the tests, with typical times of data sheets.

use quoring::Clock;
use quoring::Duration;
use quoring::store::medium::{Geometry, Medium};
use quoring::store::mock::{Error, MockFlash};
use quoring_kit::{Random, ms};

use crate::FRAME;
use crate::processor::Processor;

/// A kind of flash or FRAM.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Chip {
    /// Its name in the table and on the command line.
    pub name: &'static str,
    word: u32,
    pub(crate) page: u32,
    /// The time of a write without its bytes.
    write_start: Duration,
    nanoseconds_per_byte: u64,
    pub(crate) erase: Erase,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Erase {
    Never,
    Blocking(Duration),
    Background(Duration),
}

impl Chip {
    /// FRAM on SPI with 20 MHz.
    pub const FRAM: Self = Self {
        name: "fram",
        word: 4,
        page: 2048,
        write_start: Duration(5),
        nanoseconds_per_byte: 400,
        erase: Erase::Never,
    };
    /// The flash in an STM32G4.
    pub const STM32G4: Self = Self {
        name: "stm32g4",
        word: 8,
        page: 2048,
        write_start: Duration::ZERO,
        nanoseconds_per_byte: 10_250,
        erase: Erase::Blocking(ms(22)),
    };
    /// The flash in an nRF52.
    pub const NRF52: Self =
        Self { name: "nrf52", word: 4, page: 4096, erase: Erase::Blocking(ms(85)), ..Self::STM32G4 };
    /// Flash on SPI, with a driver that waits for each erase.
    pub const SPI: Self = Self {
        name: "spi",
        word: 4,
        page: 4096,
        write_start: Duration(40),
        nanoseconds_per_byte: 2500,
        erase: Erase::Blocking(ms(45)),
    };
    /// The same at the end of its life.
    pub const SPI_WORN: Self = Self { name: "spi-worn", erase: Erase::Blocking(ms(400)), ..Self::SPI };
    /// Flash on SPI, with erases in the background.
    pub const SPI_BACKGROUND: Self = Self { name: "spi-background", erase: Erase::Background(ms(45)), ..Self::SPI };
    /// All of them.
    pub const ALL: [Self; 6] =
        [Self::FRAM, Self::SPI_BACKGROUND, Self::STM32G4, Self::SPI, Self::NRF52, Self::SPI_WORN];

    /// Returns the longest time for which the chip blocks the processor.
    pub(crate) const fn stall(self) -> Duration {
        match self.erase {
            Erase::Never | Erase::Blocking(_) => self.longest_write(),
            Erase::Background(_) => self.write_time(FRAME),
        }
    }

    /// Returns the longest time until a record is durable.
    pub(crate) const fn longest_write(self) -> Duration {
        match self.erase {
            // The log clears a page before it uses it again.
            Erase::Never => self.write_time(self.page as usize),
            Erase::Blocking(erase) | Erase::Background(erase) => Duration(erase.0 + self.write_time(FRAME).0),
        }
    }

    const fn write_time(self, bytes: usize) -> Duration {
        Duration(self.write_start.0 + self.nanoseconds_per_byte * bytes as u64 / 1000)
    }
}

/// A chip on a board.
pub(crate) struct TimedFlash {
    chip: Chip,
    flash: MockFlash,
    processor: &'static Processor,
    random: Random,
}

impl TimedFlash {
    pub(crate) fn new(chip: Chip, pages: u32, processor: &'static Processor, random: Random) -> Self {
        let geometry = match chip.erase {
            Erase::Never => Geometry::overwritable(chip.word, chip.page, pages),
            Erase::Blocking(_) | Erase::Background(_) => Geometry::flash(chip.word, chip.page, pages),
        };
        Self { chip, flash: MockFlash::new(geometry), processor, random }
    }
}

impl Medium for TimedFlash {
    type Error = Error;

    fn geometry(&self) -> Geometry {
        self.flash.geometry()
    }

    fn read(&mut self, offset: u32, bytes: &mut [u8]) -> Result<(), Error> {
        self.flash.read(offset, bytes)
    }

    fn write(&mut self, offset: u32, bytes: &[u8]) -> Result<(), Error> {
        self.processor.block(self.chip.write_time(bytes.len()));
        self.flash.write(offset, bytes)
    }

    async fn erase(&mut self, offset: u32) -> Result<(), Error> {
        // Erases differ by a twentieth, so that the boards do not stay in step.
        let mut varied = |longest: Duration| Duration(longest.0 - self.random.below(longest.0 as usize / 20) as u64);
        match self.chip.erase {
            Erase::Never => {}
            Erase::Blocking(longest) => self.processor.stall(varied(longest)),
            Erase::Background(longest) => self.processor.sleep_until(self.processor.now() + varied(longest)).await,
        }
        self.flash.erase_now(offset)
    }

    async fn sync(&mut self) -> Result<(), Error> {
        self.flash.sync_now()
    }
}
