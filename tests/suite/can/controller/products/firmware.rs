//! The releases of a product's firmware.

use quoring::Config;
use quoring::members::Capabilities;
use quoring::testing::Machine;

use super::control::{Views, control};
use super::plant::{HasPump, LongerPlant, OldMeter, Plant, WideMeter, WrongMeter};
use super::product::Product;

pub(super) const SMALL: usize = 64;
const LARGE: usize = 192;

pub(super) type PlantMachine = Machine<Plant<OldMeter>>;

#[derive(Clone, Copy, PartialEq, Debug)]
pub(super) enum Release {
    First,
    /// The first one with more `BYTES`.
    Larger,
    /// The first one with a changed type, but no migration.
    Wrong,
    /// The next one, which has timers and a migration, with its version held.
    Trial,
    Next,
    /// Another next one, which appends a field.
    Longer,
}

/// Configures a node as if its firmware lacked the feature `time`.
fn without_time(config: &mut Config) {
    config.time_stamps = false;
    config.capabilities = Capabilities::from_bits(config.capabilities.bits() & !Capabilities::TIME.bits());
}

fn first_config(product: &Product) -> fn(&mut Config) {
    if product.has_time { |_| {} } else { without_time }
}

pub(super) fn new_machine(product: &'static Product, views: &Views) -> PlantMachine {
    let control = control(product, views);
    let settings = product.settings::<_, SMALL>().with_config(first_config(product));
    Machine::with_factory(settings, move |_| control.clone()).with_flash(product.flash).with_slots(16)
}

impl Release {
    pub(super) fn install(self, machine: &PlantMachine, board: usize, product: &'static Product, views: &Views) {
        let config: fn(&mut Config) = match self {
            Self::First | Self::Larger | Self::Wrong => first_config(product),
            Self::Trial => |config| {
                config.command_version = 1;
                config.hold_command_version(0);
            },
            Self::Next | Self::Longer => |config| config.command_version = 1,
        };
        let install = match self {
            Self::First => install::<Plant<OldMeter>, SMALL>,
            Self::Larger => install::<Plant<OldMeter>, LARGE>,
            Self::Wrong => install::<Plant<WrongMeter>, LARGE>,
            Self::Trial | Self::Next => install::<Plant<WideMeter>, LARGE>,
            Self::Longer => install::<LongerPlant, LARGE>,
        };
        install(machine, board, product, views, config);
    }
}

fn install<S: HasPump, const BYTES: usize>(
    machine: &PlantMachine,
    board: usize,
    product: &'static Product,
    views: &Views,
    config: fn(&mut Config),
) {
    machine.install(board, product.settings::<S, BYTES>().with_config(config), control(product, views));
}
