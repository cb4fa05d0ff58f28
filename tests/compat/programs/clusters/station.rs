//! The flash of a pump station that 0.1.5 has stored, before and after a migration. Its types use
//! each encoding that a fingerprint hashes without `alloc`.

use std::fmt::Debug;

use quoring::controller::{CanConfig, CommandInput, Controller, Cycle, Input, Memory, Output, Settings};
use quoring::typed::{Migration, TypedState};
use quoring::{CommandContext, Duration, Timestamp};
use serde::{Deserialize, Serialize};

use crate::new::controller::{Hardware, Product};
use crate::rack::{PAGE, PAGES, Rack, blank};
use crate::{keep, read, read_text};

#[derive(Clone, Copy, Default, Debug, Serialize, Deserialize)]
enum Mode {
    #[default]
    Off,
    Manual(i8),
    Automatic {
        gain: f32,
        offset: i16,
    },
}

#[derive(Serialize, Deserialize)]
enum Command {
    Ran(u8),
    Flush { seconds: u8, is_full: bool },
    Set(Mode),
}

/// Version 1 appends a variant.
#[derive(Serialize, Deserialize)]
enum LaterCommand {
    Ran(u8),
    Flush { seconds: u8, is_full: bool },
    Set(Mode),
    Tripped(u8),
}

/// The fields that all versions have.
#[derive(Clone, Default, Debug, Serialize, Deserialize)]
struct Common {
    mode: Mode,
    flush_until: Option<Timestamp>,
    /// The index and the version that the last timer saw.
    flushed: (u64, u8),
    units: (char, f64, bool, u128, Duration),
}

#[derive(Clone, Default, Debug, Serialize, Deserialize)]
struct Station {
    hours: [u32; 3],
    common: Common,
}

#[derive(Clone, Copy, Default, Debug, Serialize, Deserialize)]
struct Pump {
    hours: u32,
    trips: u16,
}

/// Version 1. The firmware after it has dropped the migration.
#[derive(Clone, Default, Debug, Serialize, Deserialize)]
struct LaterStation<const MIGRATES: bool = true> {
    pumps: [Pump; 3],
    common: Common,
}

impl<const MIGRATES: bool> From<Station> for LaterStation<MIGRATES> {
    fn from(old: Station) -> Self {
        Self { pumps: old.hours.map(|hours| Pump { hours, trips: 0 }), common: old.common }
    }
}

impl<const MIGRATES: bool> From<&LaterStation<MIGRATES>> for Station {
    fn from(new: &LaterStation<MIGRATES>) -> Self {
        Self { hours: new.pumps.map(|pump| pump.hours), common: new.common.clone() }
    }
}

impl Common {
    fn flush(&mut self, seconds: u8, is_full: bool, context: CommandContext) {
        let time = Duration::from_secs(seconds.into());
        (self.flush_until, self.units) =
            (context.time().ok().map(|now| now + time), ('l', 0.25, is_full, 1 << 70, time));
    }

    fn end_flush(&mut self, context: CommandContext) {
        (self.flush_until, self.flushed) = (None, (context.index().0, context.command_version()));
    }
}

impl TypedState for Station {
    type Command = Command;
    type Reply = ();

    fn apply_with_context(&mut self, command: Command, context: CommandContext) {
        match command {
            Command::Ran(pump) => self.hours[usize::from(pump % 3)] += 100,
            Command::Flush { seconds, is_full } => self.common.flush(seconds, is_full, context),
            Command::Set(mode) => self.common.mode = mode,
        }
    }

    fn next_deadline(&self) -> Option<Timestamp> {
        self.common.flush_until
    }
    fn handle_deadline_with_context(&mut self, context: CommandContext) {
        self.common.end_flush(context)
    }
}

impl<const MIGRATES: bool> TypedState for LaterStation<MIGRATES> {
    type Command = LaterCommand;
    type Reply = ();
    const MIGRATION: Option<Migration<Self>> =
        if MIGRATES { Some(Migration::from_previous::<Station>(1)) } else { None };

    fn apply_with_context(&mut self, command: LaterCommand, context: CommandContext) {
        match command {
            LaterCommand::Ran(pump) => self.pumps[usize::from(pump % 3)].hours += 100,
            LaterCommand::Flush { seconds, is_full } => self.common.flush(seconds, is_full, context),
            LaterCommand::Set(mode) => self.common.mode = mode,
            LaterCommand::Tripped(pump) => self.pumps[usize::from(pump % 3)].trips += 1,
        }
    }

    fn version_of(command: &LaterCommand) -> u8 {
        matches!(command, LaterCommand::Tripped(_)).into()
    }
    fn next_deadline(&self) -> Option<Timestamp> {
        self.common.flush_until
    }
    fn handle_deadline_with_context(&mut self, context: CommandContext) {
        self.common.end_flush(context)
    }
}

/// A mistake: the state of version 0, but two fields of a command have changed places.
#[derive(Default, Debug, Serialize, Deserialize)]
struct Mistaken(Station);

#[derive(Serialize, Deserialize)]
enum MistakenCommand {
    Ran(u8),
    Flush { is_full: bool, seconds: u8 },
    Set(Mode),
}

impl TypedState for Mistaken {
    type Command = MistakenCommand;
    type Reply = ();

    fn apply(&mut self, _: MistakenCommand) {}
}

const LEVEL: Input = Input::required(0x181, 1, Duration::from_millis(300));
const DRIVE: Input = Input::monitored(0x182, 2, Duration::from_millis(300));
const SPEED: Output = Output::new(0x202, 1, Duration::from_millis(50));
const RAN: u32 = 0x210;
const FLUSH: u32 = 0x211;
const SET: u32 = 0x212;
const TRIPPED: u32 = 0x213;

/// 96 bytes suffice for the state.
const fn settings<S: TypedState>(stop: &'static S::Command) -> Settings<S, 96> {
    Settings::new(3, CanConfig::standard(0x680, 500_000), 0x330)
        .with_inputs(&[LEVEL, DRIVE])
        .with_outputs(&[SPEED])
        .with_bus_load(20)
        .with_stop_command(stop)
        .with_release(Duration::ZERO)
}

fn mode(data: &[u8]) -> Mode {
    Mode::Automatic { gain: f32::from(data[0]) / 4.0, offset: -300 }
}

const FIRST: Settings<Station, 96> =
    settings::<Station>(&Command::Set(Mode::Off)).with_config(|config| config.snapshot_after = 25).with_commands(&[
        CommandInput::new(RAN, 1, |data| Some(Command::Ran(data[0]))),
        CommandInput::new(FLUSH, 1, |data| Some(Command::Flush { seconds: data[0], is_full: true })),
        CommandInput::new(SET, 1, |data| Some(Command::Set(mode(data)))).within(Duration::from_secs(2)),
    ]);

const fn later<const MIGRATES: bool>() -> Settings<LaterStation<MIGRATES>, 96> {
    const COMMANDS: &[CommandInput<LaterCommand>] = &[
        CommandInput::new(RAN, 1, |data| Some(LaterCommand::Ran(data[0]))),
        CommandInput::new(FLUSH, 1, |data| Some(LaterCommand::Flush { seconds: data[0], is_full: true })),
        CommandInput::new(TRIPPED, 1, |data| Some(LaterCommand::Tripped(data[0]))),
    ];
    settings::<LaterStation<MIGRATES>>(&LaterCommand::Set(Mode::Off))
        .with_config(|config| (config.snapshot_after, config.command_version) = (25, 1))
        .with_commands(COMMANDS)
}

fn control<S: TypedState>(cycle: &mut Cycle<'_, S>) {
    cycle.drive_pin();
    cycle.set(SPEED, &[if cycle.is_missing(DRIVE) { 1 } else { cycle.data(LEVEL)[0] }]);
}

fn start<S: TypedState + Default + Debug>(rack: &mut Rack, board: usize, settings: Settings<S, 96>) {
    rack.start(board, |cabinet, board| {
        let memory: &mut Memory<_> = keep(Memory::new());
        Box::new(Product(Controller::new(settings, Hardware { cabinet, board, bus: 0 }, memory).unwrap(), control))
    });
}

/// Boards 0 and 1 have the stored flash, and board 2 is a blank spare. Also returns their state.
fn load(case: &str) -> (Rack, String) {
    let image = |board: u8| read(&format!("0.1.5/stored/{case}/node-{board}"));
    (Rack::new([image(0), image(1), blank()]), read_text(&format!("0.1.5/stored/{case}/state.txt")))
}

mod stored {
    use super::*;

    const ID_PAGE: usize = (PAGES - 1) * PAGE;

    #[test]
    fn the_first_firmware_gives_a_spare_the_machine_id_and_migrates() {
        let (mut rack, state) = load("first");
        let id_page = rack.image(0)[ID_PAGE..].to_vec();
        (0..3).for_each(|board| start(&mut rack, board, FIRST));
        rack.settle();
        rack.assert_state(&state);
        rack.run(1500);
        assert!(rack.image(2)[ID_PAGE..] == id_page, "the spare has another id page");
        (0..3).for_each(|board| assert_eq!(rack.last(0x320 + board).unwrap(), id_page[..4], "the announcement"));
        assert_eq!(rack.last(0x202), Some(vec![7]));

        for board in [2, 0, 1] {
            start(&mut rack, board, later::<true>());
            rack.settle();
            rack.command(RAN, board as u8);
        }
        rack.run(1000);
        rack.command(TRIPPED, 1);
        let state = rack.view(0).state.unwrap();
        rack.settle();
        rack.assert_state(&state);
        let pumps = "[Pump { hours: 2300, trips: 0 }, Pump { hours: 2300, trips: 1 }, Pump { hours: 1500,";
        assert!(state.contains(pumps), "{state}");
    }

    #[test]
    fn migrated_flash_starts_with_and_without_the_migration() {
        let (mut rack, state) = load("migrated");
        start(&mut rack, 0, later::<true>());
        (1..3).for_each(|board| start(&mut rack, board, later::<false>()));
        rack.settle();
        rack.assert_state(&state);
    }

    #[test]
    fn the_fingerprint_halts_firmware_whose_types_have_changed() {
        let (mut rack, _) = load("first");
        start(&mut rack, 0, settings::<LaterStation<false>>(&LaterCommand::Set(Mode::Off)));
        start(&mut rack, 1, settings::<Mistaken>(&MistakenCommand::Set(Mode::Off)));
        rack.run(3000);
        for (board, halt) in [(0, "Halted(StateTypeChanged)"), (1, "Halted(CommandTypeChanged)")] {
            let report = rack.view(board).report.unwrap();
            assert!(report.contains(halt), "{report}");
        }
    }
}
