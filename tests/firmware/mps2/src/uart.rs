//! Driver for the first serial line.

use core::convert::Infallible;
use core::future::poll_fn;
use core::task::Poll;

use embassy_sync::blocking_mutex::raw::CriticalSectionRawMutex;
use embassy_sync::pipe::Pipe;
use embassy_sync::waitqueue::CriticalSectionWaker;
use embedded_io_async::{ErrorType, Read, Write};

use crate::interrupts::Interrupt;

quoring_mmio::registers! {
    DATA = 0x4000_4000,
    STATE = 0x4000_4004,
    CONTROL = 0x4000_4008,
    INTERRUPTS = 0x4000_400C,
    DIVISOR = 0x4000_4010,
}

/// Bits of [`STATE`].
const TRANSMIT_FULL: u32 = 1;
const RECEIVE_FULL: u32 = 1 << 1;

/// Bits of [`CONTROL`].
const TRANSMIT: u32 = 1;
const RECEIVE: u32 = 1 << 1;
const TRANSMIT_INTERRUPT: u32 = 1 << 2;
const RECEIVE_INTERRUPT: u32 = 1 << 3;

/// Bits of [`INTERRUPTS`].
const TRANSMITTED: u32 = 1;
const RECEIVED: u32 = 1 << 1;

/// Received bytes that were not read yet. Further ones are lost if it is full.
static INPUT: Pipe<CriticalSectionRawMutex, 128> = Pipe::new();

/// The task that waits to send the next byte.
static SENDER: CriticalSectionWaker = CriticalSectionWaker::new();

/// The serial line, in both directions.
#[derive(Debug)]
pub struct Uart(());

impl Uart {
    /// Initializes the serial line. Call it once.
    pub(crate) fn take() -> Self {
        DIVISOR.write(25_000_000 / 115_200);
        CONTROL.write(TRANSMIT | RECEIVE | RECEIVE_INTERRUPT);
        // An unread byte would prevent further interrupts.
        DATA.read();
        Interrupt::Uart0Receive.enable();
        Interrupt::Uart0Transmit.enable();
        Self(())
    }
}

pub(crate) extern "C" fn on_receive() {
    INTERRUPTS.write(RECEIVED);
    while STATE.read() & RECEIVE_FULL != 0 {
        let _ = INPUT.try_write(&[DATA.read() as u8]);
    }
}

pub(crate) extern "C" fn on_transmit() {
    INTERRUPTS.write(TRANSMITTED);
    CONTROL.modify(|control| control & !TRANSMIT_INTERRUPT);
    SENDER.wake();
}

impl ErrorType for Uart {
    type Error = Infallible;
}

impl Read for Uart {
    async fn read(&mut self, bytes: &mut [u8]) -> Result<usize, Infallible> {
        Ok(INPUT.read(bytes).await)
    }
}

impl Write for Uart {
    async fn write(&mut self, bytes: &[u8]) -> Result<usize, Infallible> {
        for byte in bytes {
            poll_fn(|cx| {
                if STATE.read() & TRANSMIT_FULL == 0 {
                    return Poll::Ready(());
                }
                SENDER.register(cx.waker());
                critical_section::with(|_| CONTROL.modify(|control| control | TRANSMIT_INTERRUPT));
                // The line may have become free before the interrupt was enabled.
                if STATE.read() & TRANSMIT_FULL == 0 { Poll::Ready(()) } else { Poll::Pending }
            })
            .await;
            DATA.write(u32::from(*byte));
        }
        Ok(bytes.len())
    }

    async fn flush(&mut self) -> Result<(), Infallible> {
        Ok(())
    }
}
