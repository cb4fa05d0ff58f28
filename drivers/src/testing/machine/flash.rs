//! The flash of an STM32G0, which stalls its chip.

use std::cell::RefCell;
use std::rc::Rc;

use quoring_flash_log::mock::{Error, MockFlash};
use quoring_ports::{Geometry, Medium};

use super::chip::{Chip, Effect};
use crate::Duration;

/// The typical times of the data sheet, for a page and for a word.
pub(super) const ERASE_TIME: Duration = Duration::from_millis(22);
const WRITE_TIME: Duration = Duration(85);

const WORD: u32 = 8;
/// A small log soon needs erases and snapshots.
const LOG_PAGES: u32 = 5;

/// Returns a flash for the log, two snapshots and the machine id.
pub(super) fn geometry(snapshot_pages: u16) -> Geometry {
    let pages = LOG_PAGES + 2 * u32::from(snapshot_pages) + 1;
    Geometry { word: WORD, page: 2048, pages, erased: Some(0xFF), ordered: true }
}

pub(super) struct ChipFlash {
    pub(super) chip: Rc<Chip>,
    pub(super) cells: Rc<RefCell<MockFlash>>,
}

impl ChipFlash {
    fn change(&self, time: Duration, change: impl FnOnce(&mut MockFlash) -> Result<(), Error>) -> Result<(), Error> {
        // A real program would not have come this far.
        if self.chip.is_stopped.get() {
            return Err(Error::PowerLoss);
        }
        let cells = &mut *self.cells.borrow_mut();
        let result = change(cells);
        self.chip.is_stopped.set(!cells.is_on());
        if cells.is_on() {
            self.chip.spend(time);
        }
        result
    }
}

impl Medium for ChipFlash {
    type Error = Error;

    fn geometry(&self) -> Geometry {
        self.cells.borrow().geometry()
    }

    fn read(&mut self, offset: u32, bytes: &mut [u8]) -> Result<(), Error> {
        self.cells.borrow_mut().read(offset, bytes)
    }

    fn write(&mut self, offset: u32, bytes: &[u8]) -> Result<(), Error> {
        self.change(WRITE_TIME.times(bytes.len() as u32 / WORD), |cells| cells.write(offset, bytes))
    }

    async fn erase(&mut self, offset: u32) -> Result<(), Error> {
        self.chip.cause(Effect::Stall(self.chip.reached() + ERASE_TIME));
        self.change(ERASE_TIME, |cells| cells.erase_now(offset))
    }

    async fn sync(&mut self) -> Result<(), Error> {
        self.change(Duration::ZERO, MockFlash::sync_now)
    }
}
