//! Replay and all writes, as non-blocking steps.
//!
//! A step works until the medium has something slow to do, and returns that operation. The caller
//! awaits or polls it, and then calls the same function again, until that returns `None`.

use quoring_core::{EntryId, Recovery, Snapshot};
use quoring_ports::{Medium, SnapshotError, SnapshotPiece};

use super::buffers::Buffers;
use super::error::Error;
use super::failure::Failure;
use super::operation::Operation;
use super::page::Health;
use super::{EraseFrom, PagedLog, Phase};

/// The next operation of the medium, or `None` at the end.
pub(super) type Step<E> = Result<Option<Operation>, E>;

/// The state of a write or a replay between two of its steps.
#[derive(Clone, Copy, Debug)]
pub(super) struct StepProgress {
    pub(super) stage: Stage,
    /// The operation that a polled write waits for.
    pub(super) pending: Option<Operation>,
    /// The bytes of a batch that are durable.
    pub(super) durable: usize,
    /// The bytes after them that the current operation makes durable.
    pub(super) written: usize,
    /// The last entry of the log after the batch.
    pub(super) last: EntryId,
    /// The batch consists of entries that replace none, so they need not be counted one by one.
    pub(super) only_extends: bool,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Stage {
    New,
    Begun,
    /// The header of a snapshot or the mark of a blank medium was written, and is read back next.
    Checking,
    /// A blank medium has refused its mark, and a page was erased for it.
    ErasedForMark,
}

impl StepProgress {
    pub(super) const NEW: Self =
        Self { stage: Stage::New, pending: None, durable: 0, written: 0, last: EntryId::ZERO, only_extends: false };

    /// Returns whether the last maintenance has found something to do.
    pub(super) fn has_begun(&self) -> bool {
        self.stage != Stage::New
    }
}

impl<M: Medium, const MAX_PAGES: usize, const MAX_WORD: usize, const MAX_RECORD: usize, B: Buffers>
    PagedLog<M, MAX_PAGES, MAX_WORD, MAX_RECORD, B>
{
    /// Abandons any write, and prepares the steps of a replay.
    pub(super) const fn begin_replay(&mut self) {
        self.phase = Phase::Failed;
        self.progress.stage = Stage::New;
        self.progress.pending = None;
    }

    /// Prepares the steps of a write, or refuses it unless all earlier ones succeeded. Until its
    /// last step, all other writes are refused.
    pub(super) const fn begin_write(&mut self) -> Result<(), Failure<M::Error>> {
        match self.phase {
            Phase::Opened => Err(self.io.fail(Error::NotRecovered)),
            Phase::Failed => Err(self.io.fail(Error::Halted)),
            Phase::Running => {
                self.phase = Phase::Failed;
                self.progress.stage = Stage::New;
                Ok(())
            }
        }
    }

    pub(super) fn step_replay(&mut self, log: &mut Recovery) -> Step<Failure<M::Error>> {
        if self.progress.stage == Stage::New {
            // A cache may show data that a failed sync never wrote: it counts only when durable.
            return Ok(self.continue_with(Some(Operation::Sync)));
        }
        let has_new_mark = self.progress.stage == Stage::Checking;
        if self.find_pages(has_new_mark)? {
            return Ok(Some(self.mark_medium()?));
        }
        self.find_log(log)?;
        self.erase_from = match self.pages.newest() {
            Some(_) => EraseFrom::after((self.tail + self.io.format.page()) / 2),
            // A new log has its first page erased at once, but only at its very first start.
            None if has_new_mark => EraseFrom::at(0),
            None => EraseFrom::NEVER,
        };
        Ok(self.continue_with(None))
    }

    pub(super) fn step_append(&mut self, batch: &[u8]) -> Step<Failure<M::Error>> {
        if self.progress.stage == Stage::New {
            self.progress.durable = 0;
            // A refused batch has changed nothing.
            self.check(batch).inspect_err(|_| self.phase = Phase::Running)?;
        } else {
            self.check_new_page()?;
            self.count_written(batch)?;
        }
        let rest = batch.get(self.progress.durable..).unwrap_or_default();
        let operation = if rest.is_empty() { None } else { Some(self.write(rest)?) };
        Ok(self.continue_with(operation))
    }

    pub(super) fn step_maintenance(&mut self) -> Step<Failure<M::Error>> {
        if self.progress.stage == Stage::New {
            let operation = self.begin_maintenance()?;
            return Ok(self.continue_with(operation));
        }
        self.check_new_page()?;
        Ok(self.continue_with(None))
    }

    #[cfg_attr(target_pointer_width = "32", inline(never))]
    pub(super) fn step_begin_snapshot(&mut self, last: EntryId) -> Step<Failure<M::Error>> {
        let wipe = if self.progress.stage == Stage::New { self.snapshots.begin(&mut self.io, last)? } else { None };
        Ok(self.continue_with(wipe))
    }

    pub(super) fn step_write_snapshot(
        &mut self,
        last: EntryId,
        offset: u64,
        bytes: &[u8],
    ) -> Step<SnapshotError<Failure<M::Error>>> {
        let written = self.snapshots.write(&mut self.io, (last, offset), bytes);
        let erase = self.resume_after_refusal(written)?;
        Ok(self.continue_with(erase))
    }

    pub(super) fn step_finish_snapshot(&mut self, snapshot: &Snapshot) -> Step<SnapshotError<Failure<M::Error>>> {
        if self.progress.stage != Stage::Checking {
            self.progress.stage = Stage::Checking;
            let finished = self.snapshots.finish(&mut self.io, snapshot);
            return self.resume_after_refusal(finished).map(Some);
        }
        let is_right = self.snapshots.check(&mut self.io, snapshot)?;
        self.set_snapshot_health(if is_right { Health::Good } else { Health::Worn })?;
        self.phase = Phase::Running;
        if is_right { Ok(None) } else { Err(SnapshotError::Mismatch) }
    }

    /// Takes the next step of the up to three writes that a piece stands for.
    pub(super) fn step_piece(&mut self, piece: &SnapshotPiece<'_>) -> Step<SnapshotError<Failure<M::Error>>> {
        if self.progress.stage != Stage::Checking {
            if piece.offset == 0
                && let Some(wipe) = self.step_begin_snapshot(piece.snapshot.last)?
            {
                return Ok(Some(wipe));
            }
            // Each of the three ends like a write of its own, but this one continues.
            self.phase = Phase::Failed;
            let erase = self.step_write_snapshot(piece.snapshot.last, piece.offset, piece.bytes)?;
            if erase.is_some() || !piece.is_last {
                return Ok(erase);
            }
            self.phase = Phase::Failed;
        }
        self.step_finish_snapshot(piece.snapshot)
    }

    /// Ends a step. Without an operation it was the last one, and the log accepts writes again.
    const fn continue_with(&mut self, operation: Option<Operation>) -> Option<Operation> {
        match operation {
            Some(_) => self.progress.stage = Stage::Begun,
            None => self.phase = Phase::Running,
        }
        operation
    }

    /// Continues after a snapshot write that the log or the flash has refused. After a failure of
    /// the whole medium, the log stays halted.
    fn resume_after_refusal<T>(
        &mut self,
        written: Result<T, SnapshotError<M::Error>>,
    ) -> Result<T, SnapshotError<Failure<M::Error>>> {
        let refusal = match written.map_err(|error| error.map_store(Failure::Medium)) {
            Ok(written) => return Ok(written),
            Err(SnapshotError::Store(failure)) => {
                self.handle_snapshot_refusal(failure)?;
                SnapshotError::Mismatch
            }
            Err(refusal) => refusal,
        };
        self.phase = Phase::Running;
        Err(refusal)
    }
}
