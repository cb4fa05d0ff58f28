//! Another version 1 of the doser, whose counter has become a struct. That needs a migration.

use doser::{self as v0, Command, FLOW, PUMP};
use quoring::controller::{CanConfig, CommandInput, Cycle, Settings};
use quoring::typed::{Migration, TypedState};
use quoring::{CommandContext, Duration, Timestamp};
use serde::{Deserialize, Serialize};

// ANCHOR: migration
#[derive(Clone, Default, Debug, Serialize, Deserialize)]
pub struct Doser {
    pub counts: Counts, // was `doses: u32`
    pub until: Option<Timestamp>,
}

#[derive(Clone, Default, Debug, Serialize, Deserialize)]
pub struct Counts {
    pub doses: u32,
    pub stops: u32,
}

impl From<v0::Doser> for Doser {
    fn from(old: v0::Doser) -> Self {
        Self { counts: Counts { doses: old.doses, stops: 0 }, until: old.until }
    }
}

impl From<&Doser> for v0::Doser {
    fn from(new: &Doser) -> Self {
        Self { doses: new.counts.doses, until: new.until }
    }
}

impl TypedState for Doser {
    type Command = Command;
    type Reply = ();

    // 1 is the new command version.
    const MIGRATION: Option<Migration<Self>> = Some(Migration::from_previous::<v0::Doser>(1));

    fn apply_with_context(&mut self, command: Command, context: CommandContext) {
        if let (Command::Dose { seconds: seconds @ 1.. }, Ok(now)) = (command, context.time()) {
            self.until = Some(now + Duration::from_secs(seconds.into()));
            self.counts.doses = self.counts.doses.wrapping_add(1);
        } else if self.until.take().is_some() && context.command_version() >= 1 {
            self.counts.stops = self.counts.stops.wrapping_add(1);
        }
    }

    fn next_deadline(&self) -> Option<Timestamp> {
        self.until
    }

    fn handle_deadline(&mut self, _now: Timestamp) {
        self.until = None;
    }
}
// ANCHOR_END: migration

const BASE: Settings<Doser> = Settings::new(3, CanConfig::standard(0x680, 500_000), 0x6C0)
    .with_bus_load(10)
    .with_inputs(&[FLOW])
    .with_outputs(&[PUMP])
    .with_commands(&[CommandInput::new(0x210, 1, |data| Some(Command::Dose { seconds: data[0] }))])
    .with_stop_command(&Command::Stop)
    .with_timers(&[|doser: &Doser| doser.until])
    .with_release(Duration::from_millis(5));

pub const TRIAL: Settings<Doser> = BASE.with_config(|config| {
    config.command_version = 1;
    config.hold_command_version(0);
});

pub const FINAL: Settings<Doser> = BASE.with_config(|config| config.command_version = 1);

pub fn control(cycle: &mut Cycle<Doser>) {
    cycle.drive_pin_until(cycle.deadline());
    cycle.set(PUMP, &[(cycle.now() < cycle.deadline()).into()]);
}
