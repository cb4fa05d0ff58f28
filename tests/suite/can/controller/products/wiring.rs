//! How a product is connected to its actuators and its sensors.

use quoring_kit::Random;

use super::product::pick;

#[derive(Clone, Copy, PartialEq, Default, Debug)]
pub(super) enum Actuators {
    #[default]
    PinsAndFrames,
    Pins,
    Frames,
}

#[derive(Clone, Copy, Default, Debug)]
pub(super) struct Wiring {
    actuators: Actuators,
    /// Whether the selector and the flow sensor are on the bus of the commands, and not on bus 0.
    pub(super) has_sensors_beside_commands: bool,
}

impl Wiring {
    pub(super) fn draw(random: &mut Random) -> Self {
        let kinds = [Actuators::PinsAndFrames, Actuators::PinsAndFrames, Actuators::Pins, Actuators::Frames];
        Self { actuators: pick(random, &kinds), has_sensors_beside_commands: random.one_in(2) }
    }

    pub(super) fn has_pins(self) -> bool {
        self.actuators != Actuators::Frames
    }

    pub(super) fn has_frames(self) -> bool {
        self.actuators != Actuators::Pins
    }
}
