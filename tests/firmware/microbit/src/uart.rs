//! Driver for the serial line at 115,200 baud, with a buffer in each direction.

use core::cell::RefCell;
use core::convert::Infallible;
use core::future::poll_fn;
use core::iter::from_fn;
use core::task::Poll;

use critical_section::Mutex;
use embassy_sync::waitqueue::CriticalSectionWaker;
use embedded_io_async::{ErrorType, Read, Write};
use heapless::Deque;

use crate::interrupts::Interrupt;

quoring_mmio::registers! {
    STARTRX = 0x4000_2000,
    STARTTX = 0x4000_2008,
    RXDRDY = 0x4000_2108,
    TXDRDY = 0x4000_211C,
    INTENSET = 0x4000_2304,
    INTENCLR = 0x4000_2308,
    ENABLE = 0x4000_2500,
    PSELTXD = 0x4000_250C,
    PSELRXD = 0x4000_2514,
    RXD = 0x4000_2518,
    TXD = 0x4000_251C,
    BAUDRATE = 0x4000_2524,
    OUTSET = 0x5000_0508,
    DIRSET = 0x5000_0518,
    PIN_CNF_RX = 0x5000_0764,
}

const ON: u32 = 4;
const BAUD_115200: u32 = 0x01D7_E000;
/// The pins that are connected to the USB interface.
const TX_PIN: u32 = 24;
const RX_PIN: u32 = 25;
/// Bits of the interrupt registers.
const ON_RXDRDY: u32 = 1 << 2;
const ON_TXDRDY: u32 = 1 << 7;

/// Size of the receive buffer. When it is full, the sender must wait.
const RECEIVED: usize = 192;
/// Size of the send buffer.
const SENDING: usize = 64;
/// The byte between two frames.
const DELIMITER: u8 = 0;

static BUFFERS: Mutex<RefCell<Buffers>> =
    Mutex::new(RefCell::new(Buffers { received: Deque::new(), sending: Deque::new(), is_sending: false }));
static READER: CriticalSectionWaker = CriticalSectionWaker::new();
static WRITER: CriticalSectionWaker = CriticalSectionWaker::new();

struct Buffers {
    received: Deque<u8, RECEIVED>,
    sending: Deque<u8, SENDING>,
    /// Whether a byte is being sent.
    is_sending: bool,
}

/// The receiving side.
#[derive(Debug)]
pub struct Receiver(());

/// The sending side.
#[derive(Debug)]
pub struct Sender(());

/// Initializes the serial line.
pub(crate) fn start() -> (Receiver, Sender) {
    // Configure an output that idles high, and an input.
    OUTSET.write(1 << TX_PIN);
    DIRSET.write(1 << TX_PIN);
    PIN_CNF_RX.write(0);
    PSELTXD.write(TX_PIN);
    PSELRXD.write(RX_PIN);
    BAUDRATE.write(BAUD_115200);
    ENABLE.write(ON);
    STARTTX.write(1);
    STARTRX.write(1);
    INTENSET.write(ON_RXDRDY | ON_TXDRDY);
    Interrupt::Uart0.enable();
    (Receiver(()), Sender(()))
}

fn with<R>(act: impl FnOnce(&mut Buffers) -> R) -> R {
    critical_section::with(|cs| act(&mut BUFFERS.borrow(cs).borrow_mut()))
}

impl Buffers {
    /// Reads all received bytes. Returns whether to wake the reader.
    fn receive(&mut self) -> bool {
        let mut ready = false;
        while RXDRDY.read() != 0 {
            if self.received.is_full() {
                // Further bytes wait in the chip, and then at the sender.
                INTENCLR.write(ON_RXDRDY);
                return true;
            }
            RXDRDY.write(0);
            let byte = RXD.read() as u8;
            let _ = self.received.push_back(byte);
            // Do not wake the reader for each byte, which would be costly. A frame has about fifty.
            ready |= byte == DELIMITER || self.received.len() >= RECEIVED / 2;
        }
        ready
    }

    /// Sends the next byte after the previous one. Returns whether to wake the writer.
    fn sent(&mut self) -> bool {
        if TXDRDY.read() == 0 {
            return false;
        }
        TXDRDY.write(0);
        self.is_sending = false;
        self.send();
        self.sending.len() == SENDING / 2 || self.sending.is_empty()
    }

    fn send(&mut self) {
        if !self.is_sending
            && let Some(byte) = self.sending.pop_front()
        {
            self.is_sending = true;
            TXD.write(byte.into());
        }
    }
}

pub(crate) extern "C" fn on_byte() {
    let (received, sent) = with(|buffers| (buffers.receive(), buffers.sent()));
    if received {
        READER.wake();
    }
    if sent {
        WRITER.wake();
    }
}

impl ErrorType for Receiver {
    type Error = Infallible;
}

impl Read for Receiver {
    async fn read(&mut self, buffer: &mut [u8]) -> Result<usize, Infallible> {
        let read = poll_fn(|cx| {
            READER.register(cx.waker());
            let read = with(|buffers| {
                let received = from_fn(|| buffers.received.pop_front());
                let read = buffer.iter_mut().zip(received).map(|(place, byte)| *place = byte).count();
                if read > 0 {
                    INTENSET.write(ON_RXDRDY);
                }
                read
            });
            if read > 0 { Poll::Ready(read) } else { Poll::Pending }
        });
        Ok(read.await)
    }
}

impl ErrorType for Sender {
    type Error = Infallible;
}

impl Write for Sender {
    async fn write(&mut self, bytes: &[u8]) -> Result<usize, Infallible> {
        let written = poll_fn(|cx| {
            WRITER.register(cx.waker());
            let written = with(|buffers| {
                let taken = bytes.iter().take_while(|byte| buffers.sending.push_back(**byte).is_ok()).count();
                buffers.send();
                taken
            });
            if written > 0 || bytes.is_empty() { Poll::Ready(written) } else { Poll::Pending }
        });
        Ok(written.await)
    }

    /// Returns at once. Buffered bytes will be sent, because the line never waits for the receiver.
    async fn flush(&mut self) -> Result<(), Infallible> {
        Ok(())
    }
}
