//! The replicated state of all random products, as three releases of their firmware define it.

use quoring::typed::{Migration, TypedState};
use quoring::{CommandContext, Duration, Timestamp};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

/// The largest encoding of an old [`Plant`] with an empty history.
pub(super) const FIXED_BYTES: usize = 37;

#[derive(Clone, Default, Debug, Serialize, Deserialize)]
pub(super) struct Pump {
    pub(super) is_on: bool,
    /// How often it was switched on.
    pub(super) starts: u8,
    /// The last note, its time, and the number of notes.
    pub(super) note: u16,
    pub(super) noted_at: Option<Timestamp>,
    pub(super) notes: u16,
    /// The seconds between two flushes. The product forgets to refuse 0, which keeps the deadline.
    pub(super) interval: u32,
    pub(super) next_flush: Option<Timestamp>,
    pub(super) flushes: u8,
    pub(super) horn_end: Option<Timestamp>,
    /// It has no bound, so no bench check can see that it may outgrow the state's buffer.
    pub(super) history: Vec<u8>,
}

#[derive(Serialize, Deserialize)]
pub(super) enum Command {
    Switch(bool),
    /// The position of a key, which its keypad repeats.
    Key(bool),
    Note(u16),
    Interval(Option<u32>),
    History(u8),
    /// The new firmware does not wait for its version to store a value that the old one cannot.
    Overflow,
    /// Sounds the horn for this many tenths of a second.
    Horn(u8),
}

/// The state of a release, whose first field has the type `M`.
#[derive(Clone, Default, Serialize, Deserialize)]
pub(super) struct Plant<M> {
    meter: M,
    pub(super) pump: Pump,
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

impl<M: Meter> TypedState for Plant<M> {
    type Command = Command;
    type Reply = ();

    const MIGRATION: Option<Migration<Self>> = M::MIGRATION;

    fn apply_with_context(&mut self, command: Command, context: CommandContext) {
        let (pump, now) = (&mut self.pump, context.time().ok());
        match command {
            Command::Switch(is_on) | Command::Key(is_on) => {
                pump.starts = pump.starts.wrapping_add((is_on && !pump.is_on).into());
                pump.is_on = is_on;
            }
            Command::Note(note) => (pump.note, pump.noted_at, pump.notes) = (note, now, pump.notes + 1),
            Command::Interval(interval) => {
                pump.interval = interval.unwrap_or(0);
                pump.next_flush = interval.and(now).map(|now| now + Duration::from_secs(pump.interval.into()));
            }
            Command::History(len) => pump.history.resize(len.into(), 0),
            Command::Overflow => self.meter.overflow(),
            Command::Horn(tenths) => {
                pump.horn_end = now.map(|now| now + Duration::from_millis(100).times(tenths.into()))
            }
        }
    }

    fn next_deadline(&self) -> Option<Timestamp> {
        self.pump.next_flush.into_iter().chain(self.pump.horn_end).min()
    }

    fn handle_deadline(&mut self, now: Timestamp) {
        let pump = &mut self.pump;
        pump.horn_end = pump.horn_end.filter(|end| *end > now);
        if pump.next_flush.is_some_and(|due| due <= now) {
            pump.flushes = pump.flushes.wrapping_add(1);
            pump.next_flush = Some(now + Duration::from_secs(pump.interval.into()));
        }
    }
}
