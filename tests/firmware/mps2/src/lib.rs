//! Drivers for the MPS2 board with the AN385 image. This library does not depend on Quoring.
#![no_std]

pub mod dual_timer;
mod ethernet;
mod executor;
mod flash;
pub mod interrupt_executor;
mod interrupts;
pub mod pulse;
mod time;
mod uart;

pub use self::ethernet::{Lan9118, ReceivedFrame, TransmitSlot};
pub use self::executor::run;
pub use self::flash::{Flash, Identity, LAST_WRITE};
pub use self::time::ticks;
pub use self::uart::Uart;

/// The devices that a node uses.
#[derive(Debug)]
pub struct Board {
    /// The network chip. Its address contains the number of the node.
    pub ethernet: Lan9118,
    /// The flash memory.
    pub flash: Flash,
    /// The serial number and the key of the machine.
    pub identity: Identity,
    /// The client line.
    pub line: Uart,
}

/// Executes a marker instruction. It does nothing on a chip, but tests can observe it in the
/// emulator.
pub fn mark() {
    // SAFETY: this instruction has no effect.
    unsafe { core::arch::asm!("hint.w #0x51", options(nomem, nostack, preserves_flags)) };
}

impl Board {
    /// Initializes the board. Call it once.
    #[must_use]
    pub fn take() -> Self {
        time::start();
        Self { ethernet: Lan9118::take(), flash: Flash::take(), identity: Identity::read(), line: Uart::take() }
    }
}
