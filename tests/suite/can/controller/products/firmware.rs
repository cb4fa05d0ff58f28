//! The releases of a product's firmware.

use quoring::Config;
use quoring::members::Capabilities;
use quoring::testing::Machine;

use super::plant::{OldMeter, Plant, WideMeter, WrongMeter};
use super::product::{Product, Views};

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
}

/// Configures a node as if its firmware lacked the feature `time`.
fn without_time(config: &mut Config) {
    config.time_stamps = false;
    config.capabilities = Capabilities::from_bits(config.capabilities.bits() & !Capabilities::TIME.bits());
}

fn first_config(product: &Product) -> fn(&mut Config) {
    if product.has_time { |_| {} } else { without_time }
}

pub(super) fn new_machine(product: Product, views: &Views) -> PlantMachine {
    let control = product.control(views);
    let settings = product.settings::<OldMeter, SMALL>().with_config(first_config(&product));
    Machine::with_factory(settings, move |_| control.clone()).with_flash(product.flash)
}

impl Release {
    pub(super) fn install(self, machine: &PlantMachine, board: usize, product: Product, views: &Views) {
        let first = first_config(&product);
        let next: fn(&mut Config) = match self {
            Self::Trial => |config| {
                config.command_version = 1;
                config.hold_command_version(0);
            },
            _ => |config| config.command_version = 1,
        };
        match self {
            Self::First => {
                machine.install(board, product.settings::<OldMeter, SMALL>().with_config(first), product.control(views))
            }
            Self::Larger => {
                machine.install(board, product.settings::<OldMeter, LARGE>().with_config(first), product.control(views))
            }
            Self::Wrong => machine.install(
                board,
                product.settings::<WrongMeter, LARGE>().with_config(first),
                product.control(views),
            ),
            Self::Trial | Self::Next => {
                machine.install(board, product.settings::<WideMeter, LARGE>().with_config(next), product.control(views))
            }
        }
    }
}
