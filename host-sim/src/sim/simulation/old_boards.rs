//! Boards and witnesses that were replaced, and are put back with their old flash. The board that
//! makes way for one may return later, too.
//!
//! An old board must not count if a later one has had its seat. Only generations can ensure that.
//! So a board stays away if its successor has recovered without a new generation.

use super::Simulation;
use crate::Fault;
use crate::sim::checker::RemovedBoard;
use crate::sim::faults::{Injection, MILLISECOND, SECOND};
use crate::sim::node::ChipContents;
use crate::sim::world::{Micros, SimEvent};

/// The flash of a board that was removed, and what the checkers know of it.
pub(super) type OldBoard = (ChipContents, RemovedBoard);

impl Simulation {
    /// Switches the board of `node` off. Keeps it if it has a seat, and schedules a return.
    pub(super) fn remove_board(&mut self, node: usize) {
        self.switch_off(node);
        let chip = self.world.chips[node].borrow();
        let may_return = self.plan.boards.has_returns && !chip.is_failing() && !self.has_prepared_spare(node);
        let Some(board) = self.world.checkers.borrow().seated_board(node).filter(|_| may_return) else { return };
        self.slots[node].old_boards.push((chip.contents(), board));
        let injection = Injection::ReturnBoard { outage: self.prng.octaves(100, 400 * MILLISECOND) };
        let absence = self.prng.octaves(200 * MILLISECOND, 4 * SECOND);
        self.world.schedule_after(absence, SimEvent::Injection(node, injection));
    }

    /// Puts one of the old boards of `node` in the place of its present one.
    pub(super) fn return_board(&mut self, node: usize, outage: Micros) {
        let place = self.prng.below(self.slots[node].old_boards.len() as u64) as usize;
        if self.slots[node].old_boards.is_empty() || !self.may_lose_log(node) {
            return;
        }
        // The last write of the present board may give it the seat.
        self.remove_board(node);
        self.world.schedule_after(outage, SimEvent::NodeStart(node));
        let (flash, board) = self.slots[node].old_boards.swap_remove(place);
        if !self.world.checkers.borrow().may_return(node, &board) || self.could_elect_old_board(board.members(), node) {
            // The present board starts again.
            self.slots[node].old_boards.clear();
            return;
        }
        let is_witness = self.world.witness == Some(node);
        self.world.count_fault(if is_witness { Fault::OldWitnesses } else { Fault::OldBoards });
        self.exchange_flash(node, Some(flash), "that of an old board");
        self.world.checkers.borrow_mut().on_board_returned(node, board);
    }
}
