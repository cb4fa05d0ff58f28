//! A port on the TWAI controllers of ESP32 chips. It is a macro, because only a program can depend
//! on the driver of its chip.

/// Defines a module with a [`CanPort`](crate::transport::can::CanPort) on a TWAI controller of
/// `esp-hal` 1.2, for classic CAN.
///
/// ```ignore
/// quoring::transport::can::twai_port!(twai);
///
/// let mut can = TwaiConfiguration::new(p.TWAI0, p.GPIO4, p.GPIO5, BaudRate::B250K, Normal);
/// can.set_filter(const { SingleStandardFilter::new(b"110100xxxxx", b"0", [b"xxxxxxxx"; 2]) });
/// let port = twai::Port::start(can);
/// ```
///
/// That filter accepts the identifiers from 0x680 to 0x69F. The port starts the recovery from
/// bus-off. It wakes no task when the controller can take a frame, so the bus is up to half a frame
/// idle between two frames of a message.
///
/// With `twai_port!(twai, withdraws from TWAI0)`, the port can also
/// [`Withdraw`](crate::transport::can::Withdraw) frames. Name the controller that it runs on.
#[doc(hidden)]
#[macro_export]
macro_rules! __twai_port {
    ($module:ident, withdraws from $controller:ident) => {
        $crate::__twai_port!($module);

        impl $crate::transport::can::Withdraw for $module::Port {
            fn is_sending(&mut self) -> bool {
                ::esp_hal::peripherals::$controller::regs().status().read().tx_buf_st().bit_is_clear()
            }

            fn withdraw(&mut self) {
                ::esp_hal::peripherals::$controller::regs().cmd().write(|command| command.abort_tx().set_bit());
            }
        }
    };
    ($module:ident) => {
        mod $module {
            use ::core::pin::pin;
            use ::core::task::{Context, Poll, ready};

            use ::esp_hal::twai::{EspTwaiError, EspTwaiFrame, Twai, TwaiConfiguration};
            use ::esp_hal::{Async, Blocking};
            use $crate::dependencies::embedded_can::Frame;
            use $crate::transport::can::{BusState, CanFrame, CanPort};

            /// The port on a TWAI controller.
            pub struct Port {
                twai: Twai<'static, Async>,
                is_recovering: bool,
            }

            impl Port {
                /// Starts the controller.
                pub fn start(twai: TwaiConfiguration<'static, Blocking>) -> Self {
                    Self { twai: twai.into_async().start(), is_recovering: false }
                }
            }

            impl CanPort for Port {
                // Not `transmit_async`, which aborts the frame when its future is dropped.
                fn poll_send(&mut self, _: &mut Context<'_>, frame: &CanFrame) -> Poll<()> {
                    let frame = <EspTwaiFrame as Frame>::new(frame.id(), frame.data());
                    match frame.map(|frame| self.twai.transmit(&frame)) {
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
                    // Only once: each call starts the recovery again.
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
        }
    };
}
