//! A port for drivers without interrupts.

use core::task::{Context, Poll};

use embedded_can::Frame;

use super::shared::Withdraw;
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
///
/// For the MCP2515, add [`one_at_a_time`](Self::one_at_a_time). The port can [`Withdraw`] frames if
/// the driver can.
///
/// This is the link of one of three nodes, with messages of 256 bytes and a key:
///
/// ```
/// use quoring::clock::{OnBoard, embassy::EmbassyClock};
/// use quoring::mutex::CriticalSectionRawMutex as Mutex;
/// use quoring::transport::can::{BusState, Can, CanBuffers, CanConfig, PolledPort, SealedCan};
/// use quoring::transport::sealed::SipMac;
/// use quoring::{Config, Transport};
///
/// const BUS: CanConfig = CanConfig::standard(0x680, 250_000);
///
/// fn open(
///     driver: impl embedded_can::nb::Can + 'static,
///     clock: OnBoard<EmbassyClock>,
///     config: &Config,
///     buffers: &'static mut CanBuffers<256, 2>,
///     key: [u8; 16],
/// ) -> impl Transport {
///     // The function should return the real error state of the controller.
///     let port = PolledPort::new(driver, |_driver| BusState::Active);
///     let can = Can::<Mutex, _, _>::new(port, clock, config, BUS, buffers).expect("settings");
///     SealedCan::<_, _, _, 2>::new(can, clock, config, SipMac, key).expect("a key")
/// }
/// ```
///
/// # The bxCAN of `embassy-stm32` 0.6
/// Implement the trait for a wrapper, whose methods call `try_write` of the driver's `CanTx` and
/// `try_read` of a `BufferedCanRx`. `receive` may return `WouldBlock` for any error.
///
/// - Call `set_tx_fifo_scheduling(true)` and `enable`, in a main loop with `plain::block_on`.
/// - Keep the driver after `split`, because dropping it resets the controller.
/// - Clear `NART` and set `ABOM` in the register `MCR` yourself. In that version,
///   `set_automatic_retransmit(true)` does the opposite of its name.
#[derive(Debug)]
pub struct PolledPort<D> {
    driver: D,
    state: fn(&mut D) -> BusState,
    is_sending: fn(&mut D) -> bool,
    /// Whether the driver has refused the last frame with an error.
    has_failed: bool,
    failed_writes: u32,
}

impl<D> PolledPort<D> {
    /// Creates the port. `state` returns the error state of the controller, and starts the recovery
    /// from bus-off if the controller does not do so itself.
    pub const fn new(driver: D, state: fn(&mut D) -> BusState) -> Self {
        Self { driver, state, is_sending: |_| false, has_failed: false, failed_writes: 0 }
    }

    /// Gives the controller no frame while `is_sending` says that another one waits in it.
    ///
    /// This is for controllers that change the order of frames with the same identifier, such as
    /// the MCP2515. Without it, they lose a message whenever the bus holds up its frames.
    ///
    /// With the crate `mcp25xx`, let `is_sending` return `txreq0()` of `read_status()`.
    #[must_use]
    pub const fn one_at_a_time(mut self, is_sending: fn(&mut D) -> bool) -> Self {
        self.is_sending = is_sending;
        self
    }
}

impl<D: embedded_can::nb::Can> CanPort for PolledPort<D> {
    const KEEPS_ORDER: bool = false;

    const WAKES: bool = false;

    fn poll_send(&mut self, _: &mut Context<'_>, frame: &CanFrame) -> Poll<()> {
        if (self.is_sending)(&mut self.driver) {
            return Poll::Pending;
        }
        self.has_failed = match D::Frame::new(frame.id(), frame.data()).map(|frame| self.driver.transmit(&frame)) {
            Some(Err(nb::Error::WouldBlock)) => return Poll::Pending,
            Some(Ok(_)) => false,
            Some(Err(nb::Error::Other(_))) | None => true,
        };
        self.failed_writes = self.failed_writes.wrapping_add(self.has_failed.into());
        Poll::Ready(())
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
        let state = (self.state)(&mut self.driver);
        if self.has_failed && state == BusState::Active { BusState::Failed } else { state }
    }

    fn failed_writes(&self) -> u32 {
        self.failed_writes
    }
}

impl<D: Withdraw> Withdraw for PolledPort<D> {
    fn is_sending(&mut self) -> bool {
        self.driver.is_sending()
    }

    fn withdraw(&mut self) {
        self.driver.withdraw();
    }
}
