//! The slow operations of a medium, and the three ways to wait for one.

use core::task::{Poll, ready};

use quoring_ports::Medium;

use super::buffers::Buffers;
use super::error::Error;
use super::io::Io;

/// An operation of the medium that may take long. The log continues when it is done.
#[derive(Clone, Copy, Debug)]
#[must_use]
pub(super) enum Operation {
    /// Erases the page that begins at `base`. Its used `neighbours` must survive that.
    Erase { base: u32, neighbours: u8 },
    /// Makes everything durable that was written.
    Sync,
}

impl<M: Medium, const MAX_WORD: usize, B: Buffers> Io<M, MAX_WORD, B> {
    /// Returns the operation that erases the page at `base`.
    pub(super) fn prepare_erase(&mut self, base: u32) -> Result<Operation, M::Error> {
        Ok(Operation::Erase { base, neighbours: self.used_neighbours(base)? })
    }

    /// Waits until the medium has done the operation.
    pub(super) async fn finish(&mut self, operation: Operation) -> Result<(), Error<M::Error>> {
        match operation {
            Operation::Erase { base, neighbours } => {
                self.medium.erase(base).await?;
                self.check_erase(base, neighbours)
            }
            Operation::Sync => Ok(self.medium.sync().await?),
        }
    }

    /// Begins or continues the operation.
    pub(super) fn poll_finish(&mut self, operation: Operation) -> Poll<Result<(), Error<M::Error>>> {
        Poll::Ready(match operation {
            Operation::Erase { base, neighbours } => {
                ready!(self.medium.poll_erase(base))?;
                self.check_erase(base, neighbours)
            }
            Operation::Sync => Ok(ready!(self.medium.poll_sync())?),
        })
    }

    /// Blocks until the medium has done the operation.
    pub(super) fn blocking_finish(&mut self, operation: Operation) -> Result<(), Error<M::Error>> {
        loop {
            if let Poll::Ready(result) = self.poll_finish(operation) {
                return result;
            }
        }
    }
}
