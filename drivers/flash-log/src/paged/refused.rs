//! Writes and erases for which the flash driver returns an error.
//!
//! Such an operation counts as not done, and its page gets no write until it is erased. A page that
//! fails again after that is worn. So a transient fault costs an erase, and a permanent one a page.
//!
//! An erase that has cleared too little gets a second attempt, too. If that fails as well, the
//! cause is the page size or a write protection, and the log stops.

use quoring_ports::Medium;

use super::PagedLog;
use super::buffers::Buffers;
use super::error::Error;
use super::failure::Failure;
use super::operation::Operation;
use super::page::{Health, PageState};

/// The most refusals between two durable batches. With more, the medium has failed as a whole.
const MAX_REFUSALS: u8 = 16;

impl<M: Medium, const MAX_PAGES: usize, const MAX_WORD: usize, const MAX_RECORD: usize, B: Buffers>
    PagedLog<M, MAX_PAGES, MAX_WORD, MAX_RECORD, B>
{
    /// Handles a failed write or erase of a log page, which gets this `state`.
    pub(super) fn handle_refusal(
        &mut self,
        failure: Failure<M::Error>,
        number: usize,
        state: PageState,
    ) -> Result<Operation, Failure<M::Error>> {
        self.count_refusal(failure)?;
        self.set_page_health(number, self.pages.get(number).health.after_failure(), state)?;
        Ok(Operation::Sync)
    }

    /// Handles a failed write or erase of a snapshot, which then cannot be finished.
    pub(super) fn handle_snapshot_refusal(&mut self, failure: Failure<M::Error>) -> Result<(), Failure<M::Error>> {
        self.count_refusal(failure)?;
        self.spoil_snapshot()
    }

    /// Handles a failed operation of a write. If it returns `Ok`, the write continues.
    pub(super) fn handle_failure(
        &mut self,
        operation: Operation,
        failure: Failure<M::Error>,
    ) -> Result<(), Failure<M::Error>> {
        let Operation::Erase = operation else { return Err(failure) };
        let number = self.io.erased_page();
        let is_in_log = number < self.pages.len();
        let health = if is_in_log { self.pages.get(number).health } else { self.pages.snapshot_health };
        let is_first = health == Health::Good;
        if !(is_first && self.io.has_erased_too_little(&failure)) {
            self.count_refusal(failure)?;
        }
        if !is_in_log {
            return self.spoil_snapshot();
        }
        if is_first {
            return self.set_page_health(number, Health::Refused, PageState::Stale);
        }
        self.give_up(number, PageState::Worn)?;
        // Replay skips a page before the oldest one. Any other could hide later batches.
        let first_rank = self.pages.oldest().map_or(0, |oldest| self.pages.get(oldest).first_rank);
        match self.io.header(number)? {
            Some(Ok(header)) if header.last_rank >= first_rank => Err(self.worn_out()),
            _ => Ok(()),
        }
    }

    /// Ends the snapshot that is being written, and notes the failure of its pages.
    fn spoil_snapshot(&mut self) -> Result<(), Failure<M::Error>> {
        self.snapshots.spoil();
        self.set_snapshot_health(self.pages.snapshot_health.after_failure())
    }

    /// Fails unless another attempt makes sense: the error is that of flash which still answers.
    fn count_refusal(&mut self, failure: Failure<M::Error>) -> Result<(), Failure<M::Error>> {
        let is_flash = self.io.format.geometry.erased.is_some();
        if matches!(failure, Failure::Noted) || !is_flash || !self.io.answers() {
            return Err(failure);
        }
        self.refusals += 1;
        if self.refusals > MAX_REFUSALS { Err(self.io.fail(Error::Refusing)) } else { Ok(()) }
    }
}
