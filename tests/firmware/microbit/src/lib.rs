//! Drivers for the BBC micro:bit, after the nRF51 Series Reference Manual, version 3.
#![no_std]

mod flash;
mod interrupts;
mod line;
mod random;
mod sleep;
mod time;
mod uart;

use quoring::ClusterId;

pub use self::flash::{Flash, Identity};
pub use self::line::Line;
pub use self::sleep::block_on;
pub use self::time::Timer;
pub use self::uart::{Receiver, Sender};

/// The id of the cluster.
pub const CLUSTER: ClusterId = ClusterId(0x5155_4F52);

/// The devices of the board.
#[derive(Debug)]
pub struct Board {
    /// The number of this node, and the cluster that it belongs to.
    pub identity: Identity,
    /// A random number that differs at each start.
    pub seed: u64,
    /// The flash memory for the log.
    pub flash: Flash,
    /// The receiving side of the serial line.
    pub receiver: Receiver,
    /// The sending side of the serial line.
    pub sender: Sender,
}

impl Board {
    /// Initializes the board. Call it once.
    #[must_use]
    pub fn take() -> Self {
        let (receiver, sender) = uart::start();
        // SAFETY: in `memory.x`, the program ends before these pages.
        let flash = unsafe { Flash::take() };
        Self { identity: Identity::read(), seed: random::number(), flash, receiver, sender }
    }
}
