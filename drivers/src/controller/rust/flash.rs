//! The board's flash: the log pages, and then one for the machine id, unless that is fixed.

use core::cell::RefCell;
use core::fmt;
use core::future::poll_fn;
use core::task::Poll;

use quoring_core::{Duration, Instant};
use quoring_ports::{Clock, Geometry, Medium};

use super::Board;
use super::hardware::Hardware;

/// Longer than any erase. The watchdog is fed during the wait, so it would not catch a stuck erase.
pub(super) const LONGEST_WAIT: Duration = Duration::from_millis(30_000);

/// The flash driver has returned an error, or has been busy for 30 seconds.
// Dropping the driver's error details keeps the log code smaller.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
pub struct FlashFailed;

/// The medium of the node's log.
pub(super) struct LogFlash<'a, B: Board>(pub(super) &'a RefCell<Hardware<'a, B>>);

impl<B: Board> LogFlash<'_, B> {
    /// Waits for an erase that a stopped node has started.
    pub(super) fn finish_erase(&mut self) {
        let erasing = self.0.borrow().erasing;
        if let Some(offset) = erasing {
            _ = finish(|| self.poll_erase(offset));
        }
    }

    /// Returns the outcome of an erase or a sync, which fails if it stays pending.
    fn limit<E>(&self, polled: Poll<Result<(), E>>) -> Poll<Result<(), FlashFailed>> {
        let since = self.0.borrow().busy_since;
        let since = polled.is_pending().then(|| since.unwrap_or_else(|| self.now()));
        self.0.borrow_mut().busy_since = since;
        if self.is_stuck() { Poll::Ready(Err(FlashFailed)) } else { polled.map_err(|_| FlashFailed) }
    }

    fn is_stuck(&self) -> bool {
        self.0.borrow().busy_since.is_some_and(|since| self.now() - since >= LONGEST_WAIT)
    }

    fn now(&self) -> Instant {
        self.0.borrow().board.clock().now()
    }

    fn with<R>(&self, access: impl FnOnce(&mut B::Flash) -> R) -> R {
        let hardware = &mut *self.0.borrow_mut();
        if hardware.is_blocking {
            hardware.board.feed_watchdog();
        }
        access(hardware.board.flash())
    }
}

fn finish(mut poll: impl FnMut() -> Poll<Result<(), FlashFailed>>) -> Result<(), FlashFailed> {
    embassy_futures::block_on(poll_fn(|_| poll()))
}

impl<B: Board> Medium for LogFlash<'_, B> {
    type Error = FlashFailed;

    fn geometry(&self) -> Geometry {
        let whole = self.with(|flash| flash.geometry());
        Geometry { pages: whole.pages.saturating_sub(self.0.borrow().has_id_page.into()), ..whole }
    }

    fn read_size(&self) -> u32 {
        self.with(|flash| flash.read_size())
    }

    fn wears_out(&self) -> bool {
        self.with(|flash| flash.wears_out())
    }

    fn read(&mut self, offset: u32, bytes: &mut [u8]) -> Result<(), FlashFailed> {
        // A chip that is stuck in an erase returns no data, which could pass for a blank page.
        if self.is_stuck() {
            return Err(FlashFailed);
        }
        self.with(|flash| flash.read(offset, bytes)).map_err(|_| FlashFailed)
    }

    fn write(&mut self, offset: u32, bytes: &[u8]) -> Result<(), FlashFailed> {
        self.with(|flash| flash.write(offset, bytes)).map_err(|_| FlashFailed)
    }

    // Only a repair awaits these two, and it blocks anyway.
    async fn erase(&mut self, offset: u32) -> Result<(), FlashFailed> {
        finish(|| self.poll_erase(offset))
    }

    async fn sync(&mut self) -> Result<(), FlashFailed> {
        finish(|| self.poll_sync())
    }

    fn poll_erase(&mut self, offset: u32) -> Poll<Result<(), FlashFailed>> {
        let polled = self.with(|flash| flash.poll_erase(offset));
        self.0.borrow_mut().erasing = polled.is_pending().then_some(offset);
        self.limit(polled)
    }

    fn poll_sync(&mut self) -> Poll<Result<(), FlashFailed>> {
        self.limit(self.with(|flash| flash.poll_sync()))
    }
}

impl fmt::Display for FlashFailed {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("the flash driver has failed: check the supply, the write protection and the address range")
    }
}

impl core::error::Error for FlashFailed {}
