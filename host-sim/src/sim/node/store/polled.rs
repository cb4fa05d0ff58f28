//! The store as a polled node uses it. Simulated time does not advance while a call blocks, so
//! reads and replay are instant.

use std::task::{Poll, ready};

use quoring::LogStore;
use quoring::plain::{PolledStore, Write, WriteError};
use quoring::store::{ReadError, SnapshotError};
use quoring_core::{LogIndex, Recovery, Snapshot};

use super::{Error, SimStore};

/// How far a polled write is.
#[derive(Clone, Copy)]
pub(super) enum WriteStage {
    Idle,
    InLog,
    /// The log has returned this, and the chip works on the words that were not synced.
    InChip(Result<bool, WriteError>),
}

impl PolledStore for SimStore<'_> {
    fn blocking_recover(&mut self, log: &mut Recovery) -> Result<(), Error> {
        let allowed_changes = self.begin_replay();
        self.log.medium().is_blocking.set(true);
        let replayed = self.log.blocking_recover(log);
        self.log.medium().is_blocking.set(false);
        let finished = self.log.medium().finish_now().map_err(Error::Medium);
        self.end_replay(replayed.and(finished), allowed_changes)
    }

    fn poll_write(&mut self, write: &Write<'_>) -> Poll<Result<bool, WriteError>> {
        loop {
            self.stage = match self.stage {
                WriteStage::Idle => {
                    self.begin_write(write);
                    WriteStage::InLog
                }
                WriteStage::InLog => WriteStage::InChip(ready!(self.log.poll_write(write))),
                WriteStage::InChip(written) => {
                    let finished = ready!(self.log.medium().poll_finish()).map_err(|_| SnapshotError::Store(None));
                    self.stage = WriteStage::Idle;
                    return Poll::Ready(self.end_write(write, finished.and(written)));
                }
            };
        }
    }

    fn blocking_read(&mut self, index: LogIndex, buffer: &mut [u8]) -> Result<usize, ReadError<()>> {
        let read = self.log.blocking_read(index, buffer);
        self.end_read();
        read.map_err(|error| error.map_store(|()| self.report(())))
    }

    fn blocking_read_snapshot(&mut self, of: &Snapshot, at: u64, to: &mut [u8]) -> Result<usize, SnapshotError<()>> {
        let read = self.log.blocking_read_snapshot(of, at, to);
        self.end_read();
        read.map_err(|error| error.map_store(|()| self.report(())))
    }
}

impl SimStore<'_> {
    fn begin_write(&self, write: &Write<'_>) {
        match write {
            Write::Append(batch) => self.world.begin_append(self.node, batch),
            Write::Snapshot(piece) if piece.is_last => {
                self.world.slots[self.node].pending_write.borrow_mut().snapshot = Some(*piece.snapshot);
            }
            Write::Snapshot(_) | Write::Maintain => {}
        }
    }

    fn end_write(&self, write: &Write<'_>, written: Result<bool, WriteError>) -> Result<bool, WriteError> {
        let (world, node) = (&self.world, self.node);
        world.chips[node].borrow_mut().is_appending = false;
        let has_worked = written.map_err(|error| error.map_store(|defect| self.report(defect)))?;
        match write {
            Write::Append(batch) => {
                world.end_append(node, batch);
                world.record_purge(node, &self.capacity());
            }
            Write::Maintain => world.record_purge(node, &self.capacity()),
            Write::Snapshot(piece) if piece.is_last => world.record_snapshot(node, piece.snapshot),
            Write::Snapshot(_) => {}
        }
        Ok(has_worked)
    }

    fn end_read(&self) {
        self.world.chips[self.node].borrow_mut().reads = 0;
        if !matches!(self.stage, WriteStage::Idle) {
            self.world.report_failure(self.node, "read from its store while a write was pending");
        }
    }
}
