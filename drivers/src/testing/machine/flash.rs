//! The flash of an STM32, which always takes as long as its timing allows.

use std::cell::RefCell;
use std::future::poll_fn;
use std::rc::Rc;
use std::task::Poll;

use quoring_flash_log::mock::{Error, MockFlash, Tear};
use quoring_ports::{Geometry, Medium};

use super::chip::{Chip, Effect};
use crate::controller::FlashTiming;
use crate::{Duration, Instant};

/// The time to ask whether an erase has ended.
const STATUS_TIME: Duration = Duration(2);

const WORD: u32 = 8;
/// A small log soon needs erases and snapshots.
const LOG_PAGES: u32 = 5;

/// Returns a flash for the log, two snapshots and the machine id.
pub(super) fn geometry(snapshot_pages: u16) -> Geometry {
    let pages = LOG_PAGES + 2 * u32::from(snapshot_pages) + 1;
    Geometry { word: WORD, page: 2048, pages, erased: Some(0xFF), ordered: true }
}

pub(super) struct ChipFlash {
    chip: Rc<Chip>,
    cells: Rc<RefCell<MockFlash>>,
    timing: FlashTiming,
    /// The page that is being erased in the background, and when that ends.
    erasing: Option<(u32, Instant)>,
}

impl ChipFlash {
    pub(super) const fn new(chip: Rc<Chip>, cells: Rc<RefCell<MockFlash>>, timing: FlashTiming) -> Self {
        Self { chip, cells, timing, erasing: None }
    }

    fn assert_idle(&self) {
        assert!(self.erasing.is_none(), "the flash was used during an erase, which is a bug in Quoring");
    }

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
        self.assert_idle();
        self.cells.borrow_mut().read(offset, bytes)
    }

    fn write(&mut self, offset: u32, bytes: &[u8]) -> Result<(), Error> {
        self.assert_idle();
        self.change(Duration(self.timing.write.0 * bytes.len() as u64 / 256), |cells| cells.write(offset, bytes))
    }

    async fn erase(&mut self, offset: u32) -> Result<(), Error> {
        poll_fn(|_| self.poll_erase(offset)).await
    }

    async fn sync(&mut self) -> Result<(), Error> {
        self.assert_idle();
        self.change(Duration::ZERO, MockFlash::sync_now)
    }

    fn poll_erase(&mut self, offset: u32) -> Poll<Result<(), Error>> {
        let end = self.chip.reached() + self.timing.erase;
        if !self.timing.erases_in_background {
            self.chip.cause(Effect::Stall(end));
            return Poll::Ready(self.change(self.timing.erase, |cells| cells.erase_now(offset)));
        }
        let (page, end) = *self.erasing.get_or_insert((offset, end));
        assert!(page == offset, "a second erase has begun during the first, which is a bug in Quoring");
        // A repair waits in a loop, in which time must pass.
        self.chip.spend(STATUS_TIME);
        if self.chip.reached() < end {
            return Poll::Pending;
        }
        self.erasing = None;
        Poll::Ready(self.change(Duration::ZERO, |cells| cells.erase_now(offset)))
    }
}

/// A reset or a power loss in an erase leaves the page half erased.
impl Drop for ChipFlash {
    fn drop(&mut self) {
        let (Some((offset, _)), Ok(mut cells)) = (self.erasing, self.cells.try_borrow_mut()) else { return };
        if cells.is_on() {
            cells.cut_after(0, Tear::ALL[self.chip.reached().0 as usize % Tear::ALL.len()]);
            _ = cells.erase_now(offset);
            cells.restore_power();
        }
    }
}
