//! The state of an input, and what a cycle does with it.

use core::cell::Cell;
use core::mem::take;

use quoring_core::Duration;

use super::InputKind;
use super::history::InputHistory;
use super::mailbox::{InputMailbox, InputReceiver};
use crate::controller::binding::Binding;
use crate::controller::health::Checks;
use crate::controller::identifiers::FrameAddress;
use crate::controller::warning::WarningKind;
use crate::plain::copy;

/// A live value is stale after this many periods plus as many election timeouts, so no value goes
/// stale in a failover.
const LIVE_PERIODS: u32 = 3;

/// What the cycles know of an input. It consists of integers and flags, and starts as zeros.
#[derive(Debug, Default)]
pub struct InputState {
    history: InputHistory,
    /// As of the start of the cycle, if there was a frame.
    age: Duration,
    /// The writes to the mailbox that the data reflects.
    taken: u32,
    count: u32,
    id: u32,
    has_frame: bool,
    /// Whether a frame has been taken since the last check.
    is_new: bool,
    reading: Cell<Reading>,
}

/// Whether the product knows that the data which it reads is that of a missing input.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
#[repr(u8)]
enum Reading {
    #[default]
    None,
    /// It has asked in this call of `control`.
    Checked,
    /// It has read without asking. That lasts until it asks or a frame arrives, because it may keep
    /// the data for a later cycle, as in a filter.
    Unchecked,
}

impl InputState {
    /// Returns the age of the last frame, overestimated by up to one cycle.
    pub fn age(&self) -> Option<Duration> {
        self.has_frame.then_some(self.age)
    }

    /// Returns how many frames have arrived since the last call of `control`.
    pub const fn count(&self) -> u32 {
        self.count
    }

    /// Returns the identifier of the last frame; 0 before the first one.
    pub const fn id(&self) -> u32 {
        self.id
    }

    /// Returns whether the frame is late or has never come. That of a live output never is.
    pub const fn is_missing(&self) -> bool {
        self.history.is_missing() && !self.is_new
    }

    /// Returns whether a frame has arrived since the last check.
    pub fn has_news(&self, mailbox: &InputMailbox) -> bool {
        self.is_new || mailbox.writes() != self.taken
    }

    /// Returns whether the product has read the data of this missing input without asking.
    pub const fn is_read_unchecked(&self) -> bool {
        matches!(self.reading.get(), Reading::Unchecked)
    }

    /// Notes that the product has read the data.
    pub fn note_read(&self) {
        if self.is_missing() && self.reading.get() == Reading::None {
            self.reading.set(Reading::Unchecked);
        }
    }

    /// Notes that the product has asked whether the input is missing.
    pub fn note_question(&self) {
        self.reading.set(Reading::Checked);
    }
}

/// An input with its memory.
#[derive(Debug)]
pub struct InputSlot<'s> {
    /// What the interrupt shares.
    pub receiver: InputReceiver<'s>,
    /// What only the cycles use.
    pub state: &'s mut InputState,
    /// The data that the product reads.
    pub data: &'s mut [u8],
}

impl InputSlot<'_> {
    /// Takes a frame of this board's own live output, which a CAN controller does not receive. A
    /// frame that waits in the mailbox is older.
    pub(in crate::controller) fn hear_own(&mut self, address: FrameAddress, data: &[u8]) {
        let InputReceiver { input, mailbox, .. } = self.receiver;
        if (input.kind, input.address) == (InputKind::Live, address) {
            copy(data, self.data);
            self.note_frames(1, mailbox.writes(), address.id);
        }
    }

    /// Returns whether there was a new frame.
    fn take_frame(&mut self) -> bool {
        let Some((writes, id)) = self.receiver.take(self.state.taken, self.data) else { return false };
        self.note_frames(writes.wrapping_sub(self.state.taken) / 2, writes, id);
        true
    }

    const fn note_frames(&mut self, count: u32, writes: u32, id: u32) {
        self.state.count = self.state.count.saturating_add(count);
        self.state.taken = writes;
        self.state.id = id;
        self.state.is_new = true;
        *self.state.reading.get_mut() = Reading::None;
    }

    fn check(&mut self, checks: &mut Checks) {
        self.take_frame();
        let (InputReceiver { input, mailbox, .. }, state) = (&self.receiver, &mut *self.state);
        let is_command = input.kind == InputKind::Command;
        if input.uses_command_fifo() {
            checks.command_input = Some(input.address);
        }
        if take(&mut state.is_new) {
            state.history.hear(checks.previous);
            checks.note_contact(input.address.bus);
        }
        // The size of a command input is a filter.
        if let Some(size) = mailbox.take_short_size().filter(|_| !is_command) {
            checks.note_ignored(input.address, WarningKind::SHORT_FRAME, size);
        }
        let timeout = input.kind.has_timeout().then_some(input.timeout);
        let end = state.history.deadline(checks.now, timeout, checks.stall, checks.settings.election_timeout);
        let age = state.history.age(checks.now);
        let kind = if age.is_none() && checks.awaits_first_frame(input) { InputKind::Required } else { input.kind };
        checks.check_input(input.address, kind, end, state.history.mistake(checks.now, input, mailbox.last_size()));
        state.has_frame = age.is_some();
        state.age = age.unwrap_or_default();
        if input.kind == InputKind::Live {
            checks.awaits_live_value |= awaits_live_value(checks, input.timeout, age);
        }
    }
}

/// A board that has started or returned ranks last until it has a live value. It waits only for
/// some periods, because the active board need not be sending one.
fn awaits_live_value(checks: &Checks, period: Duration, age: Option<Duration>) -> bool {
    let is_stale = age.is_none_or(|age| age > (period + checks.settings.election_timeout).times(LIVE_PERIODS));
    is_stale && checks.now < checks.leaderless_at + period.times(LIVE_PERIODS)
}

/// Takes the new frames, and finds out when each input will be missing.
pub(in crate::controller) fn check<'a>(binding: &mut impl Binding<'a>) {
    binding.for_each_input(&mut |state, slot| slot.check(&mut state.checks));
}

/// Takes the frames that have arrived during the poll of the node. One of them may be the last live
/// value of the board that has just handed over.
pub(in crate::controller) fn begin_control<'a>(binding: &mut impl Binding<'a>) {
    binding.for_each_input(&mut |state, slot| {
        if slot.take_frame() {
            slot.state.has_frame = true;
            slot.state.age = state.checks.now - state.checks.previous;
        }
    });
}

/// Clears what counts from one call of `control` to the next.
pub(in crate::controller) fn end_control<'a>(binding: &mut impl Binding<'a>) {
    binding.for_each_input(&mut |_, slot| {
        slot.state.count = 0;
        slot.state.reading.update(|reading| if reading == Reading::Checked { Reading::None } else { reading });
    });
}
