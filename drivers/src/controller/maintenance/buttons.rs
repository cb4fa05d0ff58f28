//! Button debouncing. A button acts on release, so a stuck button never triggers an action.

use quoring_core::{Duration, Instant};

/// The bit of the button BEGIN.
pub const BEGIN: u8 = 1;
/// The bit of the button ERASE.
pub const ERASE: u8 = 2;
/// Set in every sample, so that a button held since startup does not count as a press.
const KNOWN: u8 = 0x80;

/// The debounce time.
const BOUNCE: Duration = Duration::from_millis(100);
const SHORTEST_HOLD: Duration = Duration::from_millis(3000);
const LONGEST_HOLD: Duration = Duration::from_millis(15_000);

#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Buttons {
    /// The buttons that are down, after debouncing, and since when.
    level: u8,
    level_since: Instant,
    /// The level before that.
    previous: u8,
    /// The last sample, and since when it has not changed.
    sample: u8,
    sample_since: Instant,
}

impl Buttons {
    /// Samples the pressed buttons. Returns those that were just released after a hold, or 0.
    pub(super) fn update(&mut self, now: Instant, down: u8) -> u8 {
        let sample = KNOWN | down;
        if sample != self.sample {
            (self.sample, self.sample_since) = (sample, now);
        }
        if sample == self.level || now - self.sample_since < BOUNCE {
            return 0;
        }
        let held = self.sample_since - self.level_since;
        let was_held = self.previous == KNOWN && held >= SHORTEST_HOLD && held <= LONGEST_HOLD;
        (self.previous, self.level, self.level_since) = (self.level, sample, self.sample_since);
        if was_held && sample == KNOWN { self.previous & !KNOWN } else { 0 }
    }
}
