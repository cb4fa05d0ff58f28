//! A handover, or the failure or return of one board, loses no frame and causes no stop, while a
//! panel sends at the highest rate that the guide allows.
//!
//! Each test repeats its event on four machines: with and without a repeat filter, each with three
//! boards and with a witness. `QUORING_LONG=1` runs 1,000 events on each, and `EVENTS=N` runs N.

use quoring::controller::{CommandInput, Cycle, FlashTiming, Input, Settings};
use quoring::testing::Machine;
use quoring::typed::TypedState;
use quoring::{Duration, Instant};
use quoring_kit::{Random, ms, short_or_full};
use serde::{Deserialize, Serialize};

use super::{BUS, HEALTH, MACHINE_ID};

const PANEL: u32 = 0x210;
/// The time between two frames, and between two changes of the panel's value.
const PERIOD: Duration = ms(25);
const CHANGE_INTERVAL: Duration = ms(100);
/// Each machine has another seed and flash, and gets this many events.
const EVENTS_PER_MACHINE: usize = 25;

#[derive(Default, Debug, Serialize, Deserialize)]
struct Dial {
    value: u16,
    /// The commands of the panel, and those that were neither the value nor the next one.
    commands: u32,
    jumps: u32,
    stops: u32,
}

#[derive(PartialEq, Serialize, Deserialize)]
enum DialCommand {
    Set(u16),
    Stop,
}

impl TypedState for Dial {
    type Command = DialCommand;
    type Reply = ();

    fn apply(&mut self, command: DialCommand) {
        let DialCommand::Set(value) = command else { return self.stops += 1 };
        self.jumps += u32::from(value.wrapping_sub(self.value) > 1);
        (self.value, self.commands) = (value, self.commands + 1);
    }
}

const COMMANDS: &[CommandInput<DialCommand>] =
    &[CommandInput::new(PANEL, 2, |data| Some(DialCommand::Set(u16::from_le_bytes([data[0], data[1]]))))];

fn control(cycle: &mut Cycle<'_, Dial>) {
    cycle.drive_pin();
}

/// A machine, and its panel.
struct Console {
    machine: Machine<Dial>,
    boards: usize,
    random: Random,
    value: u16,
    started_at: Instant,
    changed_at: Instant,
}

impl Console {
    fn new(has_filter: bool, has_witness: bool, seed: u64) -> Self {
        let boards = if has_witness { 2 } else { 3 };
        let mut settings = Settings::<Dial>::new(boards as u8, BUS, HEALTH)
            .with_commands(COMMANDS)
            .with_stop_command(&DialCommand::Stop)
            .with_release(Duration::ZERO);
        if has_filter {
            settings = settings.with_repeat_filter(|dial, command| *command == DialCommand::Set(dial.value));
        }
        if has_witness {
            settings = settings.with_witness(MACHINE_ID);
        }
        let flashes = [FlashTiming::STM32G0, FlashTiming::STM32G4, FlashTiming::STM32G0.in_separate_bank()];
        let machine = Machine::new(settings, control).with_seed(seed).with_flash(flashes[seed as usize % 3]);
        machine.allow_flash_wear();
        machine.commission();
        let now = machine.now();
        let mut console =
            Self { machine, boards, random: Random::from_any(seed), value: 0, started_at: now, changed_at: now };
        console.turn_dial();
        console
    }

    const fn panel() -> Input {
        Input::monitored(PANEL, 3, PERIOD)
    }

    fn turn_dial(&mut self) {
        (self.value, self.changed_at) = (self.value + 1, self.machine.now());
        self.machine.set_input(Self::panel(), &self.value.to_le_bytes(), PERIOD);
    }

    /// Runs for a random time between two bounds, in milliseconds.
    fn run(&mut self, least: usize, most: usize) {
        let end = self.machine.now() + Duration((1000 * least + self.random.below(1000 * (most - least))) as u64);
        while self.machine.now() < end {
            self.machine.run_for(end.min(self.changed_at + CHANGE_INTERVAL) - self.machine.now());
            if self.machine.now() >= self.changed_at + CHANGE_INTERVAL {
                self.turn_dial();
            }
        }
    }

    fn active(&self) -> usize {
        self.machine.active().unwrap_or_else(|| panic!("no board is active:\n{}", self.machine))
    }

    fn any_standby(&mut self) -> usize {
        (self.active() + 1 + self.random.below(self.boards - 1)) % self.boards
    }

    /// Waits until the last event is over, including the time in which it could cause a stop.
    fn recover(&mut self) {
        self.run(300, 400);
        self.machine.run_until_ready();
        self.run(700, 1000);
        self.machine.run_until_ready();
    }

    /// Switches the panel off between two frames. Returns how many it has sent.
    fn silence(&self) -> u32 {
        let frames = (self.machine.now() - self.started_at).0 / PERIOD.0 + 2;
        let end = self.started_at + Duration(frames * PERIOD.0 - PERIOD.0 / 2);
        self.machine.run_for(end - self.machine.now());
        self.machine.silence_input(Self::panel());
        self.machine.run_for(self.machine.longest_gap().times(3));
        frames as u32
    }
}

fn assert_harmless(event: fn(&mut Console)) {
    let events = std::env::var("EVENTS").map_or(short_or_full(5, 1000), |it| it.parse().expect("EVENTS is a number"));
    let mut failures = Vec::new();
    for (has_filter, has_witness) in [(false, false), (true, false), (false, true), (true, true)] {
        for (seed, first) in (0..events).step_by(EVENTS_PER_MACHINE).enumerate() {
            let mut console = Console::new(has_filter, has_witness, seed as u64);
            console.recover();
            for _ in first..events.min(first + EVENTS_PER_MACHINE) {
                event(&mut console);
                console.recover();
                if console.machine.state().stops > 0 {
                    eprintln!("a stop before {:?}:\n{}", console.machine.now(), console.machine);
                    break;
                }
            }
            let (frames, dial) = (console.silence(), console.machine.state());
            let commands = if has_filter { console.value.into() } else { frames };
            if (dial.commands, dial.jumps, dial.stops) != (commands, 0, 0) {
                let machine = format!("filter: {has_filter}, witness: {has_witness}, seed {seed}");
                failures.push(format!("{machine}: {commands} commands have led to {dial:?}"));
            }
        }
    }
    assert!(failures.is_empty(), "{}", failures.join("\n"));
}

#[test]
fn handovers_lose_no_frame_and_cause_no_stop() {
    assert_harmless(|console| {
        // The leader refuses while the standbys lag, as in an erase.
        let board = console.active();
        let has_handed_over = (0..10).any(|_| {
            console.machine.request_handover(board);
            console.run(500, 600);
            console.machine.active() != Some(board)
        });
        assert!(has_handed_over, "{}", console.machine);
    });
}

#[test]
fn power_losses_of_the_active_board_lose_no_frame_and_cause_no_stop() {
    assert_harmless(|console| {
        let board = console.active();
        console.machine.cut_power(board);
        console.run(0, 1500);
        console.machine.restore_power(board);
    });
}

#[test]
fn restarts_of_a_standby_lose_no_frame_and_cause_no_stop() {
    assert_harmless(|console| {
        let board = console.any_standby();
        console.machine.cut_power(board);
        console.run(0, 500);
        console.machine.restore_power(board);
    });
}

/// The longest ones make the standby catch up from a snapshot.
#[test]
fn long_disconnections_of_a_standby_lose_no_frame_and_cause_no_stop() {
    assert_harmless(|console| {
        let board = console.any_standby();
        console.machine.unplug(board);
        let most = if console.random.one_in(5) { 12_000 } else { 2000 };
        console.run(500, most);
        console.machine.plug(board);
    });
}
