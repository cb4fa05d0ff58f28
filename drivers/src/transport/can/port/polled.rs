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
/// blocks, for example to erase flash, the controller can overflow; the nodes repeat what is lost.
///
/// For the MCP2515, add [`one_at_a_time`](Self::one_at_a_time). The port can [`Withdraw`] frames if
/// the driver can.
///
/// This is the link of one of three nodes, with messages of 256 bytes and a key:
///
/// ```
/// use quoring::Config;
/// use quoring::clock::{OnBoard, embassy::EmbassyClock};
/// use quoring::mutex::CriticalSectionRawMutex as Mutex;
/// use quoring::transport::Transport;
/// use quoring::transport::can::{BusState, Can, CanBuffers, CanConfig, PolledPort, SealedCan};
/// use quoring::transport::sealed::SipMac;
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
/// This needs its feature `unstable-pac`, and the crates `embedded-can` and `nb`. In a main loop,
/// call `open` with `plain::block_on`.
///
/// ```ignore
/// use core::convert::Infallible;
///
/// use embassy_stm32::can::filter::Mask32;
/// use embassy_stm32::can::{BufferedCanRx, Can, Fifo, Frame, RxBuf};
/// use embassy_stm32::pac::CAN1;
/// use quoring::transport::can::{BusState, PolledPort};
///
/// /// Keeps the whole driver, because dropping it resets the controller.
/// pub struct BxCan(Can<'static>, BufferedCanRx<'static, 32>);
///
/// impl embedded_can::nb::Can for BxCan {
///     type Frame = Frame;
///     type Error = Infallible;
///
///     fn transmit(&mut self, frame: &Frame) -> nb::Result<Option<Frame>, Infallible> {
///         self.0.try_write(frame).map(|_| None).map_err(|_| nb::Error::WouldBlock)
///     }
///
///     fn receive(&mut self) -> nb::Result<Frame, Infallible> {
///         self.1.try_read().map(|received| received.frame).map_err(|_| nb::Error::WouldBlock)
///     }
/// }
///
/// pub async fn open(mut can: Can<'static>, queue: &'static mut RxBuf<32>) -> PolledPort<BxCan> {
///     can.modify_filters().enable_bank(0, Fifo::Fifo0, Mask32::accept_all());
///     can.set_bitrate(250_000);
///     can.set_tx_fifo_scheduling(true);
///     // In this version, `set_automatic_retransmit(true)` does the opposite of its name.
///     CAN1.mcr().modify(|control| control.set_nart(false));
///     CAN1.mcr().modify(|control| control.set_abom(true)); // recovers from bus-off
///     can.enable().await;
///     let receiver = can.split().1.buffered(queue);
///     PolledPort::new(BxCan(can, receiver), |_| match CAN1.esr().read() {
///         errors if errors.boff() => BusState::Off,
///         errors if errors.epvf() => BusState::Passive,
///         _ => BusState::Active,
///     })
/// }
/// ```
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
    /// the MCP2515. Without it, they lose a message whenever the bus delays its frames.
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
