//! Three controllers with the flash of an STM32G474, a sensor and an actuator.

use std::cell::Cell;

use quoring::controller::{CanConfig, Cycle, FlashTiming, Input, Output, Pin, Settings};
use quoring::testing::{Machine, Random};
use quoring::typed::TypedState;
use quoring::{Config, Duration, Instant};
use quoring_flash_log::mock::MockFlash;
use quoring_ports::{Geometry, Medium};
use serde::{Deserialize, Serialize};

use crate::Options;

pub(crate) const BOARDS: usize = 3;
pub(crate) const PIN: Pin = Pin::new(0);
pub(crate) const ACTUATOR_ID: u32 = 0x202;
pub(crate) const OUTPUT_PERIOD: Duration = Duration::from_millis(50);

const ACTUATOR: Output = Output::new(ACTUATOR_ID, 8, OUTPUT_PERIOD);
const SENSOR: Input = Input::required(0x180, 8, Duration::from_millis(200));
const SENSOR_PERIOD: Duration = Duration::from_millis(20);
const PAGES: u32 = 12;
const DRIFT_PPM: usize = 200;
const AFTER_COMMISSIONING: Duration = Duration::from_secs(8);

/// With this command rate, the log fills within this time.
const USUAL_COMMANDS: u32 = 10;
const SNAPSHOT_WITHIN: Instant = Instant(120_000_000);

thread_local! {
    /// The heartbeat interval to set, or zero. `with_config` takes no closure.
    static HEARTBEAT: Cell<Duration> = const { Cell::new(Duration::ZERO) };
    static HEARTBEAT_IN_FORCE: Cell<Duration> = const { Cell::new(Duration::ZERO) };
}

/// A state of 64 bytes, with commands of 8.
#[derive(Default, Serialize, Deserialize)]
pub(crate) struct Registers([[u8; 8]; 8]);

impl TypedState for Registers {
    type Command = [u8; 8];
    type Reply = ();

    fn apply(&mut self, value: [u8; 8]) {
        self.0[usize::from(value[0]) % 8] = value;
    }
}

pub(crate) struct Bench {
    pub(crate) machine: Machine<Registers>,
    pub(crate) options: Options,
    pub(crate) heartbeat: Duration,
}

impl Bench {
    /// Builds and commissions a machine.
    pub(crate) fn start(options: Options) -> Self {
        let machine = Machine::with_factory(settings(options), move |board| control(options, board));
        let machine = with_hardware(machine, options);
        machine.allow_flash_wear();
        machine.set_input(SENSOR, &[0; 8], SENSOR_PERIOD);
        machine.add_foreign_traffic(0, options.foreign as u8);
        machine.commission();
        machine.run_for(AFTER_COMMISSIONING);
        assert!(machine.is_pin_on(), "no board is active after the commissioning:\n{machine}");
        Self { machine, options, heartbeat: HEARTBEAT_IN_FORCE.get() }
    }

    /// Checks that a long run has included erases and snapshots.
    pub(crate) fn assert_flash_work(&self) {
        if self.machine.now() < SNAPSHOT_WITHIN || self.options.commands < USUAL_COMMANDS {
            return;
        }
        for board in 0..BOARDS {
            let has_snapshot = self.machine.status(board).is_some_and(|status| status.snapshot.0 > 0);
            assert!(has_snapshot, "board {board} has no snapshot");
            assert!(self.machine.flash(board).wear().iter().any(|erases| *erases > 1), "board {board} reuses no page");
        }
    }
}

fn settings(options: Options) -> Settings<Registers> {
    let mut bus = CanConfig::standard(0x680, options.kbit * 1000);
    if options.data_kbit > 0 {
        bus = bus.with_fd().with_data_bit_rate(options.data_kbit * 1000);
    }
    if options.share > 0 {
        bus = bus.with_share(options.share as u8);
    }
    HEARTBEAT.set(Duration(options.heartbeat.into()));
    let settings = Settings::new(BOARDS as u8, bus, 0x330).with_inputs(&[SENSOR]).with_outputs(&[ACTUATOR]);
    let settings = settings.without_stop_command().with_release(Duration::ZERO);
    let settings = settings.with_bus_load(options.load as u8).with_config(configure);
    match options.timeout {
        0 => settings,
        timeout => settings.with_election_timeout(Duration::from_millis(timeout.into())),
    }
}

fn configure(config: &mut Config) {
    // The product has no timers.
    config.time_stamps = false;
    if HEARTBEAT.get() > Duration::ZERO {
        config.heartbeat_interval = HEARTBEAT.get();
    }
    // The controller also calls this with a configuration that has no lease, and is not the node's.
    if config.lease_drift.is_some() {
        HEARTBEAT_IN_FORCE.set(config.heartbeat_interval);
    }
}

/// The active board submits commands at random times.
fn control(options: Options, board: usize) -> impl FnMut(&mut Cycle<'_, Registers>) {
    let mut random = Random::from_any(u64::from(options.seed) << 8 | board as u64);
    let mut next_command = Instant(0);
    move |cycle| {
        cycle.drive(PIN);
        cycle.set(ACTUATOR, &[0; 8]);
        let is_due = options.commands > 0 && cycle.is_active() && cycle.now() >= next_command;
        if is_due && cycle.submit(cycle.now().0.to_le_bytes()) {
            next_command = cycle.now() + Duration(random.below(2_000_000 / options.commands as usize) as u64);
        }
    }
}

fn with_hardware(machine: Machine<Registers>, options: Options) -> Machine<Registers> {
    let timing = |write: u32, erase: u32| FlashTiming {
        write: Duration(write.into()),
        erase: Duration(erase.into()),
        erases_in_background: options.background == 1,
    };
    machine.set_flash_speed(timing(256 / 8 * options.word, options.erase));
    for board in 0..BOARDS {
        machine.cut_power(board);
        let mut flash = machine.flash(board);
        *flash = MockFlash::new(Geometry { pages: PAGES, ..flash.geometry() });
    }
    let machine = machine.with_flash(timing(options.rated_write, options.rated_erase)).with_seed(options.seed.into());
    // Equal clocks would keep the boards in step with the sensor.
    let mut random = Random::from_any(options.seed.into());
    for board in 0..BOARDS {
        machine.set_clock_rate(board, 1_000_000 + random.below(DRIFT_PPM) as u64);
        machine.cut_power(board);
        machine.restore_power(board);
    }
    machine
}
