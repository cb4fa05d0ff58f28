//! The frames that a board repeats.

use quoring_core::{Duration, Instant};

use crate::engine::controller::FrameAddress;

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
    /// Creates a frame with `size` bytes: a classic one with up to 8, and otherwise
    /// [one of CAN FD](super::Memory::with_long_frames). An identifier above 0x7FF has 29 bits.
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

    /// Sends the frame on [the second bus](super::Settings::with_second_bus).
    #[must_use]
    pub const fn on_second_bus(mut self) -> Self {
        self.address.bus = 1;
        self
    }
}

/// The state of an output.
#[derive(Clone, Copy, Default)]
pub(super) struct OutputSlot {
    /// Whether the product has set the data in its last call.
    pub(super) is_set: bool,
    /// When the next frame is due.
    pub(super) due: Instant,
}
