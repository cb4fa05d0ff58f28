//! Connects the maintenance part with the board.

use quoring_core::{ClusterId, NodeSet};
use quoring_ports::Clock;

use super::binding::RustBinding;
use super::flash::LogFlash;
use super::{Board, Controller, Cycle};
use crate::parts::controller::{BEGIN, ERASE, ErrorCode, MaintenanceBinding};
use crate::repair::LogTag;
use crate::status::{Diagnosis, Health};
use crate::transport::can::CanPort;
use crate::typed::TypedState;

/// A button for the technician. It acts when it is released after 3 to 15 seconds, and only on a
/// board that has had no leader for 10 seconds.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
pub enum Button {
    /// On board 0 of a new machine, commissions the machine. On the only surviving board, rescues
    /// the machine, if all other slots contain blank spares.
    Begin,
    /// Erases a board, if it hears no other board or its node is not running.
    Erase,
}

impl<S: TypedState, B: Board, const BYTES: usize, const FRAME: usize, const PAGES: usize>
    Controller<'_, S, B, BYTES, FRAME, PAGES>
{
    /// Acts in the next cycle as if this button had been held, for a maintenance tool in place of
    /// the buttons. Call it only on an operator's direct request.
    pub const fn press(&mut self, button: Button) {
        self.pressed = match button {
            Button::Begin => BEGIN,
            Button::Erase => ERASE,
        };
    }
}

impl<'a, S: TypedState, B: Board, F, const BYTES: usize, const FRAME: usize, const PAGES: usize> MaintenanceBinding<'a>
    for RustBinding<'_, Controller<'a, S, B, BYTES, FRAME, PAGES>, F>
where
    F: FnOnce(&mut Cycle<'_, S>),
{
    type Flash = LogFlash<'a, B>;

    fn buttons(&mut self) -> u8 {
        let board = &mut self.controller.hardware.borrow_mut().board;
        BEGIN * u8::from(board.is_begin_pressed()) + ERASE * u8::from(board.is_erase_pressed())
    }

    fn health(&mut self, diagnosis: &mut Diagnosis) -> Option<Health> {
        self.controller.node.as_ref().map(|node| node.health(diagnosis))
    }

    fn tend_buses(&mut self) {
        // Some ports start the recovery from bus-off in this call.
        self.controller.hardware.borrow_mut().buses().for_each(|bus| _ = bus.port.state());
    }

    fn machine_id(&mut self) -> u32 {
        self.controller.launcher.config.cluster.0
    }

    fn set_machine_id(&mut self, id: u32) {
        self.controller.launcher.config.cluster = ClusterId(id);
    }

    fn seeds(&mut self) -> (u64, u32) {
        (self.controller.clock.seed(), self.controller.clock.board())
    }

    /// The log's flash excludes that page from the start.
    fn reserve_id_page(&mut self) -> Result<(), ErrorCode> {
        Ok(())
    }

    fn flash(&mut self) -> Result<Self::Flash, ErrorCode> {
        Ok(LogFlash(self.controller.hardware))
    }

    fn stop_node(&mut self) {
        self.controller.error = None;
        self.controller.launcher.stop(&mut self.controller.node);
    }

    fn continue_log(&mut self, tag: LogTag, voters: NodeSet) {
        self.controller.launcher.continue_log(tag, voters);
    }

    fn format_log(&mut self) -> bool {
        self.controller.launcher.format_log()
    }

    fn reset(&mut self) {
        self.controller.hardware.borrow_mut().board.reset();
    }
}
