//! Drivers for the BBC micro:bit, after the nRF51 Series Reference Manual, version 3.
#![no_std]

#[cfg(feature = "node")]
mod executor;
mod flash;
mod interrupts;
#[cfg(feature = "node")]
mod line;
mod random;
mod sleep;
#[cfg(feature = "node")]
mod time;
mod uart;

use quoring::ClusterId;

#[cfg(feature = "node")]
pub use self::executor::{forever, run};
pub use self::flash::{Flash, Identity};
#[cfg(feature = "node")]
pub use self::line::{Client, Line};
pub use self::sleep::block_on;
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
        #[cfg(feature = "node")]
        time::start();
        let (receiver, sender) = uart::start();
        Self { identity: Identity::read(), seed: random::number(), flash: Flash::take(), receiver, sender }
    }
}
