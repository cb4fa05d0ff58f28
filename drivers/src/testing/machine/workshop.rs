//! Used boards, faulty buttons and frame loss, for tests of the repair procedures.

use quoring_flash_log::mock::MockFlash;

use super::Machine;
use crate::controller::Button;

/// A board that was taken out of a [`Machine`], with the contents of its flash.
#[derive(Debug)]
pub struct UsedBoard {
    flash: MockFlash,
    uid: u64,
}

impl<S> Machine<S> {
    /// Replaces a board with a blank spare, and returns the old board.
    #[doc(hidden)]
    #[must_use]
    pub fn take_out(&self, board: usize) -> UsedBoard {
        self.cut_power(board);
        let slot = self.slot(board);
        let used = UsedBoard { flash: slot.flash.borrow().clone(), uid: slot.uid.get() };
        self.replace(board);
        used
    }

    /// Replaces a board with a used one from any slot of any machine, plugs that in, and switches
    /// it on. A log of another history needs an [observer](Self::observe) that exempts it.
    #[doc(hidden)]
    pub fn put_in(&self, board: usize, used: UsedBoard) {
        self.cut_power(board);
        self.cabinet.insert_blank(board);
        let slot = self.slot(board);
        slot.flash.replace(used.flash);
        slot.uid.set(used.uid);
        slot.is_used.set(true);
        self.restore_power(board);
    }

    /// Closes the contacts of these buttons of a board, and opens the others.
    #[doc(hidden)]
    pub fn set_buttons(&self, board: usize, down: &[Button]) {
        self.slot(board).held.replace(down.to_vec());
    }

    /// Lets each board miss one of so many frames, and receive as many twice; 0 for none.
    #[doc(hidden)]
    pub fn set_frame_loss(&self, one_in: usize) {
        for cable in &self.cabinet.cables {
            let noise = &mut cable.bus.wires().noise;
            (noise.lost, noise.doubled) = (one_in, one_in);
        }
    }
}
