//! On only while it can be stopped, and only with true inputs.

use super::super::control::View;
use super::super::sensors::SENSOR_TIMEOUT;
use super::Oracle;

/// A board notices the loss of a bus within this many election timeouts.
const BUS_TIMEOUTS: u32 = 5;

impl Oracle {
    /// Checks a call of `control` against what has reached its board.
    pub(super) fn check_inputs(&mut self, board: usize, view: &View) {
        // Stalls do not count against the timeout of an input, up to one election timeout.
        let limit = SENSOR_TIMEOUT + self.times.timeout;
        for &sensor in &self.product.sensors {
            let is_heard = self.boards[board].heard_at[sensor as usize].is_some_and(|time| self.now <= time + limit);
            if view.has_input[sensor as usize] && !is_heard {
                self.fail(
                    "missing input",
                    format_args!("{sensor:?} does not reach board {board}, but is not missing there"),
                );
            }
            if view.is_active && sensor.is_required() && !(is_heard && view.has_input[sensor as usize]) {
                self.fail("required input", format_args!("board {board} is active without {sensor:?}"));
            }
        }
        if let Some(sensor) = view.misread {
            self.fail("input data", format_args!("board {board} reads other data for {sensor:?}"));
        }
        let deaf_since = self.places[board].deaf_since;
        if view.is_active && deaf_since.is_some_and(|since| self.now > since + self.times.timeout.times(BUS_TIMEOUTS)) {
            self.fail("command bus", format_args!("board {board} is active, but no command can reach it"));
        }
    }
}
