//! The CAN driver of a board.

use std::rc::Rc;
use std::task::{Context, Poll, ready};

use super::chip::{Chip, Effect};
use crate::testing::can_bus::{BusPort, Format};
use crate::transport::can::{BusState, CanConfig, CanFrame, CanPort, Withdraw};

pub(super) struct ChipPort {
    pub(super) chip: Rc<Chip>,
    /// The number of its bus.
    pub(super) bus: usize,
    pub(super) port: BusPort,
    pub(super) config: CanConfig,
}

impl ChipPort {
    /// Returns how many frames the program has sent that are not in their mailboxes yet.
    fn delayed(&self) -> usize {
        self.chip.effects.borrow().iter().filter(|(_, effect)| self.is_own(effect)).count()
    }

    const fn is_own(&self, effect: &Effect) -> bool {
        matches!(effect, Effect::Send(bus, ..) if *bus == self.bus)
    }
}

impl CanPort for ChipPort {
    fn poll_send(&mut self, cx: &mut Context<'_>, frame: &CanFrame) -> Poll<()> {
        let fits = frame.data().len() <= self.config.frame_size();
        assert!(fits, "the controller sends a long frame on a classic bus, which is a bug in Quoring");
        ready!(self.port.poll_space(cx));
        if self.delayed() >= self.port.bus.controller(self.port.place).free_mailboxes() {
            return Poll::Pending;
        }
        let format = if self.config.may_be_classic(frame) { Format::Classic } else { self.port.format };
        self.chip.cause(Effect::Send(self.bus, *frame, format));
        Poll::Ready(())
    }

    fn poll_receive(&mut self, cx: &mut Context<'_>) -> Poll<CanFrame> {
        self.port.poll_receive(cx)
    }

    fn state(&mut self) -> BusState {
        self.port.state()
    }
}

impl Withdraw for ChipPort {
    fn is_sending(&mut self) -> bool {
        self.delayed() > 0 || self.port.bus.controller(self.port.place).is_sending()
    }

    fn withdraw(&mut self) {
        self.chip.effects.borrow_mut().retain(|(_, effect)| !self.is_own(effect));
        self.port.bus.controller(self.port.place).take_waiting();
    }
}
