//! The frames that a product reads.

use core::cell::Cell;

use quoring_core::Duration;

use super::filters::{IdMask, all_bits};
use crate::engine::controller::{Checks, FrameAddress, InputFacts, InputHistory, MissingInputUse};

/// A periodic CAN frame that the product reads, such as that of a sensor.
///
/// An identifier above 0x7FF has 29 bits. `size` is the number of bytes that the product needs, up
/// to 8, or 64 [with CAN FD](super::Memory::with_long_frames): a shorter frame is ignored. Give a
/// `timeout` at least three periods of the frame.
///
/// An input keeps only its newest frame. For an event, add a [`CommandInput`](super::CommandInput),
/// which may have the same identifier. For an alarm that must never be lost, also latch it on each
/// board: keep the pins off, and submit its command until the state shows it.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Input {
    pub(crate) address: FrameAddress,
    pub(crate) size: u8,
    pub(super) kind: InputKind,
    /// For a live output, its period.
    pub(super) timeout: Duration,
    pub(super) mask: u32,
    pub(crate) page: Page,
}

/// The frames whose data byte at `position` equals `value` in the bits of `mask`.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) struct Page {
    position: u8,
    mask: u8,
    value: u8,
}

impl Page {
    const ALL: Self = Self { position: 0, mask: 0, value: 0 };

    pub(crate) fn contains(self, data: &[u8]) -> bool {
        self == Self::ALL || data.get(usize::from(self.position)).is_some_and(|byte| byte & self.mask == self.value)
    }
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum InputKind {
    Optional,
    Required,
    Monitored,
    Command,
    /// The frames of a live output, from any board.
    Live,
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
        let (kind, timeout) = (InputKind::Optional, Duration::ZERO);
        Self { address: FrameAddress::of(id), size, kind, timeout, mask: u32::MAX, page: Page::ALL }
    }

    /// Compares only these bits of the identifier. [`Cycle::id`](super::Cycle::id) returns the
    /// identifier of the last frame. Frames from all matching senders overwrite each other.
    ///
    /// A J1939 receiver must ignore the priority, and the source address can change at run time:
    ///
    /// ```
    /// # use quoring::{Duration, controller::Input};
    /// const EEC1: Input = Input::required(0x0CF0_0400, 8, Duration::from_millis(100));
    /// const ANY_PRIORITY: Input = EEC1.with_mask(0x03FF_FFFF);
    /// const ANY_SENDER: Input = EEC1.with_mask(0x03FF_FF00);
    /// ```
    #[must_use]
    pub const fn with_mask(self, mask: u32) -> Self {
        Self { mask, ..self }
    }

    /// Receives one page of a multiplexed frame: the frames with `data[position] & mask == value`.
    /// Declare an input for each page, with its own size and timeout.
    ///
    /// ```
    /// # use quoring::{Duration, controller::Input};
    /// const TIMEOUT: Duration = Duration::from_secs(3);
    /// const CELLS: Input = Input::required(0x1A0, 8, TIMEOUT).with_page(0, 0xFF, 1);
    /// const TEMPERATURES: Input = Input::optional(0x1A0, 3).with_page(0, 0xFF, 2);
    /// ```
    #[must_use]
    pub const fn with_page(self, position: u8, mask: u8, value: u8) -> Self {
        Self { page: Page { position, mask, value }, ..self }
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

    /// Returns whether the identifier of a frame matches.
    pub(crate) const fn accepts(&self, frame: FrameAddress) -> bool {
        let FrameAddress { id, is_extended, bus } = self.address;
        (id ^ frame.id) & self.mask == 0 && is_extended == frame.is_extended && bus == frame.bus
    }

    /// Returns whether the settings must not list both inputs: they are the same, or one frame
    /// would become two commands.
    pub(super) fn conflicts_with(&self, other: &Self) -> bool {
        let is_same = (self.mask, self.page) == (other.mask, other.page);
        self.with_mask(self.mask & other.mask).accepts(other.address) && (is_same || self.kind == InputKind::Command)
    }

    /// Returns whether a frame of this size can be on the page.
    pub(super) fn has_valid_page(&self) -> bool {
        self.page == Page::ALL || self.page.position < self.size && self.page.value & !self.page.mask == 0
    }

    pub(super) fn filter(&self) -> Option<IdMask> {
        Some(IdMask { id: self.address.can_id()?, mask: self.mask & all_bits(self.address.is_extended) })
    }
}

/// What a board has received of an input.
pub(super) struct InputSlot {
    pub(super) input: Input,
    /// The age as of the last check.
    pub(super) age: Option<Duration>,
    /// The frames since the product's last cycle.
    pub(super) count: u32,
    /// The identifier of the last frame.
    pub(super) id: u32,
    pub(super) history: InputHistory,
    /// Whether a frame has arrived since the last check.
    pub(super) is_unchecked: bool,
    /// Asking for one missing input does not excuse reading another one.
    pub(super) missing_use: Cell<MissingInputUse>,
    last_size: Option<u8>,
}

impl InputSlot {
    pub(super) fn new(input: Input) -> Self {
        let (history, missing_use) = (InputHistory::default(), Cell::default());
        Self { input, age: None, count: 0, id: 0, history, is_unchecked: false, missing_use, last_size: None }
    }

    /// Stores the data of a frame in `row`. Returns `false` if the frame is too short.
    pub(super) fn hear(&mut self, id: u32, data: &[u8], row: &mut [u8]) -> bool {
        self.last_size = Some(data.len() as u8);
        let Some(data) = data.get(..self.input.size.into()) else { return false };
        crate::plain::copy(data, row);
        (self.id, self.count, self.is_unchecked) = (id, self.count.saturating_add(1), true);
        true
    }

    pub(super) fn check(&mut self, checks: &mut Checks) {
        let Input { address, size, kind, timeout, .. } = self.input;
        let facts = InputFacts {
            frame: address,
            size,
            timeout: matches!(kind, InputKind::Required | InputKind::Monitored).then_some(timeout),
            is_monitored: kind == InputKind::Monitored,
            is_command: kind == InputKind::Command,
            live_period: (kind == InputKind::Live).then_some(timeout),
            has_frame: core::mem::take(&mut self.is_unchecked),
            // The size of a command input is only a minimum, so longer frames are not an error.
            last_size: self.last_size.filter(|last| kind != InputKind::Command || *last < size),
        };
        self.age = checks.check_input(&facts, &mut self.history);
    }
}
