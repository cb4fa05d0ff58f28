//! A dosing pump. It runs for the time that a tool requests, even across a failover.
#![no_std]

use quoring::controller::{CanConfig, CommandInput, Cycle, Input, Output, Settings};
use quoring::{CommandContext, Duration, Timestamp, typed::TypedState};
use serde::{Deserialize, Serialize};

/// The state, which all boards keep in flash.
#[derive(Clone, Default, Debug, Serialize, Deserialize)]
pub struct Doser {
    pub doses: u32,
    pub until: Option<Timestamp>,
}

#[derive(Serialize, Deserialize)]
pub enum Command {
    Dose { seconds: u8 },
    Stop,
}

impl TypedState for Doser {
    type Command = Command;
    type Reply = ();

    // ANCHOR: timer
    fn apply_with_context(&mut self, command: Command, context: CommandContext) {
        // In the first second of a new cluster, `time()` can fail, and the dose is ignored.
        if let (Command::Dose { seconds: seconds @ 1.. }, Ok(now)) = (command, context.time()) {
            self.until = Some(now + Duration::from_secs(seconds.into()));
            self.doses = self.doses.wrapping_add(1);
        } else {
            self.until = None;
        }
    }

    fn next_deadline(&self) -> Option<Timestamp> {
        self.until
    }

    fn handle_deadline(&mut self, _now: Timestamp) {
        self.until = None;
    }
    // ANCHOR_END: timer
}

pub const FLOW: Input = Input::required(0x182, 1, Duration::from_millis(300));
pub const PUMP: Output = Output::new(0x202, 1, Duration::from_millis(50));

pub const SETTINGS: Settings<Doser> = Settings::new(3, CanConfig::standard(0x680, 500_000), 0x6C0)
    .with_bus_load(10)
    .with_inputs(&[FLOW])
    .with_outputs(&[PUMP])
    .with_commands(&[CommandInput::new(0x210, 1, |data| Some(Command::Dose { seconds: data[0] }))])
    .with_stop_command(&Command::Stop)
    .with_timers(&[|doser: &Doser| doser.until])
    .with_release(Duration::from_millis(5));

/// Runs on every board, but only the active one drives the valve's pin and the pump.
pub fn control(cycle: &mut Cycle<Doser>) {
    // ANCHOR: outputs
    let is_dosing = cycle.now() < cycle.deadline();
    cycle.drive_pin_until(cycle.deadline());
    cycle.set(PUMP, &[is_dosing.into()]);
    // ANCHOR_END: outputs
    if is_dosing && cycle.data(FLOW)[0] > 200 {
        cycle.submit(Command::Stop); // a burst hose
    }
}
