//! A random product on a machine, with its oracle, its sensors and its faults.

use std::cell::{RefCell, RefMut};
use std::rc::Rc;

use quoring::controller::Input;
use quoring::{Duration, Instant};
use quoring_kit::{Random, leak, ms};

use super::control::Views;
use super::firmware::{PlantMachine, Release, new_machine};
use super::operator::Operator;
use super::oracle::{Oracle, Times};
use super::outputs::OutputRules;
use super::plant::Pump;
use super::product::{PLACES, Product, Switch};
use super::sensors::{ENGINE_ID, SENSOR_PERIOD, Sensor};

/// The time between two checks of the outputs.
const TICK: Duration = ms(20);
const PATIENCE: Duration = ms(90_000);

#[derive(Clone, Copy, PartialEq, Debug)]
pub(super) enum Fault {
    Off(usize),
    /// A board loses power in one of its next writes.
    TornWrite(usize),
    Unplugged(usize),
    UnpluggedFrom(usize, usize),
    Deaf(usize, Sensor),
    Unfit(usize),
    BrokenFlash(usize),
    BusCut(usize),
    Silent(Sensor),
}

impl Fault {
    const fn board(self) -> Option<usize> {
        match self {
            Self::Off(board) | Self::TornWrite(board) | Self::Unplugged(board) | Self::Unfit(board) => Some(board),
            Self::UnpluggedFrom(board, _) | Self::Deaf(board, _) | Self::BrokenFlash(board) => Some(board),
            Self::BusCut(_) | Self::Silent(_) => None,
        }
    }

    fn separates(self, board: usize, bus: usize) -> bool {
        [Self::Unplugged(board), Self::UnpluggedFrom(board, bus), Self::BusCut(bus)].contains(&self)
    }
}

pub(super) struct Bench {
    pub(super) machine: PlantMachine,
    pub(super) product: &'static Product,
    pub(super) views: Views,
    pub(super) oracle: Rc<RefCell<Oracle>>,
    pub(super) times: Times,
    pub(super) random: Random,
    pub(super) operator: Operator,
    pub(super) outputs: OutputRules,
    pub(super) faults: Vec<Fault>,
    /// Since when the machine has had no fault and no handover, if it has settled.
    pub(super) calm_since: Option<Instant>,
    /// The firmware of each board, the one that is being rolled out, and the one before that.
    pub(super) installed: Vec<Release>,
    pub(super) target: Release,
    pub(super) previous: Release,
    /// Whether a mistake keeps firmware without it, or with less space, from saving the state.
    pub(super) is_oversize: bool,
    pub(super) is_lossy: bool,
    /// The identifier that the engine uses now, and the data of the demand.
    pub(super) engine_id: u32,
    pub(super) demand: [u8; 3],
    pub(super) hung_at: [Instant; PLACES],
    is_verbose: bool,
}

impl Bench {
    /// Powers up the blank boards of a product.
    pub(super) fn new(product: Product, seed: u64, is_verbose: bool) -> Self {
        let (product, views) = (&*leak(product), Views::default());
        let machine = new_machine(product, &views).with_seed(seed);
        let oracle = Rc::new(RefCell::new(Oracle::new(product, &views, is_verbose)));
        let (timeout, longest_gap) = (machine.election_timeout(), machine.longest_gap());
        let commit = timeout.max(ms(200));
        let times = Times { timeout, longest_gap, expiry: commit.times(3).max(longest_gap + commit) };
        oracle.borrow_mut().times = times;
        machine.observe(Rc::clone(&oracle) as _);
        Self {
            machine,
            product,
            views,
            oracle,
            times,
            random: Random::from_any(!seed),
            operator: Operator::default(),
            outputs: OutputRules::default(),
            faults: Vec::new(),
            calm_since: None,
            installed: vec![Release::First; product.nodes()],
            target: Release::First,
            previous: Release::First,
            is_oversize: false,
            is_lossy: false,
            engine_id: ENGINE_ID,
            demand: [0; 3],
            hung_at: [Instant(0); PLACES],
            is_verbose,
        }
    }

    /// Commissions the machine, and presses START.
    pub(super) fn commission(&mut self) {
        self.log(format_args!("{:?}\n{:?}", self.product, self.times));
        self.product.sensors.iter().for_each(|sensor| self.start_sensor(*sensor));
        self.machine.commission();
        self.press(true);
    }

    pub(super) fn log(&self, step: std::fmt::Arguments<'_>) {
        if self.is_verbose {
            println!("{:9.4} s: {step}", self.machine.now().0 as f64 / 1e6);
        }
    }

    pub(super) fn oracle(&self) -> RefMut<'_, Oracle> {
        self.oracle.borrow_mut()
    }

    /// Returns the newest state that a control function has seen.
    pub(super) fn pump(&self) -> RefMut<'_, Pump> {
        RefMut::map(self.oracle(), |oracle| &mut oracle.newest.1)
    }

    pub(super) fn run_for(&mut self, time: Duration) {
        let end = self.machine.now() + time;
        while self.machine.now() < end {
            let next = self.send_due_frame().min(end);
            self.machine.run_for(TICK.min(next - self.machine.now()));
            self.check_outputs();
        }
    }

    pub(super) fn run_randomly(&mut self, longest: Duration) {
        let time = Duration(self.random.below(longest.0 as usize) as u64);
        self.run_for(time);
    }

    #[track_caller]
    pub(super) fn run_until(&mut self, goal: &str, mut is_reached: impl FnMut(&mut Self) -> bool) {
        let end = self.machine.now() + PATIENCE;
        while !is_reached(self) {
            assert!(self.machine.now() < end, "dead end: {goal} has not happened\n{}", self.machine);
            self.run_for(TICK);
        }
    }

    /// Starts a sensor, or changes its data, unless the product lacks it or it has failed.
    pub(super) fn start_sensor(&self, sensor: Sensor) {
        let position = [u8::from(self.product.switch == Switch::Selector(self.operator.position.into()))];
        let data = match sensor {
            Sensor::Selector => &position[..],
            Sensor::Engine => &[self.engine_id as u8],
            _ => sensor.constant().unwrap_or(&self.demand),
        };
        if self.product.sensors.contains(&sensor) && !self.faults.contains(&Fault::Silent(sensor)) {
            self.machine.set_input(self.sender_of(sensor), data, SENSOR_PERIOD);
        }
    }

    /// Returns the input with the identifier that its device uses now.
    pub(super) fn sender_of(&self, sensor: Sensor) -> Input {
        if sensor == Sensor::Engine { Input::required(self.engine_id, 1, ms(300)) } else { self.product.input(sensor) }
    }

    pub(super) fn inject(&mut self, fault: Fault) {
        let machine = &self.machine;
        match fault {
            Fault::Off(board) => machine.cut_power(board),
            Fault::TornWrite(board) => machine.cut_power_in_write(board, self.random.below(40) as u64),
            Fault::Unplugged(board) => machine.unplug(board),
            Fault::UnpluggedFrom(board, bus) => machine.unplug_from(board, bus),
            Fault::Deaf(board, sensor) => machine.block_input(board, self.product.input(sensor)),
            Fault::Unfit(board) => self.views.borrow_mut()[board].is_unfit = true,
            Fault::BrokenFlash(board) => machine.flash(board).fail_reads(0, 1 << 40),
            Fault::BusCut(bus) => machine.cut_bus(bus),
            Fault::Silent(sensor) => machine.silence_input(self.sender_of(sensor)),
        }
        self.faults.push(fault);
        let name = format!("{fault:?}");
        self.note_disturbance(name.split('(').next().unwrap_or_default(), fault.board());
        self.log(format_args!("faults: {:?}", self.faults));
    }

    pub(super) fn heal(&mut self) {
        for fault in std::mem::take(&mut self.faults) {
            match fault {
                Fault::Off(board) | Fault::TornWrite(board) => self.machine.restore_power(board),
                Fault::Unplugged(board) | Fault::UnpluggedFrom(board, _) => self.machine.plug(board),
                Fault::Deaf(board, sensor) => self.machine.unblock_input(board, self.product.input(sensor)),
                Fault::Unfit(board) => self.views.borrow_mut()[board].is_unfit = false,
                Fault::BrokenFlash(board) => {
                    self.machine.flash(board).fail_reads(0, 0);
                    self.restart(board);
                }
                Fault::BusCut(bus) => self.machine.restore_bus(bus),
                Fault::Silent(sensor) => self.start_sensor(sensor),
            }
            self.note_disturbance("repair", fault.board());
        }
    }

    pub(super) fn restart(&mut self, board: usize) {
        self.machine.cut_power(board);
        self.machine.restore_power(board);
        self.note_disturbance("restart", Some(board));
    }

    pub(super) fn hang(&mut self, board: usize) {
        self.machine.hang(board);
        self.hung_at[board] = self.machine.now();
        self.note_disturbance("hang", Some(board));
    }

    pub(super) fn hand_over(&mut self, board: usize) {
        self.machine.request_handover(board);
        self.note_disturbance("handover", Some(board));
    }

    pub(super) fn install(&mut self, board: usize) {
        self.installed[board] = self.target;
        self.oracle().places[board].command_version = matches!(self.target, Release::Next | Release::Longer).into();
        self.note_disturbance("update", Some(board));
        self.target.install(&self.machine, board, self.product, &self.views);
    }

    /// Tells the oracle of an event, and of the faults that the machine has now.
    pub(super) fn note_disturbance(&mut self, event: &str, board: Option<usize>) {
        self.log(format_args!("{event} {board:?}"));
        self.calm_since = None;
        let (now, mut oracle) = (self.machine.now(), self.oracle());
        oracle.tally.add("events", event, 1);
        oracle.note_disturbance(now, board);
        oracle.can_commit = self.is_firmware_sound();
        // A cut bus is a fault of all boards.
        let shared = self.faults.iter().filter(|fault| fault.board().is_none());
        oracle.shared_faults = shared.map(|fault| if let Fault::BusCut(_) = fault { PLACES } else { 1 }).sum();
        for (board, place) in oracle.places.iter_mut().enumerate() {
            let has_lost = |bus: usize| self.faults.iter().any(|fault| fault.separates(board, bus));
            place.has_fault = self.faults.iter().any(|fault| fault.board() == Some(board));
            place.lost_buses = (0..self.product.buses).map(|bus| u8::from(has_lost(bus)) << bus).sum();
            place.deaf_since = place.deaf_since.or(Some(now)).filter(|_| has_lost(self.product.command_bus));
        }
    }

    /// Returns whether all boards have firmware that can read and save the state.
    pub(super) fn is_firmware_sound(&self) -> bool {
        self.installed.iter().all(|release| match release {
            Release::First => !self.is_oversize,
            Release::Trial => !self.is_lossy,
            Release::Wrong => false,
            Release::Larger | Release::Next | Release::Longer => true,
        })
    }

    /// Heals all faults, and waits until the machine runs with all boards, and no stop can follow.
    /// Returns `false` if its firmware may not allow that.
    pub(super) fn settle(&mut self) -> bool {
        if !self.is_firmware_sound() {
            return false;
        }
        self.heal();
        self.run_until("the last frame", |bench| bench.operator.outbox.is_empty());
        let mut ready_since = self.calm_since.map(|_| Instant(0));
        self.run_until("a recovery from all faults", |bench| {
            let is_ready = |board: usize| {
                let is_fit = bench.machine.report(board).is_some_and(|it| it.reason.is_none() && it.wait.is_none());
                is_fit && bench.machine.status(board).is_some_and(|status| !status.is_recovering)
            };
            let is_ready = bench.machine.active().is_some() && (0..bench.product.boards).all(is_ready);
            let now = bench.machine.now();
            // Reports of a follower that is one entry behind come and go.
            ready_since = ready_since.or(is_ready.then_some(now));
            let has_rested = ready_since.is_some_and(|since| now > since + ms(1100) + bench.times.timeout.times(3));
            is_ready && has_rested && bench.oracle().is_sure_since(now.saturating_sub(bench.times.timeout))
        });
        self.calm_since.get_or_insert(self.machine.now());
        true
    }

    /// Returns whether nothing has disturbed the machine since this time.
    pub(super) fn is_calm_since(&self, time: Instant) -> bool {
        self.calm_since.is_some_and(|since| since <= time && self.oracle().is_sure_since(since))
    }
}
