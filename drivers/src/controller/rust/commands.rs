//! The frames of a tool or a panel that become commands.

use core::fmt;

use quoring_core::{Duration, Raft};

use super::submissions::is_oversized;
use super::{Input, Settings};
use crate::parts::controller::{EncodedCommand, FrameAddress, FrameDecoder, InputKind, NoCommand, QueuedFrame};
use crate::typed::{Replica, TypedState};

/// A CAN frame from a tool or panel that is decoded into a command of type `C`.
///
/// Each frame takes effect at most once and in bus order, even in a failover or while no board is
/// healthy. If one is lost, the controller applies the [stop command](Settings::with_stop_command):
/// see [the guarantees](crate::guide::commands).
///
/// Each command wears the flash. So for a keypad that repeats its frame, add
/// [a filter](Settings::with_repeat_filter), and use an [`Input`] for a sensor.
pub struct CommandInput<C> {
    input: Input,
    decode: fn(&[u8]) -> Option<C>,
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

    /// Sets how long a frame waits for a leader before it is lost. By default, that is a little
    /// more than [the longest gap](super::Controller::longest_gap), and at least 600 ms. Only an
    /// input that [may be lost](Self::may_be_lost) can have less than that gap.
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
    /// must be on the same bus. A board that loses this bus is unhealthy.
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

/// The command inputs of a product, with its state.
pub(super) struct TypedDecoder<'d, S: TypedState + 'static, const BYTES: usize, const FRAME: usize> {
    pub(super) settings: &'d Settings<S, BYTES, FRAME>,
    pub(super) state: &'d S,
}

impl<S: TypedState, const BYTES: usize, const FRAME: usize> TypedDecoder<'_, S, BYTES, FRAME> {
    fn decode(&self, frame: &QueuedFrame) -> Option<S::Command> {
        (self.settings.commands.get(frame.input)?.decode)(frame.data())
    }
}

impl<S: TypedState, const BYTES: usize, const FRAME: usize> FrameDecoder for TypedDecoder<'_, S, BYTES, FRAME> {
    fn command_input(&self, number: usize) -> Option<Input> {
        self.settings.commands.get(number).map(CommandInput::as_input)
    }

    fn encode(&self, raft: &Raft<'_>, frame: &QueuedFrame, encoded: &mut EncodedCommand) -> Result<(), NoCommand> {
        let command = self.decode(frame).ok_or(NoCommand::Ignored)?;
        let bytes = Replica::<S, BYTES>::encode_for(raft, &command, &mut encoded.bytes);
        encoded.size =
            bytes.map_err(|it| if is_oversized(it) { NoCommand::TooLarge } else { NoCommand::Refused })?.len();
        Ok(())
    }

    fn has_repeat_filter(&self) -> bool {
        self.settings.is_repeat.is_some()
    }

    fn is_repeat(&self, frame: &QueuedFrame) -> bool {
        self.settings.is_repeat.is_some_and(|is_repeat| self.decode(frame).is_some_and(|it| is_repeat(self.state, &it)))
    }

    fn is_stop(&self, raft: &Raft<'_>, command: &[u8]) -> bool {
        let mut buffer = EncodedCommand::EMPTY;
        let stop = self.settings.stop_command.flatten();
        stop.is_some_and(|stop| Replica::<S, BYTES>::encode_for(raft, stop, &mut buffer.bytes) == Ok(command))
    }
}
