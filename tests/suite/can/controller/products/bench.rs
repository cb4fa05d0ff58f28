//! A random product on a machine, with its faults and its operator.

use quoring::controller::Input;
use quoring::{Duration, Instant};
use quoring_kit::{Random, ms};

use super::additions::{Additions, ENGINE, ENGINE_ID, PAGES, TOOL_BITS};
use super::firmware::{PlantMachine, Release, new_machine};
use super::plant::{Command, Pump};
use super::product::{KEYPAD, Product, SENSOR_PERIOD, Switch, TOOL, Views};
use super::rules::Rules;
use super::wiring::Wiring;

/// The time between two checks of the rules.
const TICK: Duration = ms(10);
/// The operator repeats a press that has had no effect.
const RETRY: Duration = ms(250);
const PATIENCE: Duration = ms(90_000);

#[derive(Clone, Copy, PartialEq, Debug)]
pub(super) enum Fault {
    Off(usize),
    /// A board loses power in one of its next writes.
    TornWrite(usize),
    Unplugged(usize),
    UnpluggedFrom(usize, usize),
    BusCut(usize),
    Deaf(usize, Input),
    Silent(Input),
    BrokenFlash(usize),
}

#[derive(Clone, Copy, PartialEq)]
pub(super) enum Scope {
    /// One pin and fixed frames, for the tests of one rule.
    Basic,
    WithAdditions,
}

pub(super) struct Bench {
    pub(super) machine: PlantMachine,
    pub(super) product: Product,
    pub(super) views: Views,
    pub(super) random: Random,
    pub(super) added_random: Random,
    pub(super) rules: Rules,
    pub(super) faults: Vec<Fault>,
    /// The firmware of each board, the one that is being rolled out, and the one before that.
    pub(super) installed: [Release; 3],
    pub(super) target: Release,
    pub(super) previous: Release,
    /// Whether a mistake keeps firmware without it, or with less space, from saving the state.
    pub(super) is_oversize: bool,
    pub(super) is_lossy: bool,
    /// Whether the operator wants the pump on.
    pub(super) wish: bool,
    pub(super) last_note: u16,
    /// The identifier that the engine uses now.
    pub(super) engine_id: u32,
    pub(super) hung_at: [Instant; 3],
    pressed_at: Instant,
    is_verbose: bool,
    traced: String,
}

impl Bench {
    pub(super) fn new(seed: u64, scope: Scope, is_verbose: bool) -> Self {
        let mut random = Random::new((2 * seed + 1).wrapping_mul(0x9E37_79B9_7F4A_7C15));
        let mut added_random = Random::new((2 * seed + 1).wrapping_mul(0xD1B5_4A32_D192_ED03));
        let wiring = Wiring::draw(&mut Random::new((2 * seed + 1).wrapping_mul(0xA076_1D64_78BD_642F)));
        let added =
            if scope == Scope::Basic { Additions::default() } else { Additions::draw(&mut added_random, wiring) };
        let (product, views) = (Product::draw(&mut random, added), Views::default());
        let machine = new_machine(product, &views).with_seed(seed);
        let mut bench = Self {
            machine,
            product,
            views,
            random,
            added_random,
            rules: Rules::default(),
            faults: Vec::new(),
            installed: [Release::First; 3],
            target: Release::First,
            previous: Release::First,
            is_oversize: false,
            is_lossy: false,
            wish: false,
            last_note: 0,
            engine_id: ENGINE_ID,
            hung_at: [Instant(0); 3],
            pressed_at: Instant(0),
            is_verbose,
            traced: String::new(),
        };
        bench.log(format_args!("{product:?}"));
        product.inputs().into_iter().for_each(|input| bench.start_sensor(input));
        bench.machine.commission();
        bench.rules = Rules::new(&bench.machine);
        bench.log(format_args!("{:?}", bench.rules.times));
        bench.operate(true);
        bench
    }

    pub(super) fn log(&self, step: std::fmt::Arguments<'_>) {
        if self.is_verbose {
            println!("{}{:9.3} s: {step}", self.machine, self.machine.now().0 as f64 / 1e6);
        }
    }

    /// Prints each change of a node's role, term, last entry or applied entry.
    fn trace(&mut self) {
        let node = |board: usize| self.machine.status(board).map(|it| (it.role, it.term.0, it.last.0, it.applied.0));
        let Some(nodes) = self.is_verbose.then(|| format!("{:?}", [0, 1, 2].map(node))) else { return };
        if std::mem::replace(&mut self.traced, nodes) != self.traced {
            println!("{:9.3} s    {}", self.machine.now().0 as f64 / 1e6, self.traced);
        }
    }

    /// Returns the newest state that a control function has seen.
    pub(super) fn pump(&self) -> &Pump {
        &self.rules.newest.pump
    }

    pub(super) fn run_for(&mut self, time: Duration) {
        let end = self.machine.now() + time;
        while self.machine.now() < end {
            self.machine.run_for(TICK.min(end - self.machine.now()));
            self.trace();
            self.check_rules();
            self.check_views();
            if self.pump().is_on != self.wish && self.machine.now() >= self.pressed_at + RETRY {
                self.press();
            }
        }
    }

    #[track_caller]
    pub(super) fn run_until(&mut self, goal: &str, mut is_reached: impl FnMut(&mut Self) -> bool) {
        let end = self.machine.now() + PATIENCE;
        while !is_reached(self) {
            assert!(self.machine.now() < end, "dead end: {goal} has not happened\n{}", self.machine);
            self.run_for(TICK);
        }
    }

    pub(super) fn send(&self, command: &Command) {
        let mut data = Vec::new();
        postcard::to_extend(command, &mut data).expect("a command can be encoded");
        let id = if self.product.added.has_tool_mask { TOOL | self.machine.now().0 as u32 & TOOL_BITS } else { TOOL };
        match self.product.command_bus {
            0 => self.machine.send(id, &data),
            _ => self.machine.send_on_second_bus(id, &data),
        }
    }

    pub(super) fn send_note(&mut self) {
        self.last_note += 1;
        self.send(&Command::Note(self.last_note));
    }

    pub(super) fn operate(&mut self, wish: bool) {
        self.wish = wish;
        self.rules.note_wish(self.machine.now());
        self.press();
    }

    fn press(&mut self) {
        self.pressed_at = self.machine.now();
        let keypad = Input::optional(KEYPAD, 1, ms(300));
        let keypad = if self.product.command_bus == 1 { keypad.on_second_bus() } else { keypad };
        match self.product.switch {
            Switch::Panel => self.send(&Command::Switch(self.wish)),
            Switch::Keypad => self.machine.set_input(keypad, &[self.wish.into()], SENSOR_PERIOD),
            Switch::Selector(_) => self.start_sensor(self.product.selector()),
        }
    }

    pub(super) fn start_sensor(&self, input: Input) {
        let is_on_byte = if let Switch::Selector(on) = self.product.switch { on } else { 0 };
        let level = if self.wish { is_on_byte } else { 1 - is_on_byte };
        let byte = [if input == ENGINE { self.engine_id as u8 } else { level }];
        let data = PAGES.iter().find(|(page, _)| *page == input).map_or(&byte[..], |(_, data)| data);
        if !self.faults.contains(&Fault::Silent(input)) {
            self.machine.set_input(self.sender_of(input), data, SENSOR_PERIOD);
        }
    }

    pub(super) fn inject(&mut self, fault: Fault) {
        let machine = &self.machine;
        match fault {
            Fault::Off(board) => machine.cut_power(board),
            Fault::TornWrite(board) => machine.cut_power_in_write(board, self.random.below(40) as u64),
            Fault::Unplugged(board) => machine.unplug(board),
            Fault::UnpluggedFrom(board, bus) => machine.unplug_from(board, bus),
            Fault::BusCut(bus) => machine.cut_bus(bus),
            Fault::Deaf(board, input) => machine.block_input(board, input),
            Fault::Silent(input) => machine.silence_input(self.sender_of(input)),
            Fault::BrokenFlash(board) => machine.flash(board).fail_reads(0, 1 << 40),
        }
        self.faults.push(fault);
        self.rules.note_disturbance(self.machine.now());
    }

    pub(super) fn heal(&mut self) {
        for fault in std::mem::take(&mut self.faults) {
            match fault {
                Fault::Off(board) | Fault::TornWrite(board) => self.machine.restore_power(board),
                Fault::Unplugged(board) | Fault::UnpluggedFrom(board, _) => self.machine.plug(board),
                Fault::BusCut(bus) => self.machine.restore_bus(bus),
                Fault::Deaf(board, input) => self.machine.unblock_input(board, input),
                Fault::Silent(input) => self.start_sensor(input),
                Fault::BrokenFlash(board) => {
                    self.machine.flash(board).fail_reads(0, 0);
                    self.restart(board);
                }
            }
            self.rules.note_disturbance(self.machine.now());
        }
    }

    pub(super) fn restart(&mut self, board: usize) {
        self.machine.cut_power(board);
        self.machine.restore_power(board);
        self.rules.note_disturbance(self.machine.now());
    }

    pub(super) fn hang(&mut self, board: usize) {
        self.machine.hang(board);
        self.hung_at[board] = self.machine.now();
        self.rules.note_disturbance(self.machine.now());
    }

    pub(super) fn install(&mut self, board: usize) {
        self.target.install(&self.machine, board, self.product, &self.views);
        self.installed[board] = self.target;
        self.rules.note_disturbance(self.machine.now());
    }
}
