//! What a test can learn about the boards.

use std::string::String;
use std::vec::Vec;
use std::{fmt, format};

use quoring_core::{Role, Status};

use super::Machine;
use super::cabinet::BoardSlot;
use super::firmware::Observed;
use crate::Duration;
use crate::controller::Report;
use crate::status::Health;

impl<S> Machine<S> {
    /// Returns the active board.
    #[must_use]
    pub fn active(&self) -> Option<usize> {
        let holds_lease = |slot: &BoardSlot| slot.observed.get().is_some_and(|seen| self.now() < seen.lease_end);
        let successor = self.cabinet.actuators.borrow().successor();
        successor.filter(|board| holds_lease(self.slot(*board)) && !self.slot(*board).is_hung.get())
    }

    /// Returns what is wrong with a board; `None` if it is off or has not finished a cycle. A halt
    /// or a warning that it has returned no longer fails the test, on any board.
    #[must_use]
    pub fn report(&self, board: usize) -> Option<Report> {
        self.slot(board).report.get().inspect(|report| self.cabinet.incidents.borrow_mut().acknowledge(report))
    }

    /// Returns the last health frame of a board, on either bus. A witness sends none.
    #[must_use]
    pub fn health(&self, board: usize) -> Option<Health> {
        let health = self.slot(board).health.get()?;
        if health.role == Role::Halted {
            self.cabinet.incidents.borrow_mut().acknowledge_stop(board);
        }
        Some(health)
    }

    /// Returns whether a board is switched on.
    #[must_use]
    pub fn has_power(&self, board: usize) -> bool {
        self.slot(board).task.get().is_some()
    }

    /// Returns the election timeout of the boards.
    #[must_use]
    #[track_caller]
    pub fn election_timeout(&self) -> Duration {
        self.any_board().election_timeout
    }

    /// Returns the boards' [worst-case failover time](crate::controller::Controller::longest_gap).
    #[must_use]
    #[track_caller]
    pub fn longest_gap(&self) -> Duration {
        self.any_board().longest_gap
    }

    /// Returns the status of a board's node.
    #[doc(hidden)]
    #[must_use]
    pub fn status(&self, board: usize) -> Option<Status> {
        self.slot(board).observed.get()?.status
    }

    #[track_caller]
    fn any_board(&self) -> Observed {
        self.cabinet.slots.iter().find_map(|slot| slot.observed.get()).expect("a board must be running")
    }

    fn describe(&self, board: usize) -> String {
        let (slot, is_active) = (self.slot(board), self.active() == Some(board));
        let unplugged = Vec::from_iter(self.cabinet.cables.iter().map(|cable| cable.is_unplugged(board)));
        let notes = [
            (is_active, " (active)"),
            (self.cabinet.witness == Some(board), " (witness)"),
            (!unplugged.contains(&false), " (unplugged)"),
            (unplugged == [true, false], " (unplugged from bus 0)"),
            (unplugged == [false, true], " (unplugged from bus 1)"),
            (slot.is_hung.get(), " (hung)"),
        ];
        let notes = String::from_iter(notes.iter().filter(|(applies, _)| *applies).map(|(_, note)| *note));
        match self.report(board) {
            Some(report) => format!("board {board}{notes}: {report}"),
            None if self.has_power(board) => format!("board {board}{notes}: it is starting"),
            None => format!("board {board}{notes}: it is off"),
        }
    }
}

/// One line for each board, with its report, one for each earlier halt or state warning that the
/// test has not seen, and one for each bus that is cut.
impl<S> fmt::Display for Machine<S> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.boards().try_for_each(|board| writeln!(f, "{}", self.describe(board)))?;
        f.write_str(&self.cabinet.incidents.borrow_mut().take_unseen())?;
        let mut cut = self.buses().filter(|bus| self.cabinet.cable(*bus).is_cut());
        cut.try_for_each(|bus| writeln!(f, "bus {bus} is cut"))
    }
}
