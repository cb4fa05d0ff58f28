//! The port on an FDCAN controller of `embassy-stm32`.

use core::task::{Context, Poll, ready};

use embassy_stm32::can::config::{GlobalFilter, TxBufferMode};
use embassy_stm32::can::enums::BusErrorMode;
use embassy_stm32::can::filter::{Action, Filter, FilterType, StandardFilterSlot};
use embassy_stm32::can::frame::{FdFrame, Header};
use embassy_stm32::can::{BufferedCanFd, CanConfigurator, RxFdBuf, TxFdBuf};
use quoring::transport::can::{BusState, CanConfig, CanFrame, CanPort};

const FIRST_ID: u16 = 0x680;
const BIT_RATE: u32 = 500_000;
pub const BUS: CanConfig = CanConfig::standard(FIRST_ID, BIT_RATE).with_fd();

pub struct Port(BufferedCanFd<'static, 2, 16>);

impl Port {
    pub fn start(mut can: CanConfigurator<'static>, (tx, rx): &'static mut (TxFdBuf<2>, RxFdBuf<16>)) -> Self {
        // By default, frames overtake each other, and those of all devices are received.
        let config = can.config().set_tx_buffer_mode(TxBufferMode::Fifo);
        can.set_config(config.set_global_filter(GlobalFilter::reject_all()));
        let filter = FilterType::BitMask { filter: FIRST_ID, mask: CanConfig::MASK as u16 & 0x7FF };
        can.properties().set_standard_filter(StandardFilterSlot::_0, Filter { filter, action: Action::StoreInFifo0 });
        can.set_bitrate(BIT_RATE);
        can.set_fd_data_bitrate(2_000_000, true);
        Self(can.into_normal_mode().buffered_fd(tx, rx))
    }
}

impl CanPort for Port {
    fn poll_send(&mut self, cx: &mut Context<'_>, frame: &CanFrame) -> Poll<()> {
        // Only this header switches to the bit rate for data.
        let header = Header::new_fd(frame.id(), frame.data().len() as u8, false, true);
        let Ok(frame) = FdFrame::new(header, frame.data()) else { return Poll::Ready(()) };
        while self.0.writer().try_write(frame).is_err() {
            ready!(self.0.writer().poll_ready_to_send(cx));
        }
        Poll::Ready(())
    }

    fn poll_receive(&mut self, cx: &mut Context<'_>) -> Poll<CanFrame> {
        loop {
            // The controllers repeat a frame after a bus error.
            if let Ok(envelope) = ready!(self.0.reader().poll_receive(cx)) {
                return Poll::Ready(CanFrame::new(*envelope.frame.id(), envelope.frame.data()));
            }
        }
    }

    fn state(&mut self) -> BusState {
        match self.0.properties().bus_error_mode() {
            BusErrorMode::ErrorActive => BusState::Active,
            BusErrorMode::ErrorPassive => BusState::Passive,
            BusErrorMode::BusOff => BusState::Off, // the driver starts the recovery
        }
    }
}
