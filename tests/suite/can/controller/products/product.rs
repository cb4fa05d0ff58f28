//! A random product: its settings, and its control function.

use std::cell::RefCell;
use std::rc::Rc;

use quoring::controller::{CanConfig, CommandInput, Cycle, FlashTiming, Input, Output, Settings};
use quoring::status::LogIndex;
use quoring::{Duration, Instant};
use quoring_kit::{Random, leak, ms};

use super::additions::{Additions, Load, TOOL_BITS};
use super::plant::{Command, Meter, Plant, Pump};

/// The tool sends all commands with one identifier, and the keypad with another.
pub(super) const TOOL: u32 = 0x210;
pub(super) const KEYPAD: u32 = 0x211;
pub(super) const DRIVE: u32 = 0x202;
pub(super) const HEALTH: u32 = 0x6C0;

pub(super) const SENSOR_PERIOD: Duration = ms(100);
pub(super) const SENSOR_TIMEOUT: Duration = ms(300);
const SELECTOR: Input = Input::required(0x181, 1, SENSOR_TIMEOUT);
const FLOW: Input = Input::required(0x182, 1, SENSOR_TIMEOUT);
const STATUS: Input = Input::monitored(0x183, 1, SENSOR_TIMEOUT);
const LEVEL: Input = Input::optional(0x184, 1, ms(300));

/// How the operator switches the pump.
#[derive(Clone, Copy, PartialEq, Debug)]
pub(super) enum Switch {
    /// One frame for each press.
    Panel,
    /// A keypad repeats its position.
    Keypad,
    /// A required input, which sends this byte for "on". Every board submits its value.
    Selector(u8),
}

#[derive(Clone, Copy, Debug)]
pub(super) struct Product {
    pub(super) switch: Switch,
    /// One bit for each of `FLOW`, `STATUS` and `LEVEL`.
    sensors: usize,
    pub(super) period: Duration,
    /// The minimum off time that `control` itself keeps for the pump.
    pub(super) rest: Duration,
    pub(super) release: Duration,
    pub(super) buses: usize,
    pub(super) command_bus: usize,
    pub(super) has_witness: bool,
    /// Whether its first release has timers.
    pub(super) has_time: bool,
    bit_rate: u32,
    timeout: Option<Duration>,
    pub(super) flash: FlashTiming,
    pub(super) added: Additions,
}

/// What the control function of a board has seen and done in its last call.
#[derive(Clone, Default)]
pub(super) struct View {
    pub(super) calls: u64,
    pub(super) applied: LogIndex,
    /// The level of a GPIO with a second load.
    pub(super) heats: bool,
    pub(super) pump: Pump,
    /// How many one-time frames the board has queued, in all its runs.
    pub(super) pulses: u32,
    pub(super) engine_id: Option<u32>,
    /// The time left on the board's timer for the horn.
    pub(super) horn_left: Duration,
}

pub(super) type Views = Rc<RefCell<[View; 3]>>;

/// The connection of a running program to its view. A reset clears the GPIO.
#[derive(Clone)]
struct Gpio {
    views: Views,
    board: Option<usize>,
}

impl Drop for Gpio {
    fn drop(&mut self) {
        self.board.into_iter().for_each(|board| self.views.borrow_mut()[board].heats = false);
    }
}

pub(super) fn pick<T: Copy>(random: &mut Random, choices: &[T]) -> T {
    choices[random.below(choices.len())]
}

impl Product {
    pub(super) fn draw(random: &mut Random, added: Additions) -> Self {
        let buses = 1 + usize::from(random.one_in(4));
        let switches = [Switch::Panel, Switch::Panel, Switch::Keypad, Switch::Selector(0), Switch::Selector(1)];
        Self {
            switch: pick(random, &switches),
            sensors: random.below(8),
            period: ms(pick(random, &[50, 200, 1000, 2000])),
            rest: ms(pick(random, &[0, 300])),
            release: ms(pick(random, &[0, 5, 50])),
            buses,
            command_bus: random.below(buses),
            has_witness: random.one_in(8),
            has_time: !random.one_in(4),
            bit_rate: pick(random, &[250_000, 500_000]),
            timeout: random.one_in(3).then_some(ms(1000)),
            flash: pick(random, &[FlashTiming::STM32G0, FlashTiming::STM32G4, FlashTiming::STM32G0.in_separate_bank()]),
            added,
        }
    }

    /// Returns the number of boards that run the product.
    pub(super) const fn boards(&self) -> usize {
        if self.has_witness { 2 } else { 3 }
    }

    pub(super) fn inputs(&self) -> Vec<Input> {
        let sensors =
            [self.wired(FLOW), STATUS, LEVEL].into_iter().enumerate().filter(|(bit, _)| self.sensors >> bit & 1 == 1);
        let selector = matches!(self.switch, Switch::Selector(_)).then_some(self.selector());
        sensors.map(|(_, input)| input).chain(selector).chain(self.added.inputs()).collect()
    }

    pub(super) const fn selector(&self) -> Input {
        self.wired(SELECTOR)
    }

    /// Returns whether a board needs the bus of the commands for a required input.
    pub(super) fn requires_command_bus(&self) -> bool {
        let has_flow = self.sensors & 1 == 1;
        has_flow && (self.command_bus == 0 || self.added.wiring.has_sensors_beside_commands)
    }

    const fn wired(&self, input: Input) -> Input {
        let is_on_second_bus = self.command_bus == 1 && self.added.wiring.has_sensors_beside_commands;
        if is_on_second_bus { input.on_second_bus() } else { input }
    }

    pub(super) fn output(&self) -> Option<Output> {
        self.added.wiring.has_frames().then_some(Output::new(DRIVE, 1, self.period))
    }

    pub(super) fn settings<M: Meter, const BYTES: usize>(&self) -> Settings<Plant<M>, BYTES> {
        let tool = CommandInput::new(TOOL, 1, decode);
        let tool = if self.added.has_tool_mask { tool.with_mask(!TOOL_BITS) } else { tool };
        let commands = [tool, CommandInput::new(KEYPAD, 1, |it| Some(Command::Key(it[0] == 1)))];
        let commands = commands.map(|input| if self.command_bus == 1 { input.on_second_bus() } else { input });
        let mut settings =
            Settings::<Plant<M>, BYTES>::new(self.boards() as u8, CanConfig::standard(0x680, self.bit_rate), HEALTH)
                .with_bus_load(10)
                .with_inputs(self.inputs().leak())
                .with_outputs(Vec::from_iter(self.output().into_iter().chain(self.added.outputs())).leak())
                .with_pins(Vec::from_iter(self.added.loads().map(Load::pin)).leak())
                .with_commands(leak(commands))
                .with_stop_command(&Command::Switch(false))
                .with_release(self.release);
        if self.switch == Switch::Keypad {
            settings = settings
                .with_repeat_filter(|plant, command| matches!(command, Command::Key(key) if *key == plant.pump.is_on));
        }
        if self.added.horn.is_some() {
            settings = settings.with_timers(&[|plant| plant.pump.horn_end]);
        }
        if self.buses == 2 {
            settings = settings.with_second_bus(CanConfig::standard(0x640, 500_000));
        }
        if self.has_witness {
            settings = settings.with_witness(0xC01D);
        }
        self.timeout.map_or(settings, |timeout| settings.with_election_timeout(timeout))
    }

    pub(super) fn control<M: Meter>(self, views: &Views) -> impl FnMut(&mut Cycle<'_, Plant<M>>) + Clone + use<M> {
        let (mut gpio, mut rest_end) = (Gpio { views: Rc::clone(views), board: None }, Instant(0));
        let mut pulse_due = Instant(0);
        move |cycle| {
            let pump = &cycle.state().pump;
            if let Switch::Selector(on) = self.switch
                && (cycle.data(self.selector())[0] == on) != pump.is_on
            {
                cycle.submit(Command::Switch(!pump.is_on));
            }
            let runs = cycle.is_active() && pump.is_on;
            if !runs {
                rest_end = cycle.now() + self.rest;
            } else if cycle.now() >= rest_end && self.added.wiring.has_pins() {
                cycle.drive_pin();
            }
            self.output().into_iter().for_each(|output| cycle.set(output, &[pump.is_on.into()]));

            let board = *gpio.board.insert(cycle.board().into());
            let view = &mut gpio.views.borrow_mut()[board];
            self.added.control(cycle, view, &mut pulse_due);
            (view.calls, view.heats) = (view.calls + 1, runs);
            if std::mem::replace(&mut view.applied, cycle.status().applied) != view.applied {
                view.pump.clone_from(pump);
            }
        }
    }
}

fn decode(data: &[u8]) -> Option<Command> {
    postcard::from_bytes(data).ok()
}
