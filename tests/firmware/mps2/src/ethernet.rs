//! Driver for the network chip, a LAN9118 of SMSC. It transfers frames through two FIFOs, word by
//! word.

use core::task::Context;

use embassy_net_driver::{Capabilities, Driver, HardwareAddress, LinkState, RxToken, TxToken};
use embassy_sync::waitqueue::CriticalSectionWaker;
use static_cell::ConstStaticCell;

use crate::interrupts::Interrupt;

quoring_mmio::registers! {
    RECEIVE_DATA = 0x4020_0000,
    TRANSMIT_DATA = 0x4020_0020,
    RECEIVE_STATUS = 0x4020_0040,
    INTERRUPT_CONFIG = 0x4020_0054,
    INTERRUPT_STATUS = 0x4020_0058,
    INTERRUPT_ENABLE = 0x4020_005C,
    FIFO_INTERRUPTS = 0x4020_0068,
    TRANSMIT_CONFIG = 0x4020_0070,
    RECEIVE_USED = 0x4020_007C,
    TRANSMIT_FREE = 0x4020_0080,
    MAC_COMMAND = 0x4020_00A4,
    MAC_DATA = 0x4020_00A8,
}

/// Interrupts: a frame was received; there is space for a frame to send.
const RECEIVED: u32 = 1 << 3;
const SPACE: u32 = 1 << 9;

/// Bytes of the checksum after each received frame.
const CHECK: usize = 4;

/// Registers of the MAC. They are accessed through two other registers.
const MAC_CONTROL: u32 = 1;
const MAC_ADDRESS_HIGH: u32 = 2;
const MAC_ADDRESS_LOW: u32 = 3;

/// Bytes of the largest frame, more than the node ever sends.
const LARGEST: usize = 608;
const _: () = assert!(LARGEST.is_multiple_of(4), "the FIFOs transfer whole words");
const _: () = assert!(LARGEST >= 14 + 576, "IPv4 needs packets of 576 bytes after a header of 14");

/// Bytes that a frame needs in the transmit FIFO, including its two commands.
const SPACE_FOR_ONE: u32 = LARGEST as u32 + 8;

static RECEIVER: CriticalSectionWaker = CriticalSectionWaker::new();
static SENDER: CriticalSectionWaker = CriticalSectionWaker::new();

/// The network chip.
#[derive(Debug)]
pub struct Lan9118 {
    address: [u8; 6],
    received: &'static mut [u8; LARGEST],
    sent: &'static mut [u8; LARGEST],
}

impl Lan9118 {
    /// Initializes the chip. Call it once.
    pub(crate) fn take() -> Self {
        let [a, b, c, d] = mac_read(MAC_ADDRESS_LOW).to_le_bytes();
        let [e, f, ..] = mac_read(MAC_ADDRESS_HIGH).to_le_bytes();
        // Enable the transmitter, and discard its status messages, so that they never block it.
        TRANSMIT_CONFIG.write(1 << 1 | 1 << 2);
        // Full duplex; enable transmitter and receiver.
        mac_write(MAC_CONTROL, 1 << 20 | 1 << 3 | 1 << 2);
        // Interrupt at the first received frame, and when there is space for a whole frame, in
        // blocks of 64 bytes.
        FIFO_INTERRUPTS.write(SPACE_FOR_ONE.div_ceil(64) << 24);
        INTERRUPT_STATUS.write(u32::MAX);
        INTERRUPT_ENABLE.write(RECEIVED);
        // Push-pull, active high, enabled.
        INTERRUPT_CONFIG.write(1 << 8 | 1 << 4 | 1);
        Interrupt::Ethernet.enable();
        /// The buffers are aligned, so that frames are copied word by word.
        #[repr(align(4))]
        struct Buffers([[u8; LARGEST]; 2]);
        static BUFFERS: ConstStaticCell<Buffers> = ConstStaticCell::new(Buffers([[0; LARGEST]; 2]));
        let [received, sent] = &mut BUFFERS.take().0;
        Self { address: [a, b, c, d, e, f], received, sent }
    }

    /// Returns the Ethernet address from the chip's EEPROM.
    pub const fn address(&self) -> [u8; 6] {
        self.address
    }
}

pub(crate) extern "C" fn on_frame() {
    let status = INTERRUPT_STATUS.read();
    INTERRUPT_STATUS.write(status);
    if status & RECEIVED != 0 {
        RECEIVER.wake();
    }
    if status & SPACE != 0 {
        INTERRUPT_ENABLE.write(RECEIVED);
        SENDER.wake();
    }
}

impl Driver for Lan9118 {
    type RxToken<'a> = ReceivedFrame<'a>;
    type TxToken<'a> = TransmitSlot<'a>;

    fn receive(&mut self, cx: &mut Context<'_>) -> Option<(ReceivedFrame<'_>, TransmitSlot<'_>)> {
        // Register the waker before the second check, so that no frame is missed.
        if !has_frame() {
            RECEIVER.register(cx.waker());
            if !has_frame() {
                return None;
            }
        }
        if !has_space(cx) {
            return None;
        }
        Some((ReceivedFrame(self.received), TransmitSlot(self.sent)))
    }

    fn transmit(&mut self, cx: &mut Context<'_>) -> Option<TransmitSlot<'_>> {
        has_space(cx).then_some(TransmitSlot(self.sent))
    }

    /// Always returns `Up`. A frame that is sent without a cable is lost like any other.
    fn link_state(&mut self, _: &mut Context<'_>) -> LinkState {
        LinkState::Up
    }

    fn capabilities(&self) -> Capabilities {
        let mut capabilities = Capabilities::default();
        capabilities.max_transmission_unit = LARGEST;
        capabilities
    }

    fn hardware_address(&self) -> HardwareAddress {
        HardwareAddress::Ethernet(self.address)
    }
}

/// A received frame in the FIFO.
#[derive(Debug)]
pub struct ReceivedFrame<'a>(&'a mut [u8; LARGEST]);

impl RxToken for ReceivedFrame<'_> {
    /// Passes the frame to `take`. A frame that is too long is passed without bytes.
    fn consume<R, F: FnOnce(&mut [u8]) -> R>(self, take: F) -> R {
        let len = (RECEIVE_STATUS.read() >> 16 & 0x3FFF) as usize;
        let (places, _) = self.0.as_chunks_mut::<4>();
        let mut places = places.iter_mut();
        // Read all words, even those that do not fit the buffer. Skipping the rest would take the
        // chip some time, and does not work for the shortest frames.
        for _ in 0..len.div_ceil(4) {
            let word = RECEIVE_DATA.read().to_le_bytes();
            if let Some(place) = places.next() {
                *place = word;
            }
        }
        let frame = len.checked_sub(CHECK).filter(|len| *len <= LARGEST).unwrap_or_default();
        take(self.0.get_mut(..frame).unwrap_or_default())
    }
}

/// Space for a frame in the transmit FIFO.
#[derive(Debug)]
pub struct TransmitSlot<'a>(&'a mut [u8; LARGEST]);

impl TxToken for TransmitSlot<'_> {
    /// Sends the frame that `make` writes. It must not be longer than the largest frame.
    fn consume<R, F: FnOnce(&mut [u8]) -> R>(self, len: usize, make: F) -> R {
        let len = len.min(LARGEST);
        let made = make(self.0.get_mut(..len).unwrap_or_default());
        // One buffer, which is the first and the last one of its frame.
        TRANSMIT_DATA.write(1 << 13 | 1 << 12 | len as u32);
        TRANSMIT_DATA.write(len as u32);
        let (words, _) = self.0.as_chunks::<4>();
        words.iter().take(len.div_ceil(4)).for_each(|word| TRANSMIT_DATA.write(u32::from_le_bytes(*word)));
        made
    }
}

fn has_frame() -> bool {
    RECEIVE_USED.read() >> 16 & 0xFF != 0
}

/// Returns whether there is space for a frame. If not, the task is woken when there is.
fn has_space(cx: &Context<'_>) -> bool {
    let fits = || TRANSMIT_FREE.read() & 0xFFFF >= SPACE_FOR_ONE;
    fits() || {
        SENDER.register(cx.waker());
        critical_section::with(|_| INTERRUPT_ENABLE.write(RECEIVED | SPACE));
        fits()
    }
}

const BUSY: u32 = 1 << 31;
const READ: u32 = 1 << 30;

fn mac_read(register: u32) -> u32 {
    MAC_COMMAND.write(BUSY | READ | register);
    while MAC_COMMAND.read() & BUSY != 0 {}
    MAC_DATA.read()
}

fn mac_write(register: u32, value: u32) {
    MAC_DATA.write(value);
    MAC_COMMAND.write(BUSY | register);
    while MAC_COMMAND.read() & BUSY != 0 {}
}
