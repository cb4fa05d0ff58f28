//! The port on a TWAI controller of `esp-hal`, which is one for classic CAN.

use core::pin::pin;
use core::task::{Context, Poll, ready};

use embedded_can::Frame;
use esp_hal::twai::filter::SingleStandardFilter;
use esp_hal::twai::{BaudRate, EspTwaiError, EspTwaiFrame, Twai, TwaiConfiguration};
use esp_hal::{Async, Blocking};
use quoring::transport::can::{BusState, CanConfig, CanFrame, CanPort};

pub const BIT_RATE: BaudRate = BaudRate::B250K;
pub const BUS: CanConfig = CanConfig::standard(0x680, 250_000);

pub struct Port {
    twai: Twai<'static, Async>,
    is_recovering: bool,
}

impl Port {
    pub fn start(mut twai: TwaiConfiguration<'static, Blocking>) -> Self {
        // The data frames from 0x680 to 0x69F.
        twai.set_filter(const { SingleStandardFilter::new(b"110100xxxxx", b"0", [b"xxxxxxxx"; 2]) });
        Self { twai: twai.into_async().start(), is_recovering: false }
    }
}

impl CanPort for Port {
    // Not `transmit_async`, which aborts the frame when its future is dropped.
    fn poll_send(&mut self, _: &mut Context<'_>, frame: &CanFrame) -> Poll<()> {
        match <EspTwaiFrame as Frame>::new(frame.id(), frame.data()).map(|frame| self.twai.transmit(&frame)) {
            Some(Err(_)) => Poll::Pending,
            _ => Poll::Ready(()),
        }
    }

    fn poll_receive(&mut self, cx: &mut Context<'_>) -> Poll<CanFrame> {
        loop {
            let received = ready!(pin!(self.twai.receive_async()).poll(cx));
            match received {
                Ok(frame) => return Poll::Ready(CanFrame::new(Frame::id(&frame), Frame::data(&frame))),
                // The driver reports it for as long as it lasts.
                Err(EspTwaiError::BusOff) if self.twai.is_bus_off() => return Poll::Pending,
                Err(_) => {}
            }
        }
    }

    fn state(&mut self) -> BusState {
        let is_off = self.twai.is_bus_off();
        // Only once: each call begins the recovery again.
        if is_off && !self.is_recovering {
            self.twai.initiate_recovery();
        }
        self.is_recovering = is_off;
        match self.twai.transmit_error_count().max(self.twai.receive_error_count()) {
            _ if is_off => BusState::Off,
            128.. => BusState::Passive,
            _ => BusState::Active,
        }
    }
}
