//! The frames that a product reads.

mod history;
mod mailbox;
mod slot;

use quoring_core::Duration;

pub use self::mailbox::{InputMailbox, InputReceiver, ReceivedFrame};
pub use self::slot::{InputSlot, InputState};
pub(super) use self::slot::{begin_control, check, end_control};
use super::identifiers::FrameAddress;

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
    /// For a live output, its period. For a command input, its expiry, or 0 for the default.
    pub(super) timeout: Duration,
    pub(super) mask: u32,
    pub(crate) page: Page,
    /// Whether it is a command input whose lost frames cause no stop.
    pub(super) may_be_lost: bool,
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

    /// Returns whether a frame can be on both pages.
    const fn overlaps(self, other: Self) -> bool {
        self.position != other.position || (self.value ^ other.value) & self.mask & other.mask == 0
    }

    pub(crate) fn contains(self, data: &[u8]) -> bool {
        self == Self::ALL || data.get(usize::from(self.position)).is_some_and(|byte| byte & self.mask == self.value)
    }
}

/// What the frames of an input mean to the controller.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum InputKind {
    /// See [`Input::optional`].
    Optional,
    /// See [`Input::required`].
    Required,
    /// See [`Input::monitored`].
    Monitored,
    /// Each frame becomes a command.
    Command,
    /// The frames of a live output, from any board.
    Live,
}

impl InputKind {
    /// Returns whether such an input has a timeout, after which it is missing.
    pub(super) const fn has_timeout(self) -> bool {
        matches!(self, Self::Optional | Self::Required | Self::Monitored)
    }
}

impl Input {
    /// An input that the outputs depend on: a board that misses it for `timeout` is unhealthy, and
    /// another board takes over.
    #[must_use]
    pub const fn required(id: u32, size: u8, timeout: Duration) -> Self {
        Self::of_kind(InputKind::Required, FrameAddress::of(id), size, timeout)
    }

    /// A board that misses this input for `timeout` stays healthy, but yields to one that misses
    /// fewer monitored inputs. Check [`Cycle::is_missing`](super::Cycle::is_missing) before you use
    /// it.
    #[must_use]
    pub const fn monitored(id: u32, size: u8, timeout: Duration) -> Self {
        Self::of_kind(InputKind::Monitored, FrameAddress::of(id), size, timeout)
    }

    /// This input is missing after `timeout`, but that has no effect on which board is active.
    /// Check [`Cycle::is_missing`](super::Cycle::is_missing) before you use it.
    #[must_use]
    pub const fn optional(id: u32, size: u8, timeout: Duration) -> Self {
        Self::of_kind(InputKind::Optional, FrameAddress::of(id), size, timeout)
    }

    /// Creates any input, for a binding.
    #[doc(hidden)]
    #[must_use]
    #[inline]
    pub const fn of_kind(kind: InputKind, address: FrameAddress, size: u8, timeout: Duration) -> Self {
        Self { address, size, kind, timeout, mask: u32::MAX, page: Page::ALL, may_be_lost: false }
    }

    /// Sets whether the lost frames of a command input are harmless, for a binding.
    #[doc(hidden)]
    #[must_use]
    pub const fn with_harmless_loss(self, may_be_lost: bool) -> Self {
        Self { may_be_lost, ..self }
    }

    /// Returns whether its frames belong into the port's FIFO for commands, for a binding.
    #[doc(hidden)]
    #[must_use]
    pub const fn uses_command_fifo(&self) -> bool {
        matches!(self.kind, InputKind::Command) && !self.may_be_lost
    }

    /// Compares only these bits of the identifier. [`Cycle::id`](super::Cycle::id) returns the
    /// identifier of the last frame. Frames from all matching senders overwrite each other. The
    /// identifiers of the product's outputs are left out.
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
    /// const TEMPERATURES: Input = Input::optional(0x1A0, 3, TIMEOUT).with_page(0, 0xFF, 2);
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

    /// Returns whether it is a command input that would cause a stop in a gap of this length.
    #[doc(hidden)]
    #[must_use]
    pub fn expires_within(&self, gap: Duration) -> bool {
        self.uses_command_fifo() && self.timeout != Duration::ZERO && self.timeout < gap
    }

    /// Returns whether the identifier of a frame matches.
    #[doc(hidden)]
    #[inline]
    pub const fn accepts(&self, frame: FrameAddress) -> bool {
        let FrameAddress { id, is_extended, bus } = self.address;
        (id ^ frame.id) & self.mask == 0 && is_extended == frame.is_extended && bus == frame.bus
    }

    /// Returns whether several identifiers match.
    pub(super) const fn has_mask(&self) -> bool {
        self.filter().1 != self.address.all_bits()
    }

    /// Returns whether the settings must not list both inputs: they are the same, or one frame
    /// would become two commands.
    pub(super) fn conflicts_with(&self, other: &Self) -> bool {
        let is_same = (self.mask, self.page) == (other.mask, other.page);
        let is_ambiguous = self.kind == InputKind::Command && self.page.overlaps(other.page);
        self.with_mask(self.mask & other.mask).accepts(other.address) && (is_same || is_ambiguous)
    }

    /// Returns whether a frame of this size can be on the page.
    pub(super) fn has_valid_page(&self) -> bool {
        self.page == Page::ALL || self.page.position < self.size && self.page.value & !self.page.mask == 0
    }

    /// Returns the acceptance filter: an identifier, and the bits of it that are compared.
    #[doc(hidden)]
    pub const fn filter(&self) -> (FrameAddress, u32) {
        (self.address, self.mask & self.address.all_bits())
    }
}
