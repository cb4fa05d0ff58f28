//! The frames that a board repeats.

use quoring_core::{Duration, Instant};

use super::{Board, DATA};
use crate::engine::controller::{Frame, FrameAddress};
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
    pub(super) data: [u8; DATA],
    /// Whether the product has set the data in its last call.
    pub(super) is_set: bool,
    /// When the next frame is due.
    pub(super) due: Instant,
}

/// Passes a frame to the board. Returns `None` if it has no such bus or identifier.
pub(super) fn send(board: &mut impl Board, frame: &Frame<'_>, end: Instant) -> Option<Result<(), NotSent>> {
    let id = frame.address.can_id().filter(|_| frame.address.bus == 0)?;
    Some(board.send_until(&CanFrame::new(id, frame.data), end))
}
