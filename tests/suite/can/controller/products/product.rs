//! A random product, and its settings.

use quoring::Duration;
use quoring::controller::{CanConfig, CommandInput, FlashTiming, Input, Output, Pin, Settings};
use quoring_kit::{Random, leak, ms};

use super::super::{HEALTH, KEY, MACHINE_ID};
use super::plant::{Command, HasPump};
use super::sensors::{ENGINE_ID, Sensor};

/// The most boards of a machine.
pub(super) const PLACES: usize = 5;

/// The tool sends all its commands with one identifier, which may vary in these bits.
pub(super) const TOOL: u32 = 0x210;
pub(super) const TOOL_BITS: u32 = 0xC;
pub(super) const KEYPAD: u32 = 0x211;
pub(super) const LIGHT: u32 = 0x222;

pub(super) const DRIVE: u32 = 0x202;
pub(super) const COUNTER: u32 = 0x203;
pub(super) const DISPLAY: u32 = 0x204;
pub(super) const PULSE: u32 = 0x205;
/// The machine's own frame of the engine's parameter group.
const OWN_ENGINE_ID: u32 = ENGINE_ID | 0xFE;

/// How the operator switches the pump.
#[derive(Clone, Copy, PartialEq, Debug)]
pub(super) enum Switch {
    /// One frame for each press.
    Panel,
    /// A keypad repeats its position with this period, and counts its frames in another byte.
    Keypad(Duration),
    /// A required input, which sends this byte for "on".
    Selector(u8),
}

/// What a pin switches.
#[derive(Clone, Copy, Debug)]
pub(super) struct Load {
    pub(super) number: u8,
    pub(super) pin: Pin,
    pub(super) release: Duration,
    /// How long its pin must stay off.
    pub(super) rest: Duration,
}

impl Load {
    fn draw(random: &mut Random, number: u8, default_release: Duration) -> Self {
        let own_release = pick(random, &[None, Some(ms(0)), Some(ms(10)), Some(ms(80))]);
        let (min_off, release) = (ms(pick(random, &[0, 0, 30, 700, 2500])), own_release.unwrap_or(default_release));
        let pin = Pin::new(number).with_min_off(min_off);
        let rest = if min_off == Duration::ZERO { min_off } else { min_off + release };
        Self { number, pin: own_release.map_or(pin, |release| pin.with_release(release)), release, rest }
    }
}

#[derive(Debug)]
pub(super) struct Product {
    /// The number of boards that run the product.
    pub(super) boards: usize,
    pub(super) has_witness: bool,
    has_key: bool,
    /// Whether its first release has timers.
    pub(super) has_time: bool,
    bit_rate: u32,
    timeout: Option<Duration>,
    pub(super) flash: FlashTiming,
    pub(super) buses: usize,
    pub(super) command_bus: usize,
    /// The bus of the selector and the flow sensor.
    sensor_bus: usize,
    output_bus: usize,

    pub(super) switch: Switch,
    pub(super) has_tool_mask: bool,
    pub(super) sensors: Vec<Sensor>,
    /// Whether `control` asks if the level is missing, before it reads it.
    pub(super) guards_level: bool,

    release: Duration,
    /// The minimum off time that `control` itself keeps for the pump.
    pub(super) rest: Duration,
    pub(super) pump: Option<Load>,
    /// It runs with the pump.
    pub(super) fan: Option<Load>,
    /// It sounds for this many tenths of a second after its command, while the pump runs.
    pub(super) horn: Option<(Load, u8)>,

    /// The period of the frame that tells a drive whether the pump is on.
    pub(super) drive: Option<Duration>,
    /// The period of a live counter.
    pub(super) counter: Option<Duration>,
    /// The minimum interval of a frame with the last note.
    pub(super) display: Option<Duration>,
    pub(super) has_pulses: bool,
    /// Whether one of its outputs matches the mask of the engine's input.
    has_overlap: bool,
    /// Whether each board sends a status with `Cycle::send`.
    pub(super) has_status: bool,
}

pub(super) fn pick<T: Copy>(random: &mut Random, choices: &[T]) -> T {
    choices[random.below(choices.len())]
}

impl Product {
    pub(super) fn draw(random: &mut Random) -> Self {
        let (boards, has_witness) =
            pick(random, &[(2, true), (5, false), (3, false), (3, false), (3, false), (3, false)]);
        let (has_pins, has_frames) = pick(random, &[(true, true), (true, true), (true, false), (false, true)]);
        let (buses, release) = (1 + usize::from(random.one_in(3)), ms(pick(random, &[0, 5, 50])));
        let (keypad, selector) =
            (Switch::Keypad(ms(pick(random, &[30, 100]))), Switch::Selector(random.below(2) as u8));
        let switch = pick(random, &[Switch::Panel, Switch::Panel, keypad, selector]);
        let groups: [&[Sensor]; 6] = [
            &[Sensor::Flow],
            &[Sensor::Engine],
            &[Sensor::Cells, Sensor::Temperatures],
            &[Sensor::Status, Sensor::Gauge],
            &[Sensor::Level],
            &[Sensor::Demand],
        ];
        let mut sensors = Vec::from_iter(groups.into_iter().filter(|_| random.one_in(2)).flatten().copied());
        sensors.extend((switch == selector).then_some(Sensor::Selector));
        let [pump, fan, horn] = [0, 1, 5].map(|number| Load::draw(random, number, release));
        Self {
            boards,
            has_witness,
            has_key: random.one_in(6),
            has_time: !random.one_in(4),
            bit_rate: pick(random, &[250_000, 500_000]),
            timeout: random.one_in(6).then_some(ms(1000)),
            flash: pick(random, &[FlashTiming::STM32G0, FlashTiming::STM32G4, FlashTiming::STM32G0.in_separate_bank()]),
            buses,
            command_bus: random.below(buses),
            sensor_bus: random.below(buses),
            output_bus: random.below(buses),
            switch,
            has_tool_mask: random.one_in(2),
            guards_level: !random.one_in(3),
            release,
            rest: ms(pick(random, &[0, 300])),
            pump: has_pins.then_some(pump),
            fan: (has_pins && random.one_in(2)).then_some(fan),
            horn: (has_pins && random.one_in(2)).then(|| (horn, pick(random, &[5, 20, 80]))),
            drive: has_frames.then(|| ms(pick(random, &[50, 200, 1000, 2000]))),
            counter: (has_frames && random.one_in(2)).then(|| ms(pick(random, &[30, 100, 500]))),
            display: (has_frames && random.one_in(2)).then(|| ms(pick(random, &[40, 150]))),
            has_pulses: has_frames && random.one_in(2),
            has_overlap: has_frames && sensors.contains(&Sensor::Engine) && random.one_in(2),
            has_status: random.one_in(3),
            sensors,
        }
    }

    /// Returns the same product with only one bus, the pump's pin, and a panel.
    pub(super) fn simplified(self) -> Self {
        let (buses, command_bus, sensors, switch) = (1, 0, Vec::new(), Switch::Panel);
        let (fan, horn, drive, counter, display) = Default::default();
        let [has_key, has_pulses, has_overlap, has_status] = [false; 4];
        let plain = Self { buses, command_bus, sensors, switch, fan, horn, drive, counter, display, ..self };
        Self { has_key, has_pulses, has_overlap, has_status, ..plain }
    }

    /// Returns the number of boards, with the witness.
    pub(super) fn nodes(&self) -> usize {
        self.boards + usize::from(self.has_witness)
    }

    pub(super) fn input(&self, sensor: Sensor) -> Input {
        let is_on_second_bus = self.sensor_bus == 1 && matches!(sensor, Sensor::Selector | Sensor::Flow);
        if is_on_second_bus { sensor.input().on_second_bus() } else { sensor.input() }
    }

    /// Returns the loads that are on whenever the pump should be.
    pub(super) fn steady_loads(&self) -> impl Iterator<Item = Load> + use<> {
        self.pump.into_iter().chain(self.fan)
    }

    pub(super) fn loads(&self) -> impl Iterator<Item = Load> + use<> {
        self.steady_loads().chain(self.horn.map(|(load, _)| load))
    }

    /// Returns the outputs for the drive, the counter, the display, the pulses and the overlap.
    pub(super) fn outputs(&self) -> [Option<Output>; 5] {
        let wired = |output: Output| if self.output_bus == 1 { output.on_second_bus() } else { output };
        [
            self.drive.map(|period| wired(Output::new(DRIVE, 1, period))),
            self.counter.map(|period| wired(Output::new(COUNTER, 4, period).live())),
            self.display.map(|interval| Output::new(DISPLAY, 4, ms(1000)).on_change(interval)),
            self.has_pulses.then_some(Output::once(PULSE, 4)),
            self.has_overlap.then_some(Output::new(OWN_ENGINE_ID, 1, ms(100))),
        ]
    }

    pub(super) fn settings<S: HasPump, const BYTES: usize>(&self) -> Settings<S, BYTES> {
        let tool = CommandInput::new(TOOL, 1, decode);
        let tool = if self.has_tool_mask { tool.with_mask(!TOOL_BITS) } else { tool };
        let commands = [tool, CommandInput::new(KEYPAD, 1, decode), CommandInput::new(LIGHT, 1, decode).may_be_lost()];
        let commands = commands.map(|input| if self.command_bus == 1 { input.on_second_bus() } else { input });
        let mut settings =
            Settings::<S, BYTES>::new(self.boards as u8, CanConfig::standard(0x680, self.bit_rate), HEALTH)
                .with_bus_load(20)
                .with_inputs(Vec::from_iter(self.sensors.iter().map(|sensor| self.input(*sensor))).leak())
                .with_outputs(Vec::from_iter(self.outputs().into_iter().flatten()).leak())
                .with_pins(Vec::from_iter(self.loads().map(|load| load.pin)).leak())
                .with_commands(leak(commands))
                .with_stop_command(&Command::Stop)
                .with_release(self.release);
        if let Switch::Keypad(_) = self.switch {
            settings = settings.with_repeat_filter(|plant, command| *command == Command::Key(plant.pump().key));
        }
        if self.horn.is_some() {
            settings = settings.with_timers(leak([(|plant: &S| plant.pump().horn_end) as fn(&S) -> _]));
        }
        if self.buses == 2 {
            settings = settings.with_second_bus(CanConfig::standard(0x640, 500_000));
        }
        if self.has_witness {
            settings = settings.with_witness(MACHINE_ID);
        }
        if self.has_key {
            settings = settings.with_key(KEY);
        }
        self.timeout.map_or(settings, |timeout| settings.with_election_timeout(timeout))
    }
}

/// Decodes the frame of any command input, and ignores the bytes after the command.
pub(super) fn decode(data: &[u8]) -> Option<Command> {
    postcard::from_bytes(data).ok()
}
