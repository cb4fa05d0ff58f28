//! The time stamps of a log, which count from 1970, from its start, or from the frame before.

use super::frame::LoggedFrame;
use crate::sim::Micros;

/// A first stamp above this is no distance between two frames.
const LONGEST_DISTANCE: Micros = 1_000_000_000;

/// `candump -td` and `-tz` write the same digits. So many frames tell them apart.
const SAMPLE: usize = 24;

/// An adapter may report its own frames and those of others out of order, by up to this time.
const JITTER: Micros = 100_000;

/// Turns stamps into the time since the first frame. If the clock was set back, no time passes.
#[derive(Default)]
pub(super) struct Stamps {
    meaning: Option<StampMeaning>,
    /// The frames that wait until the meaning is known.
    held: Vec<LoggedFrame>,
    last: Option<Micros>,
    now: Micros,
}

#[derive(Clone, Copy)]
enum StampMeaning {
    Instants,
    Distances,
}

impl Stamps {
    /// Takes a frame whose time is its stamp, and appends those whose time is known.
    pub(super) fn add(&mut self, frame: LoggedFrame, frames: &mut Vec<LoggedFrame>) {
        if let Some(meaning) = self.meaning {
            return frames.push(self.timed(frame, meaning));
        }
        self.held.push(frame);
        if frame.time > LONGEST_DISTANCE || self.held.len() == SAMPLE {
            self.release(frames);
        }
    }

    /// Decides what the stamps mean, and appends the frames that have waited for it.
    pub(super) fn release(&mut self, frames: &mut Vec<LoggedFrame>) {
        let held = std::mem::take(&mut self.held);
        let steps_back = held.windows(2).filter(|pair| pair[1].time < pair[0].time).count();
        let guess = if steps_back > held.len() / 8 { StampMeaning::Distances } else { StampMeaning::Instants };
        let meaning = *self.meaning.get_or_insert(guess);
        frames.extend(held.into_iter().map(|frame| self.timed(frame, meaning)));
    }

    fn timed(&mut self, frame: LoggedFrame, meaning: StampMeaning) -> LoggedFrame {
        /// Longer than any log, and short enough for all calculations.
        const END: Micros = 1 << 56;
        let last = *self.last.get_or_insert(frame.time);
        let passed = match meaning {
            StampMeaning::Distances => frame.time,
            StampMeaning::Instants => frame.time.saturating_sub(last),
        };
        if !(frame.time..frame.time + JITTER).contains(&last) {
            self.last = Some(frame.time);
        }
        self.now = END.min(self.now + passed);
        LoggedFrame { time: self.now, ..frame }
    }
}
