//! Flash in RAM, which the script can stall.

use std::cell::Cell;

use quoring::Duration;
use quoring::store::medium::{Geometry, Medium};
use quoring::store::paged::Layout;
use quoring::store::ram::{OutOfBounds, Ram};
use quoring_kit::VirtualClock;

const PAGE: usize = 2048;
/// The log has space for some thousand entries, and there are two snapshots.
pub(crate) const LAYOUT: Layout = Layout { log_pages: 32, snapshot_pages: 1 };

pub(crate) struct Flash {
    pub(crate) ram: Box<Ram<PAGE, { LAYOUT.log_pages as usize + 2 }>>,
    pub(crate) is_stalled: &'static Cell<bool>,
    pub(crate) clock: VirtualClock,
}

impl Medium for Flash {
    type Error = OutOfBounds;

    fn geometry(&self) -> Geometry {
        Geometry { word: 8, erased: Some(0), ..self.ram.geometry() }
    }

    fn read(&mut self, offset: u32, bytes: &mut [u8]) -> Result<(), OutOfBounds> {
        self.ram.read(offset, bytes)
    }

    fn write(&mut self, offset: u32, bytes: &[u8]) -> Result<(), OutOfBounds> {
        self.ram.write(offset, bytes)
    }

    async fn erase(&mut self, offset: u32) -> Result<(), OutOfBounds> {
        self.sync().await?;
        self.ram.write(offset, &[0; PAGE])
    }

    async fn sync(&mut self) -> Result<(), OutOfBounds> {
        while self.is_stalled.get() {
            self.clock.sleep(Duration::from_millis(1)).await;
        }
        Ok(())
    }
}
