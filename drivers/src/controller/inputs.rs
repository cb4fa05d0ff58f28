//! The frames that a product reads.

use quoring_core::Duration;

use crate::engine::controller::{Checks, FrameAddress, InputFacts, InputHistory};

/// A periodic CAN frame that the product reads, such as that of a sensor.
///
/// An identifier above 0x7FF has 29 bits. `size` is the number of bytes that the product needs, up
/// to 8, or 64 [with CAN FD](super::Memory::with_long_frames): a shorter frame is ignored. Give a
/// `timeout` at least three periods of the frame.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Input {
    pub(crate) address: FrameAddress,
    pub(crate) size: u8,
    pub(super) kind: InputKind,
    pub(super) timeout: Duration,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum InputKind {
    Optional,
    Required,
    Monitored,
    Command,
}

impl Input {
    /// An input that the outputs depend on: a board that misses it for `timeout` is unhealthy, and
    /// another board takes over.
    #[must_use]
    pub const fn required(id: u32, size: u8, timeout: Duration) -> Self {
        Self { kind: InputKind::Required, timeout, ..Self::optional(id, size) }
    }

    /// A board that misses this input for `timeout` stays healthy, but yields to one that receives
    /// all monitored inputs. Check [`Cycle::is_missing`](super::Cycle::is_missing) before you use
    /// it.
    #[must_use]
    pub const fn monitored(id: u32, size: u8, timeout: Duration) -> Self {
        Self { kind: InputKind::Monitored, timeout, ..Self::optional(id, size) }
    }

    /// This input has no effect on which board is active.
    #[must_use]
    pub const fn optional(id: u32, size: u8) -> Self {
        Self { address: FrameAddress::of(id), size, kind: InputKind::Optional, timeout: Duration::ZERO }
    }

    /// Uses the extended frame format even for an identifier up to 0x7FF.
    #[must_use]
    pub const fn extended(mut self) -> Self {
        self.address.is_extended = true;
        self
    }

    /// Receives the frame on [the second bus](super::Settings::with_second_bus).
    #[must_use]
    pub const fn on_second_bus(mut self) -> Self {
        self.address.bus = 1;
        self
    }
}

/// What a board has received of an input.
#[derive(Clone, Copy)]
pub(super) struct InputSlot {
    pub(super) input: Input,
    /// The age as of the last check.
    pub(super) age: Option<Duration>,
    /// The frames since the product's last cycle.
    pub(super) count: u32,
    pub(super) history: InputHistory,
    /// Whether a frame has arrived since the last check.
    pub(super) is_unchecked: bool,
    last_size: Option<u8>,
}

impl InputSlot {
    pub(super) fn new(input: Input) -> Self {
        let history = InputHistory::default();
        Self { input, age: None, count: 0, history, is_unchecked: false, last_size: None }
    }

    /// Stores the data of a frame in `row`. Returns `false` if the frame is too short.
    pub(super) fn hear(&mut self, data: &[u8], row: &mut [u8]) -> bool {
        self.last_size = Some(data.len() as u8);
        let Some(data) = data.get(..self.input.size.into()) else { return false };
        crate::plain::copy(data, row);
        (self.count, self.is_unchecked) = (self.count.saturating_add(1), true);
        true
    }

    pub(super) fn check(&mut self, checks: &mut Checks) {
        let Input { address, size, kind, timeout } = self.input;
        let facts = InputFacts {
            frame: address,
            size,
            timeout: matches!(kind, InputKind::Required | InputKind::Monitored).then_some(timeout),
            is_monitored: kind == InputKind::Monitored,
            is_command: kind == InputKind::Command,
            has_frame: core::mem::take(&mut self.is_unchecked),
            // The size of a command input is only a minimum, so longer frames are not an error.
            last_size: self.last_size.filter(|last| kind != InputKind::Command || *last < size),
        };
        self.age = checks.check_input(&facts, &mut self.history);
    }
}
