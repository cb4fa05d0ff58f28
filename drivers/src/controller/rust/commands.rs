//! Commands submitted by the product, or decoded from a tool's CAN frames.

use core::fmt;
use core::mem::{Discriminant, discriminant};
use core::task::Poll;

use quoring_core::{Duration, Refused, Response};

use super::Input;
use crate::parts::controller::{FrameAddress, InputKind};
use crate::plain::Request;
use crate::typed::Error;

/// How many commands of the product can be in flight.
pub(super) const IN_FLIGHT: usize = 4;

/// A CAN frame from a tool or panel that is decoded into a command of type `C`.
///
/// Each frame takes effect at most once and in bus order, even while no board is healthy. It can be
/// lost in a failover, so have the tool check the effect. Each command wears the flash. So for a
/// keypad that repeats its frame, add [a filter](super::Settings::with_repeat_filter), and use an
/// [`Input`] for a sensor.
///
/// Only the newest 12 frames of all command inputs wait for a leader. A new active board can drive
/// for a few milliseconds before they take effect.
pub struct CommandInput<C> {
    input: Input,
    pub(super) decode: fn(&[u8]) -> Option<C>,
}

impl<C> CommandInput<C> {
    /// `decode` gets the data of each frame that has at least `min_size` bytes, and returns `None`
    /// to ignore it. It gets at most 8 bytes, unless `min_size` is
    /// [larger](super::Memory::with_long_frames). An identifier above 0x7FF has 29 bits.
    ///
    /// ```
    /// # use quoring::controller::CommandInput;
    /// # enum Command { Stop, Speed(u16) }
    /// const PANEL: CommandInput<Command> = CommandInput::new(0x210, 1, |data| match *data {
    ///     [1, ..] => Some(Command::Stop),
    ///     [2, low, high, ..] => Some(Command::Speed(u16::from_le_bytes([low, high]))),
    ///     _ => None,
    /// });
    /// ```
    #[must_use]
    pub const fn new(id: u32, min_size: u8, decode: fn(&[u8]) -> Option<C>) -> Self {
        Self { input: Input::of_kind(InputKind::Command, FrameAddress::of(id), min_size, Duration::ZERO), decode }
    }

    /// Drops a frame that finds no leader within this time; by default, three election timeouts,
    /// but at least 600 ms.
    #[must_use]
    pub const fn within(mut self, time: Duration) -> Self {
        self.input.timeout = time;
        self
    }

    /// Declares that a lost frame of this input is harmless, as for a backlight, and so causes no
    /// stop. Its frames do not use the command FIFO, so they can change places with other commands.
    #[must_use]
    pub const fn may_be_lost(mut self) -> Self {
        self.input = self.input.with_harmless_loss(true);
        self
    }

    /// Compares only these bits of the identifier: see [`Input::with_mask`].
    #[must_use]
    pub const fn with_mask(mut self, mask: u32) -> Self {
        self.input = self.input.with_mask(mask);
        self
    }

    /// Uses the extended frame format even for an identifier up to 0x7FF.
    #[must_use]
    pub const fn extended(mut self) -> Self {
        self.input = self.input.extended();
        self
    }

    /// Receives the frame on [the second bus](super::Settings::with_second_bus). All command inputs
    /// must be on the same bus. A board that loses this bus yields to one that has it. If all
    /// boards lose it, the outputs stop only if a required input is there too.
    #[must_use]
    pub const fn on_second_bus(mut self) -> Self {
        self.input = self.input.on_second_bus();
        self
    }

    pub(super) const fn as_input(&self) -> Input {
        self.input
    }
}

impl<C> fmt::Debug for CommandInput<C> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("CommandInput").field(&self.input).finish()
    }
}

/// Returns whether the error is that of a command which exceeds `BYTES` or `FRAME`.
pub(super) const fn is_oversized(error: Error) -> bool {
    matches!(error, Error::CommandTooLong { .. } | Error::Refused(Refused::TooLarge { .. }))
}

/// The product's commands, from their submission until it has seen their results. There is at most
/// one of each variant, so a command that is submitted in each cycle cannot crowd out a STOP.
pub(super) struct Submissions<C>([Option<(Discriminant<C>, SubmissionState)>; IN_FLIGHT]);

#[derive(Clone, Copy)]
enum SubmissionState {
    Pending(Request),
    /// The submission failed immediately. The next cycle reports it.
    Refused(Error),
    /// The result is visible in this cycle.
    Ended(Result<Response, Error>),
}

impl<C> Submissions<C> {
    pub(super) const fn new() -> Self {
        Self([None; IN_FLIGHT])
    }

    /// Calls `submit`, unless a command of this variant is in flight or no slot is free. Returns
    /// whether it has, and the command is not too large.
    pub(super) fn submit(&mut self, command: &C, submit: impl FnOnce() -> Result<Request, Error>) -> bool {
        let variant = discriminant(command);
        let same = self.0.iter().position(|slot| slot.is_some_and(|(other, _)| other == variant));
        let place = same.or_else(|| self.0.iter().position(Option::is_none));
        let Some(slot @ (None | Some((_, SubmissionState::Ended(_))))) = place.and_then(|at| self.0.get_mut(at)) else {
            return false;
        };
        let submitted = submit();
        *slot = Some((variant, submitted.map_or_else(SubmissionState::Refused, SubmissionState::Pending)));
        !submitted.is_err_and(is_oversized)
    }

    /// Returns whether a command has been too large in this cycle.
    pub(super) fn has_oversized(&self) -> bool {
        self.0.iter().any(|slot| matches!(slot, Some((_, SubmissionState::Refused(error))) if is_oversized(*error)))
    }

    /// Returns the result of this variant, if it has arrived in this cycle.
    pub(super) fn result(&self, command: &C) -> Option<Result<Response, Error>> {
        self.0.iter().flatten().find_map(|(variant, submission)| match submission {
            SubmissionState::Ended(result) if *variant == discriminant(command) => Some(*result),
            _ => None,
        })
    }

    /// Frees the slots whose results the last cycle has shown, and fetches the new results.
    pub(super) fn collect(&mut self, mut fetch: impl FnMut(Request) -> Poll<Result<Response, Error>>) {
        for slot in &mut self.0 {
            let Some((_, submission)) = slot else { continue };
            match *submission {
                SubmissionState::Pending(request) => {
                    _ = fetch(request).map(|result| *submission = SubmissionState::Ended(result))
                }
                SubmissionState::Refused(error) => *submission = SubmissionState::Ended(Err(error)),
                SubmissionState::Ended(_) => *slot = None,
            }
        }
    }
}
