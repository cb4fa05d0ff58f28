//! The sensors that a random product can have.

use quoring::Duration;
use quoring::controller::Input;
use quoring_kit::ms;

pub(super) const SENSOR_PERIOD: Duration = ms(100);
pub(super) const SENSOR_TIMEOUT: Duration = ms(300);

/// A J1939 frame, and the bits that are neither its priority nor its source address.
pub(super) const ENGINE_ID: u32 = 0x0CF0_0400;
pub(super) const ENGINE_MASK: u32 = 0x03FF_FF00;

#[derive(Clone, Copy, PartialEq, Debug)]
pub(super) enum Sensor {
    /// The position of a switch, which `control` submits.
    Selector,
    Flow,
    /// Its identifier varies. Its data is its source address.
    Engine,
    /// Two pages of one identifier.
    Cells,
    Temperatures,
    Status,
    Gauge,
    /// A tank that is always half full.
    Level,
    /// The number of steps that it wants, whether the first axis moves, and the second axis.
    Demand,
}

pub(super) const SENSORS: usize = Sensor::Demand as usize + 1;

impl Sensor {
    pub(super) const fn is_required(self) -> bool {
        matches!(self, Self::Selector | Self::Flow | Self::Engine | Self::Cells)
    }

    const fn id(self) -> u32 {
        match self {
            Self::Engine => ENGINE_ID,
            Self::Cells | Self::Temperatures => 0x1A0,
            _ => 0x181 + self as u32,
        }
    }

    /// Returns its data, if that never changes.
    pub(super) const fn constant(self) -> Option<&'static [u8]> {
        match self {
            Self::Selector | Self::Engine | Self::Demand => None,
            Self::Cells => Some(&[0x51, 33, 34, 33, 35, 33, 34, 36]),
            Self::Temperatures => Some(&[0x59, 1, 70]),
            Self::Flow | Self::Status | Self::Gauge | Self::Level => Some(&[50]),
        }
    }

    pub(super) const fn input(self) -> Input {
        let id = self.id();
        match self {
            Self::Selector | Self::Flow => Input::required(id, 1, SENSOR_TIMEOUT),
            Self::Engine => Input::required(id, 1, SENSOR_TIMEOUT).with_mask(ENGINE_MASK),
            Self::Cells => Input::required(id, 8, SENSOR_TIMEOUT).with_page(0, 0x0F, 1),
            Self::Temperatures => Input::monitored(id, 3, SENSOR_TIMEOUT).with_page(0, 0x0F, 9),
            Self::Status | Self::Gauge => Input::monitored(id, 1, SENSOR_TIMEOUT),
            Self::Level => Input::optional(id, 1, SENSOR_TIMEOUT),
            Self::Demand => Input::optional(id, 3, SENSOR_TIMEOUT),
        }
    }

    /// Returns whether a device's frame is one of this sensor.
    pub(super) fn has_sent(self, id: u32, data: &[u8]) -> bool {
        let mask = if self == Self::Engine { ENGINE_MASK } else { u32::MAX };
        (id ^ self.id()) & mask == 0 && self.constant().is_none_or(|own| own == data)
    }
}
