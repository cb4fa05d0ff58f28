//! The log for a polled node.

use core::task::Poll;

use quoring_core::{LogIndex, Recovery, Snapshot};
use quoring_ports::{Medium, PolledStore, ReadError, SnapshotError, Write, WriteError};

use super::PagedLog;
use super::buffers::Buffers;
use super::failure::Failure;
use super::operation::Operation;

impl<M: Medium, const MAX_PAGES: usize, const MAX_WORD: usize, const MAX_RECORD: usize, B: Buffers> PolledStore
    for PagedLog<M, MAX_PAGES, MAX_WORD, MAX_RECORD, B>
{
    fn blocking_recover(&mut self, log: &mut Recovery) -> Result<(), Self::Error> {
        self.take_replay_steps(log).map_err(|failure| self.io.explain(failure))
    }

    fn poll_write(&mut self, write: &Write<'_>) -> Poll<Result<bool, WriteError>> {
        match self.take_steps(write) {
            Ok(done) => done.map(|()| Ok(!matches!(write, Write::Maintain) || self.progress.has_begun())),
            Err(error) => Poll::Ready(Err(error.map_store(|failure| self.io.defect(&failure)))),
        }
    }

    fn blocking_read(&mut self, index: LogIndex, buffer: &mut [u8]) -> Result<usize, ReadError<()>> {
        self.read_entry(index, buffer).map_err(|error| error.map_store(drop))
    }

    fn blocking_read_snapshot(
        &mut self,
        snapshot: &Snapshot,
        offset: u64,
        buffer: &mut [u8],
    ) -> Result<usize, SnapshotError<()>> {
        self.snapshots.read(&mut self.io, (snapshot, offset), buffer).map_err(|error| error.map_store(drop))
    }
}

impl<M: Medium, const MAX_PAGES: usize, const MAX_WORD: usize, const MAX_RECORD: usize, B: Buffers>
    PagedLog<M, MAX_PAGES, MAX_WORD, MAX_RECORD, B>
{
    fn take_replay_steps(&mut self, log: &mut Recovery) -> Result<(), Failure<M::Error>> {
        self.begin_replay();
        while let Some(operation) = self.step_replay(log)? {
            self.io.blocking_finish(operation)?;
        }
        Ok(())
    }

    /// Runs the steps of a write until it is done, the medium is busy, or a page was erased.
    fn take_steps(&mut self, write: &Write<'_>) -> Result<Poll<()>, SnapshotError<Failure<M::Error>>> {
        let mut next = self.progress.pending.take();
        if next.is_none() {
            self.begin_write()?;
        }
        loop {
            if let Some(operation) = next {
                let Poll::Ready(finished) = self.io.poll_finish(operation) else {
                    self.progress.pending = next;
                    return Ok(Poll::Pending);
                };
                finished.or_else(|failure| self.handle_failure(operation, failure))?;
                if matches!(operation, Operation::Erase) {
                    self.progress.pending = Some(Operation::Pause);
                    return Ok(Poll::Pending);
                }
            }
            next = match write {
                Write::Append(batch) => self.step_append(batch)?,
                Write::Maintain => self.step_maintenance()?,
                Write::Snapshot(piece) => self.step_piece(piece)?,
            };
            if next.is_none() {
                return Ok(Poll::Ready(()));
            }
        }
    }
}
