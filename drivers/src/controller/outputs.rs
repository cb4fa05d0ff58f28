//! The frames that a board repeats.

use quoring_core::{Duration, Instant};

use super::inputs::{Input, InputKind};
use crate::engine::controller::FrameAddress;

/// The period of an output that is not repeated.
const ONCE: Duration = Duration(u64::MAX);

/// A periodic CAN frame for an actuator. Only the active board sends it, and a frame that would
/// arrive after a failover is withdrawn. The actuator must enter its safe state when the frames
/// stop.
///
/// Unless the log is in a separate flash bank, an erase can delay a frame, by up to 40 ms on an
/// STM32G0.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Output {
    pub(crate) address: FrameAddress,
    pub(crate) size: u8,
    pub(crate) period: Duration,
    /// The minimum interval, if a change is sent at once.
    pub(super) change_interval: Option<Duration>,
    is_live: bool,
}

impl Output {
    /// Creates a frame with `size` bytes: a classic one with up to 8, and otherwise
    /// [one of CAN FD](super::Memory::with_long_frames). An identifier above 0x7FF has 29 bits.
    #[must_use]
    pub const fn new(id: u32, size: u8, period: Duration) -> Self {
        Self { address: FrameAddress::of(id), size, period, change_interval: None, is_live: false }
    }

    /// Creates a frame that is not repeated, such as an NMT start, an SDO write or a drive's
    /// "enable". Send it with [`Cycle::send_once`](super::Cycle::send_once).
    #[must_use]
    pub const fn once(id: u32, size: u8) -> Self {
        Self::new(id, size, ONCE)
    }

    /// Also sends the frame as soon as its data changes, but at least `min_interval` after the last
    /// one. Of several changes within that interval, only the newest is sent. A board that has just
    /// become active sends at once.
    #[must_use]
    pub const fn on_change(self, min_interval: Duration) -> Self {
        Self { change_interval: Some(min_interval), ..self }
    }

    /// Lets all boards receive the frame, so that [`Cycle::last_sent`](super::Cycle::last_sent)
    /// returns the last one from any board. If you compute each frame from the last one, the value
    /// advances once for each frame, and continues across a failover without a jump. It never goes
    /// to flash, so it is lost if all boards lose power.
    ///
    /// ```
    /// # use quoring::{Duration, controller::{Cycle, Output}, typed::TypedState};
    /// const INTEGRAL: Output = Output::new(0x280, 4, Duration::from_millis(100)).live();
    /// const DRIVE: Output = Output::new(0x202, 2, Duration::from_millis(20)).live();
    ///
    /// fn regulate<S: TypedState>(cycle: &mut Cycle<S>, error: f32) {
    ///     let last = cycle.last_sent(INTEGRAL).map_or(0.0, f32::from_le_bytes);
    ///     let integral = (last + 0.1 * error).clamp(0.0, 255.0); // 0.1 s for each frame
    ///     cycle.set(INTEGRAL, &integral.to_le_bytes());
    ///
    ///     let alive = cycle.last_sent(DRIVE).map_or(0, |[_, alive]| (alive + 1) % 16);
    ///     cycle.set(DRIVE, &[(integral + 5.0 * error) as u8, alive]);
    /// }
    /// ```
    ///
    /// No device needs to read the frame. A board that has started or returned ranks last in a
    /// failover until it has received one, for up to three periods. A board that has missed frames
    /// continues from an older value, and a frame that is withdrawn leaves a step of two.
    ///
    /// The value does not advance while no board is active, so a total such as a charge or run time
    /// misses each gap. A counter differs in every frame, so [`on_change`](Self::on_change) would
    /// send it at the minimum interval.
    #[must_use]
    pub const fn live(self) -> Self {
        Self { is_live: true, ..self }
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

    pub(super) const fn is_repeated(&self) -> bool {
        self.period.0 != ONCE.0
    }

    /// Returns the input that receives the frames of a live output.
    pub(super) fn live_input(&self) -> Option<Input> {
        let input = Input::optional(0, self.size);
        let input = Input { address: self.address, kind: InputKind::Live, timeout: self.period, ..input };
        (self.is_live && self.is_repeated()).then_some(input)
    }
}

/// The state of an output.
#[derive(Clone, Copy, Default)]
pub(super) struct OutputSlot {
    /// Whether the product has set the data in its last call.
    pub(super) is_set: bool,
    /// Whether the port has taken a frame with this data, and the product has kept setting it.
    pub(super) is_sent: bool,
    /// When the next frame is due.
    pub(super) due: Instant,
}
