//! The store for a polled node, with the same faults.

use std::task::Poll;

use embassy_futures::block_on;
use quoring::plain::{PolledStore, Write, WriteError};
use quoring::status::LogIndex;
use quoring::store::{Recovery, Snapshot, SnapshotError};
use quoring::{Clock, Duration, Instant, LogStore};
use quoring_flash_log::ReadError;

use super::{Error, Fault, Store};
use crate::executor;

const FAILURE: WriteError = SnapshotError::Store(None);

impl PolledStore for Store {
    fn blocking_recover(&mut self, log: &mut Recovery) -> Result<(), Error> {
        self.log.borrow_mut().blocking_recover(log)
    }

    fn poll_write(&mut self, write: &Write<'_>) -> Poll<Result<bool, WriteError>> {
        let end = match self.write_end {
            Some(end) => end,
            None => self.interrupt_after(self.begin_write(write)?),
        };
        self.write_end = Some(end);
        let is_append = matches!(write, Write::Append(_));
        if self.clock.now() < end || is_append && self.hangs() {
            return Poll::Pending;
        }
        let fails = is_append && self.fault.get() == Fault::Fails;
        let polled = if fails { Poll::Ready(Err(FAILURE)) } else { self.poll_log(write) };
        if polled.is_ready() {
            self.write_end = None;
            self.unfinished.update(|count| count - usize::from(is_append));
        }
        polled
    }

    fn blocking_read(&mut self, index: LogIndex, buffer: &mut [u8]) -> Result<usize, ReadError<()>> {
        block_on(self.read(index, buffer)).map_err(|error| error.map_store(drop))
    }

    fn blocking_read_snapshot(
        &mut self,
        of: &Snapshot,
        at: u64,
        buffer: &mut [u8],
    ) -> Result<usize, SnapshotError<()>> {
        block_on(self.read_snapshot(of, at, buffer)).map_err(|error| error.map_store(drop))
    }
}

impl Store {
    /// Continues a write of the log, and spends its time.
    fn poll_log(&mut self, write: &Write<'_>) -> Poll<Result<bool, WriteError>> {
        let mut log = self.log.borrow_mut();
        // An erase in the background has ended.
        if log.take_erased() {
            self.has_erased.set(true);
            return Poll::Pending;
        }
        let before = log.medium().counters();
        let polled = log.poll_write(write);
        let background = self.timing.borrow_mut().as_mut().and_then(|spend| spend(before, log.medium().counters()));
        match background {
            Some(end) => self.write_end = Some(end),
            None => self.has_erased.update(|has_erased| has_erased | log.take_erased()),
        }
        polled
    }

    /// Lets the node be polled when a write of this length ends, and returns that time.
    fn interrupt_after(&self, time: Duration) -> Instant {
        let (clock, end) = (self.clock.clone(), self.clock.now() + time);
        if let Some(interrupt) = self.interrupt.borrow().clone().filter(|_| time > Duration::ZERO) {
            executor().spawn(async move {
                clock.sleep_until(end).await;
                interrupt.wake();
            });
        }
        end
    }

    /// Counts a write, and returns how long it takes.
    fn begin_write(&self, write: &Write<'_>) -> Result<Duration, WriteError> {
        match write {
            Write::Append(batch) => {
                let delay = self.begin_append(batch).map_err(|_| FAILURE)?;
                Ok(Duration(delay.0 + self.write_time.get().0))
            }
            Write::Maintain if self.fails_maintenance.get() => Err(FAILURE),
            Write::Maintain => Ok(Duration::ZERO),
            Write::Snapshot(piece) => {
                self.snapshots.update(|count| count + usize::from(piece.offset == 0));
                self.count_snapshot_call().map_err(|_| FAILURE)?;
                Ok(self.write_time.get())
            }
        }
    }
}
