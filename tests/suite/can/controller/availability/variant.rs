//! The machines of the availability search. Their product always wants its outputs on.

use std::cell::Cell;

use quoring::controller::{CanConfig, Cycle, FlashTiming, Input, Output, Settings};
use quoring::testing::{Machine, Random};
use quoring::{Duration, Instant, Planted};
use quoring_kit::{leak, ms};

use crate::controller::{Command, Control, KEY, MACHINE_ID, Pump, bare};

/// From this seed on, the log is in a separate bank, and the timeouts are derived.
pub(super) const SEPARATE_BANK_SEEDS: u64 = 1_000_000;

/// In election timeouts. Only a long run exhausts the gaps that a marginal board may cause.
const SHORT_RUN: u32 = 240;
pub(super) const LONG_RUN: u32 = 1200;

const BUS: CanConfig = CanConfig::standard(0x680, 500_000);
const FRAMES_PER_INPUT_TIMEOUT: u64 = 5;
/// In percent. The product's frames are frequent, because their periods scale with the timeout.
const PRODUCT_LOAD: u8 = 15;
const FOREIGN_LOAD: u8 = 35;

/// A flash, and an election timeout that suits it; `None` to derive it.
type Chip = (FlashTiming, Option<Duration>);

const STM32G0: Chip = (FlashTiming::STM32G0, Some(ms(500)));
pub(super) const FRAM: Chip = (flash(Duration(100), Duration::ZERO), Some(ms(300)));
const NRF52: Chip = (flash(Duration(2624), ms(85)), Some(ms(700)));
const RP2040: Chip = (flash(ms(3), ms(400)), Some(ms(2300)));
pub(super) const STM32F4: Chip = (flash(ms(1), ms(1000)), Some(ms(5300)));
const SEPARATE_BANK: Chip = (FlashTiming::STM32G4.in_separate_bank(), None);

const fn flash(write: Duration, erase: Duration) -> FlashTiming {
    FlashTiming { write, erase, erases_in_background: false }
}

thread_local! {
    /// The bug of the boards that start on this thread. `with_config` takes no closure.
    static BUG: Cell<Option<Planted>> = const { Cell::new(None) };
}

#[derive(Clone, Copy, Debug)]
pub(super) struct Variant {
    pub(super) seed: u64,
    pub(super) chip: Chip,
    /// Two boards have a witness.
    pub(super) boards: u8,
    pub(super) has_second_bus: bool,
    pub(super) has_device_on_second_bus: bool,
    pub(super) has_busy_bus: bool,
    pub(super) has_key: bool,
    pub(super) has_pin: bool,
    pub(super) has_output_frame: bool,
    pub(super) applies_slowly: bool,
    pub(super) preferred: Option<usize>,
    /// In halves of the election timeout.
    pub(super) input_timeout: u64,
    /// For how many election timeouts the faults come and go.
    pub(super) fault_time: u32,
    pub(super) bug: Option<Planted>,
}

impl Variant {
    /// Three boards with an STM32G0, on one bus.
    pub(super) const PLAIN: Self = Self {
        seed: 0,
        chip: STM32G0,
        boards: 3,
        has_second_bus: false,
        has_device_on_second_bus: false,
        has_busy_bus: false,
        has_key: false,
        has_pin: true,
        has_output_frame: true,
        applies_slowly: false,
        preferred: None,
        input_timeout: 1,
        fault_time: SHORT_RUN,
        bug: None,
    };

    pub(super) fn draw(seed: u64) -> Self {
        // The faults have the generator of `seed` itself.
        let random = &mut Random::from_any(!seed);
        let chip = if random.one_in(3) { [FRAM, NRF52, RP2040, STM32F4][random.below(4)] } else { STM32G0 };
        let (has_second_bus, has_output_frame) = (random.one_in(3), random.one_in(2));
        Self {
            seed,
            chip: if seed < SEPARATE_BANK_SEEDS { chip } else { SEPARATE_BANK },
            boards: [2, 3, 3, 5][random.below(4)],
            has_second_bus,
            has_device_on_second_bus: random.one_in(2) && has_second_bus,
            has_busy_bus: seed >= SEPARATE_BANK_SEEDS && seed % 2 == 1,
            has_key: random.one_in(4),
            has_pin: random.one_in(2) || !has_output_frame,
            has_output_frame,
            applies_slowly: random.one_in(4),
            preferred: random.one_in(4).then(|| random.below(2)),
            input_timeout: 1 << random.below(3),
            fault_time: if seed % 4 == 2 { LONG_RUN } else { SHORT_RUN },
            bug: None,
        }
    }

    /// Returns the machine after its commissioning and a calm time.
    pub(super) fn start(&self) -> Machine<Pump> {
        let timeout = self.chip.1.unwrap_or_else(|| self.build(self.settings(), ms(500)).election_timeout());
        let (status, order) = (self.status(timeout), self.order(timeout));
        let outputs = if self.has_output_frame { &leak([order])[..] } else { &[] };
        let machine = self.build(self.settings().with_inputs(leak([status])).with_outputs(outputs), timeout);
        machine.set_input(status, &[0, 0], Duration(timeout.0 * self.input_timeout / 2 / FRAMES_PER_INPUT_TIMEOUT));
        if self.has_busy_bus {
            (0..=usize::from(self.has_second_bus)).for_each(|bus| machine.add_foreign_traffic(bus, FOREIGN_LOAD));
        }
        if self.applies_slowly {
            machine.set_apply_time(Duration(timeout.0 / 100));
        }
        self.preferred.into_iter().for_each(|board| machine.prefer_leader(board));
        // The frequent commands are intended.
        machine.allow_flash_wear();
        machine.run_for(timeout.times(4));
        machine.commission();
        machine.run_for(timeout.times(20));
        machine.run_until(|| machine.active().is_some());
        machine
    }

    /// The rules follow the lease. This checks that the outputs follow it too.
    pub(super) fn assert_outputs_return(&self, machine: &Machine<Pump>) {
        let order = self.order(machine.election_timeout());
        machine.run_until(|| {
            machine.is_pin_on() == self.has_pin && machine.output(order).is_some() == self.has_output_frame
        });
    }

    fn settings(&self) -> Settings<Pump> {
        let load = PRODUCT_LOAD + if self.has_busy_bus { FOREIGN_LOAD } else { 0 };
        let mut settings = bare(self.boards, BUS).with_bus_load(load);
        if let Some(timeout) = self.chip.1 {
            settings = settings.with_election_timeout(timeout);
        }
        if self.boards == 2 {
            settings = settings.with_witness(MACHINE_ID);
        }
        if self.has_second_bus {
            settings = settings.with_second_bus(BUS);
        }
        if self.has_key {
            settings = settings.with_key(KEY);
        }
        BUG.set(self.bug);
        settings.with_config(|config| config.planted = BUG.get())
    }

    fn build(&self, settings: Settings<Pump>, timeout: Duration) -> Machine<Pump> {
        let variant = *self;
        Machine::with_factory(settings, move |_| variant.control(timeout)).with_flash(self.chip.0).with_seed(self.seed)
    }

    /// The active board submits five commands in two election timeouts.
    fn control(self, timeout: Duration) -> Control {
        let mut next_command = Instant(0);
        Box::new(move |cycle: &mut Cycle<'_, Pump>| {
            if cycle.is_active() && cycle.now() >= next_command {
                next_command = cycle.now() + Duration(timeout.0 * 2 / 5);
                cycle.submit(Command::Switch(!cycle.state().is_on));
            }
            if self.has_output_frame {
                cycle.set(self.order(timeout), &[1, 0]);
            }
            if self.has_pin {
                cycle.drive_pin();
            }
        })
    }

    fn status(&self, timeout: Duration) -> Input {
        let status = Input::required(0x180, 2, Duration(timeout.0 * self.input_timeout / 2));
        if self.has_device_on_second_bus { status.on_second_bus() } else { status }
    }

    fn order(&self, timeout: Duration) -> Output {
        let order = Output::new(0x202, 2, Duration(timeout.0 / 5));
        if self.has_device_on_second_bus { order.on_second_bus() } else { order }
    }
}
