//! Version 1 of the doser, which also adds up the requested seconds.

use doser::{FLOW, PUMP};
use quoring::controller::{CanConfig, CommandInput, Cycle, Settings};
use quoring::{CommandContext, Duration, Timestamp, typed::TypedState};
use serde::{Deserialize, Serialize};

// ANCHOR: state
#[derive(Clone, Default, Serialize, Deserialize)]
pub struct Doser {
    pub doses: u32,
    pub until: Option<Timestamp>,
    pub total_seconds: u32, // new in version 1
}

#[derive(Serialize, Deserialize)]
pub enum Command {
    Dose { seconds: u8 },
    Stop,
    ClearTotal, // new in version 1
}

impl TypedState for Doser {
    type Command = Command;
    type Reply = ();

    fn apply_with_context(&mut self, command: Command, context: CommandContext) {
        match (command, context.time()) {
            (Command::Dose { seconds: seconds @ 1.. }, Ok(now)) => {
                self.until = Some(now + Duration::from_secs(seconds.into()));
                self.doses = self.doses.wrapping_add(1);
                if context.command_version() >= 1 {
                    self.total_seconds = self.total_seconds.saturating_add(seconds.into());
                }
            }
            (Command::Dose { .. } | Command::Stop, _) => self.until = None,
            (Command::ClearTotal, _) => self.total_seconds = 0,
        }
    }

    fn version_of(command: &Command) -> u8 {
        match command {
            Command::Dose { .. } | Command::Stop => 0,
            Command::ClearTotal => 1,
        }
    }

    fn next_deadline(&self) -> Option<Timestamp> {
        self.until
    }

    fn handle_deadline(&mut self, _now: Timestamp) {
        self.until = None;
    }
}
// ANCHOR_END: state

// ANCHOR: settings
const BASE: Settings<Doser> = Settings::new(3, CanConfig::standard(0x680, 500_000), 0x6C0)
    .with_bus_load(10)
    .with_inputs(&[FLOW])
    .with_outputs(&[PUMP])
    .with_commands(&[
        CommandInput::new(0x210, 1, |data| Some(Command::Dose { seconds: data[0] })),
        CommandInput::new(0x211, 0, |_| Some(Command::ClearTotal)), // new in version 1
    ])
    .with_stop_command(&Command::Stop)
    .with_timers(&[|doser: &Doser| doser.until])
    .with_release(Duration::from_millis(5));

/// Knows version 1, but freezes the cluster at version 0, so that the old firmware can return.
pub const TRIAL: Settings<Doser> = BASE.with_config(|config| {
    config.command_version = 1;
    config.hold_command_version(0);
});

/// Lets the version rise to 1.
pub const FINAL: Settings<Doser> = BASE.with_config(|config| config.command_version = 1);
// ANCHOR_END: settings

pub fn control(cycle: &mut Cycle<Doser>) {
    let is_dosing = cycle.now() < cycle.deadline();
    cycle.drive_pin_until(cycle.deadline());
    cycle.set(PUMP, &[is_dosing.into()]);
    if is_dosing && cycle.data(FLOW)[0] > 200 {
        cycle.submit(Command::Stop);
    }
}
