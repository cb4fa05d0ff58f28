//! Writes and erases for which the driver of the flash returns an error.
//!
//! Nothing of such an operation counts, and its page takes no write until it is erased. A page that
//! refuses again after that is worn. So a passing fault costs an erase, and a lasting one a page.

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
        if self.pages.get(number).health == Health::Good {
            self.pages.update(number, |page| page.health = Health::Refused);
            self.pages.set_state(number, state);
        } else {
            self.give_up(number, state)?;
        }
        Ok(Operation::Sync)
    }

    /// Handles a failed write or erase of a snapshot, which then cannot be finished.
    pub(super) fn handle_snapshot_refusal(&mut self, failure: Failure<M::Error>) -> Result<(), Failure<M::Error>> {
        self.count_refusal(failure)?;
        self.snapshots.spoil();
        let is_first = self.pages.snapshot_health == Health::Good;
        self.set_snapshot_health(if is_first { Health::Refused } else { Health::Worn })
    }

    /// Handles a failed operation of a write. If it returns `Ok`, the write goes on.
    pub(super) fn handle_failure(
        &mut self,
        operation: Operation,
        failure: Failure<M::Error>,
    ) -> Result<(), Failure<M::Error>> {
        let Operation::Erase = operation else { return Err(failure) };
        let number = self.io.erased_page();
        if number >= self.pages.len() {
            return self.handle_snapshot_refusal(failure);
        }
        if self.pages.get(number).health == Health::Good {
            return self.handle_refusal(failure, number, PageState::Stale).map(drop);
        }
        self.handle_refusal(failure, number, PageState::Worn).map(drop)?;
        // Recovery skips a page before the oldest one. Any other could hide later batches.
        let first_rank = self.pages.oldest().map_or(0, |oldest| self.pages.get(oldest).first_rank);
        match self.io.header(number)? {
            Some(Ok(header)) if header.last_rank >= first_rank => Err(self.worn_out()),
            _ => Ok(()),
        }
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
