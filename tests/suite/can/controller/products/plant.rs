//! The replicated state of all random products, as the releases of their firmware define it.

use std::cell::RefCell;

use quoring::status::LogIndex;
use quoring::typed::{Migration, TypedState};
use quoring::{CommandContext, Duration, Timestamp};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

/// The largest encoding of an old [`Plant`] with an empty history.
pub(super) const FIXED_BYTES: usize = 41;

thread_local! {
    /// The entries that `apply` has seen, until the oracle takes them at the end of the cycle.
    pub(super) static APPLIED: RefCell<Vec<(LogIndex, Command)>> = const { RefCell::new(Vec::new()) };
}

#[derive(Clone, Default, Debug, Serialize, Deserialize)]
pub(super) struct Pump {
    pub(super) is_on: bool,
    /// The position of the keypad's key, which a stop does not change.
    pub(super) key: bool,
    /// The last note, its time, and the number of notes.
    pub(super) note: u16,
    pub(super) noted_at: Option<Timestamp>,
    pub(super) notes: u16,
    pub(super) steps: u8,
    pub(super) axes: [u8; 2],
    /// The seconds between two flushes. The product forgets to refuse 0, which keeps the deadline.
    pub(super) interval: u32,
    pub(super) next_flush: Option<Timestamp>,
    pub(super) flushes: u8,
    pub(super) horn_end: Option<Timestamp>,
    /// It has no bound, so no bench check can see that it may outgrow the state's buffer.
    pub(super) history: Vec<u8>,
}

/// Each variant has one source, so that the oracle knows where an entry comes from.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
pub(super) enum Command {
    // The frames of the tool.
    Switch(bool),
    Note(u16),
    Interval(Option<u32>),
    History(u8),
    /// The new firmware does not wait for its version to store a value that the old one cannot.
    Overflow,
    /// Sounds the horn for this many tenths of a second.
    Horn(u8),

    /// The position of a key, which its keypad repeats.
    Key(bool),
    /// The stop command, which only the controller submits.
    Stop,

    // The decisions of `control`.
    Select(bool),
    /// Adds 1.
    Step,
    Axis(u8, u8),
    /// The level is low, which no sensor ever says.
    Alarm,

    // Numbered commands: a frame that may be lost, a call of the handle, and a board's own button.
    Light(u16),
    Call(u16),
    Button(u16),
}

impl Pump {
    fn apply(&mut self, command: Command, context: CommandContext) {
        APPLIED.with_borrow_mut(|applied| applied.push((context.index(), command)));
        let now = context.time().ok();
        match command {
            Command::Switch(is_on) | Command::Select(is_on) => self.is_on = is_on,
            Command::Key(is_on) => (self.is_on, self.key) = (is_on, is_on),
            Command::Stop => self.is_on = false,
            Command::Note(note) => (self.note, self.noted_at, self.notes) = (note, now, self.notes + 1),
            Command::Interval(interval) => {
                self.interval = interval.unwrap_or(0);
                self.next_flush = interval.and(now).map(|now| now + Duration::from_secs(self.interval.into()));
            }
            Command::History(len) => self.history.resize(len.into(), 0),
            Command::Horn(tenths) => {
                self.horn_end = now.map(|now| now + Duration::from_millis(100).times(tenths.into()))
            }
            Command::Step => self.steps = self.steps.saturating_add(1),
            Command::Axis(axis, value) => self.axes[usize::from(axis % 2)] = value,
            Command::Overflow | Command::Alarm | Command::Light(_) | Command::Call(_) | Command::Button(_) => {}
        }
    }

    fn next_deadline(&self) -> Option<Timestamp> {
        self.next_flush.into_iter().chain(self.horn_end).min()
    }

    fn handle_deadline(&mut self, now: Timestamp) {
        self.horn_end = self.horn_end.filter(|end| *end > now);
        if self.next_flush.is_some_and(|due| due <= now) {
            self.flushes = self.flushes.wrapping_add(1);
            self.next_flush = Some(now + Duration::from_secs(self.interval.into()));
        }
    }
}

/// The state of any release.
pub(super) trait HasPump: TypedState<Command = Command> + Default + 'static {
    fn pump(&self) -> &Pump;
}

/// The state of a release, whose first field has the type `M`.
#[derive(Clone, Default, Serialize, Deserialize)]
pub(super) struct Plant<M> {
    meter: M,
    pump: Pump,
}

pub(super) trait Meter: Clone + Default + Serialize + DeserializeOwned + 'static {
    const MIGRATION: Option<Migration<Plant<Self>>> = None;

    fn overflow(&mut self) {}
}

pub(super) type OldMeter = u8;
pub(super) type WideMeter = u16;
/// A field was inserted without a migration.
pub(super) type WrongMeter = (u32, u8);

impl Meter for OldMeter {}
impl Meter for WrongMeter {}

impl Meter for WideMeter {
    const MIGRATION: Option<Migration<Plant<Self>>> = Some(Migration::from_previous::<Plant<OldMeter>>(1));

    fn overflow(&mut self) {
        *self = 1000;
    }
}

impl From<Plant<OldMeter>> for Plant<WideMeter> {
    fn from(old: Plant<OldMeter>) -> Self {
        Self { meter: old.meter.into(), pump: old.pump }
    }
}

impl From<&Plant<WideMeter>> for Plant<OldMeter> {
    fn from(new: &Plant<WideMeter>) -> Self {
        Self { meter: new.meter as u8, pump: new.pump.clone() }
    }
}

impl<M: Meter> HasPump for Plant<M> {
    fn pump(&self) -> &Pump {
        &self.pump
    }
}

impl<M: Meter> TypedState for Plant<M> {
    type Command = Command;
    type Reply = ();

    const MIGRATION: Option<Migration<Self>> = M::MIGRATION;

    fn apply_with_context(&mut self, command: Command, context: CommandContext) {
        self.pump.apply(command, context);
        if command == Command::Overflow {
            self.meter.overflow();
        }
    }

    fn next_deadline(&self) -> Option<Timestamp> {
        self.pump.next_deadline()
    }

    fn handle_deadline(&mut self, now: Timestamp) {
        self.pump.handle_deadline(now);
    }
}

/// The state of the first release, with an appended field.
#[derive(Clone, Default, Serialize, Deserialize)]
pub(super) struct LongerPlant {
    meter: OldMeter,
    pump: Pump,
    commands: u16,
}

impl HasPump for LongerPlant {
    fn pump(&self) -> &Pump {
        &self.pump
    }
}

impl TypedState for LongerPlant {
    type Command = Command;
    type Reply = ();

    fn apply_with_context(&mut self, command: Command, context: CommandContext) {
        self.pump.apply(command, context);
        self.commands = self.commands.wrapping_add((context.command_version() >= 1).into());
    }

    fn next_deadline(&self) -> Option<Timestamp> {
        self.pump.next_deadline()
    }

    fn handle_deadline(&mut self, now: Timestamp) {
        self.pump.handle_deadline(now);
    }
}
