//! The faults that a test injects into boards and buses, and their repairs.

use std::cell::RefMut;
use std::rc::Rc;

use quoring_flash_log::mock::{MockFlash, Tear};

use super::{Machine, firmware};

impl<S> Machine<S> {
    /// Switches a board off.
    pub fn cut_power(&self, board: usize) {
        if let Some(task) = self.slot(board).task.take() {
            self.executor.kill(task);
            self.cabinet.stop(board);
            self.cabinet.incidents.borrow_mut().note_power_loss(board);
        }
    }

    /// Switches a board off in the middle of a flash write or erase, after `skip` words or pages.
    pub fn cut_power_in_write(&self, board: usize, skip: u64) {
        let tear = Tear::ALL[(self.cabinet.random() % Tear::ALL.len() as u64) as usize];
        self.slot(board).flash.borrow_mut().cut_after(skip, tear);
    }

    /// Switches a board on, and cancels a cut that has not happened yet.
    pub fn restore_power(&self, board: usize) {
        // The power may have failed within a cycle that has not ended.
        if !self.slot(board).flash.borrow().is_on() {
            self.cut_power(board);
        }
        self.slot(board).flash.borrow_mut().restore_power();
        if !self.has_power(board) {
            let task = firmware::power(Rc::clone(&self.cabinet), board);
            self.slot(board).task.set(Some(self.executor.spawn(task)));
        }
    }

    /// Pulls a board's CAN plug; with two buses, both plugs.
    pub fn unplug(&self, board: usize) {
        self.buses().for_each(|bus| self.unplug_from(board, bus));
    }

    /// Puts a board's plugs back.
    pub fn plug(&self, board: usize) {
        self.check_board(board);
        self.cabinet.cables.iter().for_each(|cable| cable.plug(board));
    }

    /// Pulls a board's plug from one bus: 0, or 1 for the second. [`plug`](Self::plug) undoes it.
    #[track_caller]
    pub fn unplug_from(&self, board: usize, bus: usize) {
        self.check_board(board);
        self.cabinet.cable(bus).unplug(board);
    }

    /// Cuts a bus, so that no board sends or receives on it: 0, or 1 for the second.
    #[track_caller]
    pub fn cut_bus(&self, bus: usize) {
        self.cabinet.cable(bus).cut();
    }

    /// Undoes [`cut_bus`](Self::cut_bus).
    #[track_caller]
    pub fn restore_bus(&self, bus: usize) {
        self.cabinet.cable(bus).restore();
    }

    /// Stops a board's program until its watchdog resets it.
    pub fn hang(&self, board: usize) {
        self.slot(board).is_hung.set(self.has_power(board));
    }

    /// Replaces a board with a blank spare, plugs that in, and switches it on. The spare has the
    /// firmware of the board that it replaces.
    pub fn replace(&self, board: usize) {
        self.cut_power(board);
        self.cabinet.insert_blank(board);
        self.restore_power(board);
    }

    /// Sets the id that a board reads at its next start.
    pub fn set_jumper(&self, board: usize, id: u8) {
        self.slot(board).jumper.set(id);
        self.cabinet.incidents.borrow_mut().note_jumper();
    }

    /// Returns the flash of a board. From then on, a halt that a faulty flash can cause on this
    /// board counts as injected, and does not fail the test.
    #[doc(hidden)]
    #[must_use]
    pub fn flash(&self, board: usize) -> RefMut<'_, MockFlash> {
        self.cabinet.incidents.borrow_mut().note_flash_access(board);
        self.slot(board).flash.borrow_mut()
    }

    /// Sets how many microseconds a board's clock counts in a second, from its next start on.
    #[doc(hidden)]
    pub fn set_clock_rate(&self, board: usize, rate: u64) {
        self.slot(board).clock_rate.set(rate.max(1));
    }
}
