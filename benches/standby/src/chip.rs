//! The chips that hold a log: the simulated flash of the tests, with typical times of data sheets.

use quoring::store::medium::Geometry;
use quoring::store::mock::{Counters, MockFlash};
use quoring::store::paged::{Layout, Owner};
use quoring::{Clock, Duration, Instant};
use quoring_kit::{CLUSTER, Log, Member, Processor, Random, ms};

use crate::FRAME;

const LOG_PAGES: u16 = 8;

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

    /// Puts the log of a board on a blank chip of this kind.
    pub(crate) fn mount(self, board: Member, snapshot_pages: u32, mut random: Random) {
        let pages = u32::from(LOG_PAGES) + 2 * snapshot_pages;
        let geometry = match self.erase {
            Erase::Never => Geometry::overwritable(self.word, self.page, pages),
            Erase::Blocking(_) | Erase::Background(_) => Geometry::flash(self.word, self.page, pages),
        };
        let layout = Layout::new(LOG_PAGES, snapshot_pages as u16);
        let log = Log::new(MockFlash::new(geometry), Owner::new(CLUSTER, board.id), layout).expect("the layout fits");
        board.store.set_log(log);
        board.store.set_timing(move |before, after| self.spend_time(&board.processor, before, after, &mut random));
    }

    /// Spends the time of some writes, and of an erase that follows them. Returns the end of an
    /// erase in the background.
    fn spend_time(
        self,
        processor: &Processor,
        before: Counters,
        after: Counters,
        random: &mut Random,
    ) -> Option<Instant> {
        let bytes = (after.words - before.words) * u64::from(self.word);
        let starts = (after.writes - before.writes) * self.write_start.0;
        processor.block(Duration(starts + self.nanoseconds_per_byte * bytes / 1000));
        if after.erases == before.erases {
            return None;
        }
        // Erases differ by a twentieth, so that the boards do not stay in step.
        let mut varied = |longest: Duration| Duration(longest.0 - random.below(longest.0 as usize / 20) as u64);
        match self.erase {
            Erase::Never => {}
            Erase::Blocking(longest) => processor.stall(varied(longest)),
            Erase::Background(longest) => return Some(processor.now() + varied(longest)),
        }
        None
    }

    const fn write_time(self, bytes: usize) -> Duration {
        Duration(self.write_start.0 + self.nanoseconds_per_byte * bytes as u64 / 1000)
    }
}
