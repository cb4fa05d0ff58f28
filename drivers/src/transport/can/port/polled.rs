//! A port for drivers without interrupts.

use core::task::{Context, Poll};

use embedded_can::Frame;

use super::{BusState, CanFrame, CanPort};

/// How many errors and remote frames are skipped in one call. A driver may report an error for as
/// long as it lasts.
const SKIPPED: usize = 4;

/// The port of a driver that is not async and implements [`embedded_can::nb::Can`], for classic
/// CAN.
///
/// The transport asks the driver twice in the time of a frame, so the clock must tick that fast.
/// Such drivers send the lowest identifier first, so the node uses only one. While another task
/// blocks, for instance to erase flash, the controller can overflow; the nodes repeat what is lost.
#[derive(Debug)]
pub struct PolledPort<D> {
    driver: D,
    state: fn(&mut D) -> BusState,
}

impl<D> PolledPort<D> {
    /// Creates the port. `state` returns the error state of the controller, and starts the recovery
    /// from bus-off if the controller does not do so itself.
    pub const fn new(driver: D, state: fn(&mut D) -> BusState) -> Self {
        Self { driver, state }
    }
}

impl<D: embedded_can::nb::Can> CanPort for PolledPort<D> {
    const KEEPS_ORDER: bool = false;

    const WAKES: bool = false;

    fn poll_send(&mut self, _: &mut Context<'_>, frame: &CanFrame) -> Poll<()> {
        match D::Frame::new(frame.id(), frame.data()).map(|frame| self.driver.transmit(&frame)) {
            Some(Err(nb::Error::WouldBlock)) => Poll::Pending,
            // After an error the frame is lost.
            _ => Poll::Ready(()),
        }
    }

    fn poll_receive(&mut self, _: &mut Context<'_>) -> Poll<CanFrame> {
        for _ in 0..SKIPPED {
            match self.driver.receive() {
                Ok(frame) if frame.is_data_frame() => return Poll::Ready(CanFrame::new(frame.id(), frame.data())),
                Err(nb::Error::WouldBlock) => break,
                Ok(_) | Err(nb::Error::Other(_)) => {}
            }
        }
        Poll::Pending
    }

    fn state(&mut self) -> BusState {
        (self.state)(&mut self.driver)
    }
}
