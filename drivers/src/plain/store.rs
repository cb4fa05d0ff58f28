//! The store, at which the tasks take turns.

use core::task::Poll;

use quoring_core::{Generations, Snapshot};
use quoring_ports::{PolledStore, Write, WriteError};

use crate::engine::FrontEnd;
use crate::engine::clock_check::EraseWatch;
use crate::engine::generations::GenerationsReader;

/// The store of a polled node.
///
/// A task keeps it while its write is pending. When the write has ended, so has the task's turn in
/// that round. So each other task gets the store before this one has it again.
pub(super) struct Store<'a, S> {
    pub(super) device: &'a mut S,
    /// The task whose write is pending.
    writer: Option<StoreUser>,
    erase_watch: EraseWatch,
    /// Whether an erase has ended in the last poll.
    has_erased: bool,
}

/// The tasks that write to the store.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum StoreUser {
    Receiver,
    Applier,
    LogWriter,
}

impl<'a, S: PolledStore> Store<'a, S> {
    pub(super) fn new(device: &'a mut S) -> Self {
        Self { device, writer: None, erase_watch: EraseWatch::default(), has_erased: false }
    }

    /// Returns whether a task may read, or start a write.
    pub(super) const fn is_free(&self) -> bool {
        self.writer.is_none()
    }

    /// Returns whether a write has stopped after an erase, and can continue at once.
    pub(super) const fn has_paused(&self) -> bool {
        self.has_erased && !self.is_free()
    }

    /// Returns whether `task` may start or continue a write.
    pub(super) fn is_free_for(&self, task: StoreUser) -> bool {
        self.writer.is_none_or(|writer| writer == task)
    }

    #[inline(never)]
    pub(super) fn poll_write(
        &mut self,
        front: &mut impl FrontEnd<'a>,
        task: StoreUser,
        write: &Write<'_>,
    ) -> Poll<Result<bool, WriteError>> {
        if self.is_free() || self.has_erased {
            self.erase_watch = EraseWatch::begin(front, self.device);
        }
        let polled = self.device.poll_write(write);
        self.writer = polled.is_pending().then_some(task);
        self.has_erased = self.erase_watch.check(front, self.device);
        polled
    }
}

/// Reads the generations of a snapshot; `None` if the store fails or the bytes are invalid.
pub(super) fn read_generations(store: &mut impl PolledStore, snapshot: Option<&Snapshot>) -> Option<Generations> {
    let mut reader = GenerationsReader::new(snapshot);
    while let Some((snapshot, offset, space)) = reader.next_read() {
        let read = store.blocking_read_snapshot(snapshot, offset, space);
        reader.handle_read(read)?;
    }
    reader.finish()
}
