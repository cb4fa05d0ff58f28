//! A cold room: a compressor, a defrost heater and a fan. Temperatures are in degrees Celsius.
#![no_std]

use quoring::controller::{CanConfig, CommandInput, Cycle, Input, Output, Pin, Settings};
use quoring::{CommandContext, Duration, Timestamp, typed::TypedState};
use serde::{Deserialize, Serialize};

pub const DEFROST_PERIOD: Duration = Duration::from_secs(6 * 3600);
pub const LONGEST_DEFROST: Duration = Duration::from_secs(20 * 60);
/// The time between the compressor and the heater. It must exceed the compressor's release time.
pub const PAUSE: Duration = Duration::from_secs(2);
pub const MIN_OFF: Duration =
    Duration::from_secs(if cfg!(feature = "short-min-off") { 2 } else { 180 });

/// The state, which all boards keep in flash.
#[derive(Clone, Default, Serialize, Deserialize)]
pub struct Room {
    /// `None` while the room is switched off.
    pub set_point: Option<i8>,
    pub next_defrost: Option<Timestamp>,
    pub heater_start: Option<Timestamp>,
    pub heater_end: Option<Timestamp>,
    /// The compressor's run time, without the current hour.
    pub run_seconds: u32,
}

#[derive(Serialize, Deserialize)]
pub enum Command {
    SwitchOff,
    Cool { set_point: i8 },
    StartDefrost,
    EndDefrost,
    SaveRunTime { seconds: u32 },
}

impl Room {
    pub fn is_defrosting(&self) -> bool {
        self.heater_start.or(self.heater_end).is_some()
    }

    fn start_defrost(&mut self, now: Timestamp) {
        self.next_defrost = Some(now + DEFROST_PERIOD);
        if !self.is_defrosting() {
            self.heater_start = Some(now + PAUSE);
        }
    }
}

impl TypedState for Room {
    type Command = Command;
    type Reply = ();

    fn apply_with_context(&mut self, command: Command, context: CommandContext) {
        match (command, context.time()) {
            (Command::SwitchOff, _) => {
                *self = Self { run_seconds: self.run_seconds, ..Self::default() };
            }
            (Command::Cool { set_point }, Ok(now)) => {
                self.set_point = Some(set_point);
                self.next_defrost.get_or_insert(now + DEFROST_PERIOD);
            }
            (Command::StartDefrost, Ok(now)) if self.set_point.is_some() => self.start_defrost(now),
            // In the first second of a new cluster, `time()` can fail, and these two are ignored.
            (Command::Cool { .. } | Command::StartDefrost, _) => {}
            (Command::EndDefrost, _) => self.heater_end = None,
            (Command::SaveRunTime { seconds }, _) => {
                self.run_seconds = self.run_seconds.max(seconds);
            }
        }
    }

    fn next_deadline(&self) -> Option<Timestamp> {
        [self.next_defrost, self.heater_start, self.heater_end].into_iter().flatten().min()
    }

    fn handle_deadline(&mut self, now: Timestamp) {
        let has_expired =
            |deadline: &mut Option<Timestamp>| deadline.take_if(|it| *it <= now).is_some();
        has_expired(&mut self.heater_end);
        if has_expired(&mut self.heater_start) {
            self.heater_end = Some(now + LONGEST_DEFROST);
        }
        if has_expired(&mut self.next_defrost) {
            self.start_defrost(now);
        }
    }
}

// ANCHOR: pins
pub const COMPRESSOR: Pin =
    Pin::new(0).with_release(Duration::from_millis(50)).with_min_off(MIN_OFF);
/// A solid-state relay, which needs up to half a mains period.
pub const HEATER: Pin = Pin::new(1).with_release(Duration::from_millis(10));
// ANCHOR_END: pins

/// Both sensors send an `i16` in tenths of a degree.
pub const AIR: Input = Input::required(0x181, 2, Duration::from_millis(1500));
pub const COIL: Input = Input::monitored(0x182, 2, Duration::from_millis(1500));

/// The speed in percent.
pub const FAN: Output = Output::new(0x201, 1, Duration::from_millis(200));
pub const INTEGRAL: Output = Output::new(0x281, 4, Duration::from_millis(200)).live();
pub const RUN_SECONDS: Output = Output::new(0x282, 4, Duration::from_secs(1)).live();
/// The panel's lamps: compressor, defrost and door.
pub const LAMPS: Output =
    Output::new(0x290, 3, Duration::from_secs(1)).on_change(Duration::from_millis(50));

pub const PANEL: u32 = 0x210;

pub const SETTINGS: Settings<Room> =
    Settings::<Room>::new(3, CanConfig::standard(0x680, 500_000), 0x6C0)
        .with_bus_load(10)
        .with_pins(&[COMPRESSOR, HEATER])
        .with_timers(&[|room| room.heater_end]) // the other two deadlines end no output
        .with_inputs(&[AIR, COIL])
        .with_outputs(&[FAN, INTEGRAL, RUN_SECONDS, LAMPS])
        .with_commands(&[CommandInput::new(PANEL, 1, |data| match *data {
            [0, ..] => Some(Command::SwitchOff),
            [1, set_point, ..] => Some(Command::Cool { set_point: set_point.cast_signed() }),
            [2, ..] => Some(Command::StartDefrost),
            _ => None,
        })])
        .with_stop_command(&Command::SwitchOff);

/// The door switch, which is wired to all boards.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Door {
    Closed,
    Open,
}

/// Runs on every board, but only the active one drives the pins and sends the frames.
pub fn control(cycle: &mut Cycle<Room>, door: Door) {
    let room = cycle.state();
    let set_point = room.set_point.filter(|_| !room.is_defrosting());
    let error = set_point.map(|set_point| temperature(cycle, AIR) - f32::from(set_point));

    // ANCHOR: drive
    let threshold = if cycle.is_on(COMPRESSOR) { -1.0 } else { 1.0 };
    if error.is_some_and(|error| error > threshold) && !cycle.is_on(HEATER) {
        cycle.drive(COMPRESSOR);
    }
    cycle.drive_until(HEATER, cycle.deadline_of(room.heater_end));
    // ANCHOR_END: drive
    // Without the coil sensor, only the timer ends a defrost.
    if room.heater_end.is_some() && !cycle.is_missing(COIL) && temperature(cycle, COIL) > 8.0 {
        cycle.submit(Command::EndDefrost);
    }

    regulate_fan(cycle, error.filter(|_| door == Door::Closed));
    count_run_time(cycle);
    cycle.set(
        LAMPS,
        &[cycle.is_on(COMPRESSOR), room.is_defrosting(), door == Door::Open].map(u8::from),
    );
}

/// A PI controller. Without an `error`, the fan stops and the integral keeps its value.
fn regulate_fan(cycle: &mut Cycle<Room>, error: Option<f32>) {
    let last = cycle.last_sent(INTEGRAL).map_or(0.0, f32::from_le_bytes);
    let integral = (last + 0.02 * error.unwrap_or(0.0)).clamp(0.0, 100.0); // once for each frame
    cycle.set(INTEGRAL, &integral.to_le_bytes());
    cycle.set(FAN, &[error.map_or(0.0, |error| integral + 10.0 * error).clamp(0.0, 100.0) as u8]);
}

/// Counts seconds in a live output, and saves them once an hour, which spares the flash.
fn count_run_time(cycle: &mut Cycle<Room>) {
    let saved = cycle.state().run_seconds;
    let seconds = cycle.last_sent(RUN_SECONDS).map_or(0, u32::from_le_bytes).max(saved);
    cycle.set(RUN_SECONDS, &seconds.saturating_add(cycle.is_on(COMPRESSOR).into()).to_le_bytes());
    if seconds - saved >= 3600 {
        cycle.submit(Command::SaveRunTime { seconds });
    }
}

fn temperature(cycle: &Cycle<Room>, sensor: Input) -> f32 {
    let [low, high, ..] = cycle.data(sensor);
    f32::from(i16::from_le_bytes([low, high])) / 10.0
}
