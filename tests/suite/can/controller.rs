//! The controller for Rust, in a [`Machine`]. Every test also passes the machine's own checks for
//! split brain, lost commands and diverging states.

mod all_settings;
mod availability;
mod backlog;
mod board_check;
mod checks;
mod commands;
mod decisions;
mod fail_safe;
mod failover;
mod firmware;
mod gate;
mod handle;
mod history;
mod inputs;
mod keys;
mod late_outputs;
mod long_frames;
mod missing_inputs;
mod mistakes;
mod no_false_stop;
mod outputs;
mod own_frames;
mod pins;
mod products;
mod repairs;
mod search;
mod second_bus;
mod service;
mod stops;
mod timeouts;
mod timers;
mod updates;
mod witness;

use std::ops::Range;

use quoring::controller::{
    Button, CanConfig, CommandInput, Cycle, FlashTiming, Input, Output, Pin, Reason, Settings, StopCause, Warning,
};
use quoring::testing::Machine;
use quoring::typed::TypedState;
use quoring::{CommandContext, Duration, Timestamp};
use quoring_kit::{assert_found, ms};
use serde::{Deserialize, Serialize};

/// The state of all tests. They share one type, so that the controller is compiled once.
#[derive(Clone, Default, PartialEq, Debug, Serialize, Deserialize)]
struct Pump {
    is_on: bool,
    until: Option<Timestamp>,
    /// How many notes were applied, the last one, and whether one was not above the one before.
    notes: u16,
    last_note: u16,
    is_disordered: bool,
    /// What `Command::Sample` has read outside the state.
    sample: u32,
}

#[derive(Serialize, Deserialize)]
enum Command {
    Switch(bool),
    Dose(u8),
    Note(u16),
    Sample,
    Stop,
    Idle,
}

impl TypedState for Pump {
    type Command = Command;
    /// The number of notes.
    type Reply = u16;

    fn apply_with_context(&mut self, command: Command, context: CommandContext) -> u16 {
        match command {
            Command::Switch(is_on) => self.is_on = is_on,
            Command::Dose(time) => self.until = context.time().ok().map(|now| now + seconds(time.into())),
            Command::Note(note) => {
                self.is_disordered |= note <= self.last_note;
                (self.notes, self.last_note) = (self.notes + 1, note);
            }
            Command::Sample => self.sample = checks::next_sample(),
            Command::Stop => (self.is_on, self.until) = (false, None),
            Command::Idle => {}
        }
        self.notes
    }

    fn next_deadline(&self) -> Option<Timestamp> {
        self.until
    }

    fn handle_deadline(&mut self, _: Timestamp) {
        self.until = None;
    }
}

const FLOW: Input = Input::required(0x182, 1, ms(300));
const DRIVE: Input = Input::monitored(0x183, 1, ms(300));
const SPEED: Output = Output::new(0x202, 2, ms(50));
const SENSOR_PERIOD: Duration = ms(100);

const SWITCH: u32 = 0x210;
const DOSE: u32 = 0x211;
const NOTE: u32 = 0x212;
const SAMPLE: u32 = 0x213;

const BUS: CanConfig = CanConfig::standard(0x680, 250_000);
const SECOND_BUS: CanConfig = CanConfig::standard(0x640, 500_000);
const FD_BUS: CanConfig = CanConfig::standard(0x660, 500_000).with_fd().with_data_bit_rate(2_000_000);
const KEY: [u8; 16] = *b"a key for a test";
const MACHINE_ID: u32 = 0xC01D;
const HEALTH: u32 = 0x6C0;
const TIMEOUT: Duration = ms(1000);
const RELEASE: Duration = ms(30);

/// The slowest flash that erases in the background.
const SEPARATE_BANK: FlashTiming = FlashTiming::STM32G0.in_separate_bank();

const fn settings(boards: u8, bus: CanConfig) -> Settings<Pump> {
    derived(boards, bus).with_election_timeout(TIMEOUT).with_release(RELEASE)
}

/// Returns settings without an election timeout.
const fn derived(boards: u8, bus: CanConfig) -> Settings<Pump> {
    const COMMANDS: &[CommandInput<Command>] = &[
        CommandInput::new(SWITCH, 1, |data| (data[0] < 2).then_some(Command::Switch(data[0] == 1))),
        CommandInput::new(DOSE, 1, |data| Some(Command::Dose(data[0]))),
        CommandInput::new(NOTE, 2, |data| Some(Command::Note(u16::from_le_bytes([data[0], data[1]])))),
        CommandInput::new(SAMPLE, 0, |_| Some(Command::Sample)),
    ];
    bare(boards, bus).with_inputs(&[FLOW, DRIVE]).with_outputs(&[SPEED]).with_commands(COMMANDS)
}

/// Returns settings without frames.
const fn bare(boards: u8, bus: CanConfig) -> Settings<Pump> {
    Settings::<Pump>::new(boards, bus, HEALTH)
        .with_stop_command(&Command::Stop)
        .with_release(Duration::ZERO)
        .with_timers(&[|pump| pump.until])
}

const SETTINGS: Settings<Pump> = settings(3, BUS);

/// The output contains the board and its flow, so that a test sees who sends.
fn control(cycle: &mut Cycle<'_, Pump>) {
    if cycle.state().is_on {
        cycle.drive_pin()
    } else {
        cycle.drive_pin_until(cycle.deadline())
    }
    cycle.set(SPEED, &[cycle.board(), cycle.data(FLOW)[0]]);
}

const fn seconds(count: u64) -> Duration {
    ms(1000 * count)
}

type Control = Box<dyn FnMut(&mut Cycle<'_, Pump>)>;

/// Returns a blank machine whose sensors run.
fn blank_with(settings: Settings<Pump>, seed: u64, create: impl Fn(usize) -> Control + 'static) -> Machine<Pump> {
    let machine = Machine::with_factory(settings, create).with_seed(seed);
    machine.set_input(FLOW, &[7], SENSOR_PERIOD);
    machine.set_input(DRIVE, &[1], SENSOR_PERIOD);
    machine
}

fn blank(settings: Settings<Pump>, seed: u64) -> Machine<Pump> {
    blank_with(settings, seed, |_| Box::new(control))
}

fn commissioned(seed: u64) -> Machine<Pump> {
    let machine = blank(SETTINGS, seed);
    machine.commission();
    machine
}

/// Returns a machine whose pin is on, with its active board and the two others.
fn running(seed: u64) -> (Machine<Pump>, [usize; 3]) {
    running_with(SETTINGS, seed)
}

fn running_with(settings: Settings<Pump>, seed: u64) -> (Machine<Pump>, [usize; 3]) {
    let machine = blank(settings, seed);
    machine.commission();
    let boards = switch_on(&machine);
    (machine, boards)
}

fn switch_on(machine: &Machine<Pump>) -> [usize; 3] {
    machine.send(SWITCH, &[1]);
    machine.run_until(|| machine.is_pin_on());
    machine.run_until_ready();
    roles(machine)
}

fn roles(machine: &Machine<Pump>) -> [usize; 3] {
    let active = machine.active().expect("a board is active");
    [active, (active + 1) % 3, (active + 2) % 3]
}

fn restart(machine: &Machine<Pump>, board: usize) {
    machine.cut_power(board);
    machine.restore_power(board);
}

fn reason(machine: &Machine<Pump>, board: usize) -> Option<Reason> {
    machine.report(board)?.reason
}

fn warning(machine: &Machine<Pump>, board: usize) -> Option<Warning> {
    machine.report(board)?.warning
}

/// Returns the cause of the last stop of each of three boards that has had one.
fn stops(machine: &Machine<Pump>) -> Vec<StopCause> {
    (0..3).filter_map(|board| machine.report(board)?.stop).collect()
}

/// Checks that the pin stays off, without even a pulse, while `scenario` runs and for some seconds.
#[track_caller]
fn assert_no_start(machine: &Machine<Pump>, scenario: impl FnOnce()) {
    _ = machine.take_edges(Pin::new(0));
    scenario();
    machine.run_for(ms(100));
    machine.run_for(machine.longest_gap().times(4));
    let edges = machine.take_edges(Pin::new(0));
    assert!(!machine.is_pin_on() && edges.iter().all(|(.., is_on)| !is_on), "{edges:?}\n{machine}");
}

/// Returns whether the pin is on, and the output comes from this board.
fn drives(machine: &Machine<Pump>, board: usize) -> bool {
    machine.is_pin_on() && machine.output(SPEED).is_some_and(|data| usize::from(data[0]) == board)
}

/// Runs until another board drives the pin and the output, and returns how long that took.
#[track_caller]
fn failover(machine: &Machine<Pump>, old: usize) -> Duration {
    machine.run_until(|| machine.active().is_some_and(|new| new != old && drives(machine, new)))
}

/// Checks that a condition holds for a time.
#[track_caller]
fn assert_stays(machine: &Machine<Pump>, time: Duration, mut condition: impl FnMut() -> bool) {
    let end = machine.now() + time;
    machine.run_until(|| !condition() || machine.now() >= end);
    assert!(condition(), "it has ended {:?} early:\n{machine}", end - machine.now());
}

/// Returns the seeds of a search: the first `count`, or those that an environment variable names.
fn selected_seeds(variable: &str, count: u64) -> Range<u64> {
    let Ok(text) = std::env::var(variable) else { return 0..count };
    let number = |text: &str| text.parse::<u64>().unwrap_or_else(|_| panic!("{variable} is SEED or FIRST..END"));
    text.split_once("..").map_or_else(|| number(&text)..number(&text) + 1, |(first, end)| number(first)..number(end))
}
