//! The frames that a board repeats.

use quoring_core::{Duration, Instant};

use super::{Board, DATA};
use crate::engine::controller::FrameAddress;
use crate::transport::can::{CanFrame, NotSent};

/// A periodic CAN frame for an actuator. Only the active board sends it, and a frame that would
/// arrive after a failover is withdrawn. The actuator must enter its safe state when the frames
/// stop.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Output {
    pub(crate) address: FrameAddress,
    pub(crate) size: u8,
    pub(crate) period: Duration,
}

impl Output {
    /// Creates a classic frame with `size` bytes, up to 8. An identifier above 0x7FF has 29 bits.
    #[must_use]
    pub const fn new(id: u32, size: u8, period: Duration) -> Self {
        Self { address: FrameAddress::of(id), size, period }
    }

    /// Uses the extended frame format even for an identifier up to 0x7FF.
    #[must_use]
    pub const fn extended(mut self) -> Self {
        self.address.is_extended = true;
        self
    }
}

/// The state of an output.
#[derive(Clone, Copy, Default)]
pub(super) struct OutputSlot {
    /// What the product has set in this cycle.
    pub(super) data: Option<[u8; DATA]>,
    pub(super) repeater: Repeater,
}

/// When a periodic frame is next due.
#[derive(Clone, Copy, Default)]
pub(super) struct Repeater {
    pub(super) due: Instant,
}

impl Repeater {
    /// Sends the frame if it is due. It stays due while the CAN controller is full.
    pub(super) fn send(
        &mut self,
        board: &mut impl Board,
        frame: &CanFrame,
        now: Instant,
        end: Instant,
        period: Duration,
    ) {
        if now >= self.due && board.send_until(frame, end) != Err(NotSent::Full) {
            self.due = now + period;
        }
    }
}
