//! The library's model of a CAN bus, and a driver for polled nodes on it.

use std::task::{Context, Poll};

use quoring::Clock;
pub use quoring::testing::can_bus::{
    Bus, BusController as Controller, BusPort as Port, Format, Noise, Order, Traffic, Wires, extended, nanoseconds,
    standard,
};
use quoring::transport::can::{BusState, CanFrame, CanPort};

use crate::{Processor, now};

/// The driver of a controller whose interrupts cause a poll of a polled node.
pub struct InterruptingPort {
    pub port: Port,
    pub processor: &'static Processor,
}

impl CanPort for InterruptingPort {
    fn poll_send(&mut self, _: &mut Context<'_>, frame: &CanFrame) -> Poll<()> {
        let interrupt = self.processor.interrupt();
        // After a driver has blocked, the frame must wait until the virtual time has caught up.
        if self.processor.now() > now() {
            interrupt.wake();
            return Poll::Pending;
        }
        self.port.poll_send(&mut Context::from_waker(&interrupt), frame)
    }

    fn poll_receive(&mut self, _: &mut Context<'_>) -> Poll<CanFrame> {
        self.port.poll_receive(&mut Context::from_waker(&self.processor.interrupt()))
    }

    fn state(&mut self) -> BusState {
        self.port.state()
    }
}
