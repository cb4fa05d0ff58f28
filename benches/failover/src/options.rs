//! The settings of a measurement.

use std::fmt::Write;
use std::ops::RangeInclusive;

use anyhow::{Context, Result};

/// Defines each option with its default, its range and its meaning.
macro_rules! options {
    ($($name:ident = $default:literal in $range:expr, $meaning:literal;)*) => {
        /// The settings of a measurement.
        #[derive(Clone, Copy, Debug)]
        pub struct Options {
            $(#[doc = $meaning] pub $name: u32,)*
        }

        impl Default for Options {
            fn default() -> Self {
                Self { $($name: $default),* }
            }
        }

        impl Options {
            const HELP: &[(&str, u32, &str)] = &[$((stringify!($name), $default, $meaning)),*];

            fn field(&mut self, name: &str) -> Option<(&mut u32, RangeInclusive<u32>)> {
                match name {
                    $(stringify!($name) => Some((&mut self.$name, $range)),)*
                    _ => None,
                }
            }
        }
    };
}

options! {
    kbit = 500 in 10..=1000, "The bit rate, in kbit/s.";
    data_kbit = 0 in 0..=8000, "The data bit rate of CAN FD; 0 for classic CAN.";
    foreign = 0 in 0..=90, "The percentage of the bus for other devices, besides sensor and actuator.";
    load = 2 in 0..=75, "The bus load that the settings declare, in percent.";
    share = 0 in 0..=100, "The cluster's share of the bus, in percent; 0 for the default.";
    timeout = 0 in 0..=10_000, "The election timeout, in ms; 0 to derive it.";
    heartbeat = 0 in 0..=1_000_000, "The heartbeat interval, in µs; 0 for that of the timeout.";
    background = 1 in 0..=1, "1 for a log in a separate bank, 0 for an erase that stalls the chip.";
    erase = 22_000 in 0..=1_000_000, "The time of an erase, in µs.";
    word = 82 in 0..=10_000, "The time to write 8 bytes, in µs.";
    rated_erase = 24_500 in 0..=1_000_000, "The erase time that the boards declare, in µs.";
    rated_write = 2700 in 0..=1_000_000, "The time to write 256 bytes that the boards declare, in µs.";
    commands = 10 in 0..=1000, "Commands per second.";
    runs = 100 in 1..=100_000, "The number of power losses.";
    handovers = 30 in 1..=100_000, "The number of planned handovers.";
    seconds = 300 in 1..=1_000_000, "The time without faults.";
    rest = 62 in 1..=10_000, "Election timeouts before each switchover; a penalty lasts for 60.";
    seed = 1 in 0..=u32::MAX, "The seed of the machine.";
    trace = 0 in 0..=100_000, "Lists all switchovers, and the frames of the one with this number.";
}

impl Options {
    /// Returns these options with the changes of a text such as `foreign=48 load=50`.
    pub fn with(mut self, settings: &str) -> Result<Self> {
        for setting in settings.split_whitespace() {
            let (name, value) = setting.split_once('=').with_context(|| format!("`{setting}` is not NAME=NUMBER"))?;
            let (field, range) = self.field(name).with_context(|| format!("there is no setting `{name}`"))?;
            let number = value.parse().ok().filter(|number| range.contains(number));
            *field = number
                .with_context(|| format!("{name} is a whole number from {} to {}", range.start(), range.end()))?;
        }
        Ok(self)
    }

    /// Returns a line for each option, with its default.
    #[must_use]
    pub fn help() -> String {
        Self::HELP.iter().fold(String::new(), |mut text, (name, default, meaning)| {
            _ = writeln!(text, "  {name:12} {default:6}  {meaning}");
            text
        })
    }
}
