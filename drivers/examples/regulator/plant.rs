//! The model of the plant: a valve fills a tank with air, and a consumer switches on and off.

use quoring::{Duration, Instant};

/// The pressure set point in bar.
const SETPOINT: f32 = 4.0;

/// The pressure at which the tank settles, for each percent of the valve.
const BAR_PER_PERCENT: f32 = 0.1;
const TIME_CONSTANT: Duration = Duration::from_millis(500);

/// By how many bar the consumer would lower the pressure, and for how long it is on and off.
const CONSUMPTION: f32 = 1.0;
const CONSUMER_TIME: Duration = Duration::from_millis(1730);

#[derive(Default)]
pub(crate) struct Plant {
    pressure: f32,
}

impl Plant {
    /// Returns by how many bar the pressure is too high.
    pub(crate) fn deviation(&self) -> f32 {
        self.pressure - SETPOINT
    }

    /// Lets a short time pass, with the valve open by so many percent.
    pub(crate) fn advance(&mut self, now: Instant, time: Duration, valve: f32) {
        let is_consumer_on = (now.0 / CONSUMER_TIME.0).is_multiple_of(2);
        let settled = BAR_PER_PERCENT * valve - if is_consumer_on { CONSUMPTION } else { 0.0 };
        self.pressure += (settled - self.pressure) * time.0 as f32 / TIME_CONSTANT.0 as f32;
    }
}
