//! The slow operations of a medium, and the three ways to wait for one.

use core::task::{Poll, ready};

use quoring_core::divide_word;
use quoring_ports::Medium;

use super::buffers::Buffers;
use super::failure::Failure;
use super::io::Io;

/// An operation of the medium that may take long. The log continues when it is done.
#[derive(Clone, Copy, Debug)]
#[must_use]
pub(super) enum Operation {
    /// Erases the page that was [prepared](Io::prepare_erase) for it.
    Erase,
    /// Makes everything durable that was written.
    Sync,
    /// Does nothing. A polled write returns to its caller with it.
    Pause,
}

/// A page that is being erased.
#[derive(Clone, Copy, Debug)]
pub(super) struct Erase {
    base: u32,
    /// Its [used neighbors](Io::used_neighbors) that are not known to have survived the erase.
    pub(super) neighbours: u8,
    /// Whether an erase of flash has ended of which the node has not been told yet.
    is_untold: bool,
}

impl Erase {
    pub(super) const NONE: Self = Self { base: 0, neighbours: 0, is_untold: false };
}

impl<M: Medium, const MAX_WORD: usize, B: Buffers> Io<M, MAX_WORD, B> {
    /// Returns the operation that erases the page at `base`.
    pub(super) fn prepare_erase(&mut self, base: u32) -> Result<Operation, M::Error> {
        self.erase.base = base;
        self.erase.neighbours = self.used_neighbours(base)?;
        Ok(Operation::Erase)
    }

    /// Returns the number of the page of the last erase.
    pub(super) fn erased_page(&self) -> usize {
        divide_word(self.erase.base, self.format.page()).0 as usize
    }

    /// Returns whether flash was erased since the last call.
    pub(super) fn take_erased(&mut self) -> bool {
        core::mem::take(&mut self.erase.is_untold)
    }

    /// Returns whether the operation erases a page of the log, and follows another erase. Pages of
    /// snapshots get no pause, because the application might drop the write during it.
    pub(super) fn is_further_erase(&self, operation: Operation) -> bool {
        let is_in_log = self.erase.base < self.format.slot(0);
        matches!(operation, Operation::Erase) && is_in_log && self.erase.is_untold
    }

    fn handle_erased(&mut self, result: Result<(), M::Error>) -> Result<(), Failure<M::Error>> {
        // Other media than flash take no time for it.
        self.erase.is_untold = self.format.geometry.erased.is_some();
        result?;
        self.check_erase(self.erase.base)
    }

    /// Waits until the medium has done the operation.
    pub(super) async fn finish(&mut self, operation: Operation) -> Result<(), Failure<M::Error>> {
        match operation {
            Operation::Erase => {
                let result = self.medium.erase(self.erase.base).await;
                self.handle_erased(result)
            }
            Operation::Sync => Ok(self.medium.sync().await?),
            Operation::Pause => Ok(()),
        }
    }

    /// Starts or continues the operation.
    pub(super) fn poll_finish(&mut self, operation: Operation) -> Poll<Result<(), Failure<M::Error>>> {
        Poll::Ready(match operation {
            Operation::Erase => {
                let result = ready!(self.medium.poll_erase(self.erase.base));
                self.handle_erased(result)
            }
            Operation::Sync => Ok(ready!(self.medium.poll_sync())?),
            Operation::Pause => Ok(()),
        })
    }

    /// Blocks until the medium has done the operation.
    pub(super) fn blocking_finish(&mut self, operation: Operation) -> Result<(), Failure<M::Error>> {
        loop {
            if let Poll::Ready(result) = self.poll_finish(operation) {
                return result;
            }
        }
    }
}
