//! A polled driver for the UART of QEMU's micro:bit, which needs no pins and no baud rate.

use cortex_m::{asm, interrupt};

quoring_mmio::registers! {
    STARTRX = 0x4000_2000,
    STARTTX = 0x4000_2008,
    RXDRDY = 0x4000_2108,
    TXDRDY = 0x4000_211C,
    INTENSET = 0x4000_2304,
    ENABLE = 0x4000_2500,
    RXD = 0x4000_2518,
    TXD = 0x4000_251C,
    NVIC_ENABLE = 0xE000_E100,
    NVIC_CLEAR_PENDING = 0xE000_E280,
}

const ON: u32 = 4;
const ON_RXDRDY: u32 = 1 << 2;
const INTERRUPT: u32 = 1 << 2;

pub(crate) fn start() {
    ENABLE.write(ON);
    STARTTX.write(1);
    STARTRX.write(1);
    // The interrupt has no handler. It only ends a sleep.
    interrupt::disable();
    INTENSET.write(ON_RXDRDY);
    NVIC_ENABLE.write(INTERRUPT);
}

/// Fills `bytes`, and sleeps while it waits for them.
pub(crate) fn read(bytes: &mut [u8]) {
    for byte in bytes {
        while RXDRDY.read() == 0 {
            asm::wfi();
            NVIC_CLEAR_PENDING.write(INTERRUPT);
        }
        RXDRDY.write(0);
        *byte = RXD.read() as u8;
    }
}

pub(crate) fn write(bytes: &[u8]) {
    for &byte in bytes {
        TXD.write(byte.into());
        while TXDRDY.read() == 0 {}
        TXDRDY.write(0);
    }
}
