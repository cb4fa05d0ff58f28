//! The time stamps of a log, which count from 1970, from its start, or from the frame before.

use anyhow::{Result, ensure};

use super::frame::{InterfaceName, LoggedFrame};
use crate::sim::Micros;

/// A first stamp above this is no distance between two frames.
const LONGEST_DISTANCE: Micros = 1_000_000_000;

/// `candump -td` and `-tz` write the same digits. So many frames tell them apart.
const SAMPLE: usize = 24;

/// An adapter may report its own frames and those of others out of order, by up to this time.
const JITTER: Micros = 100_000;

/// A clock that counts only in multiples of this is too coarse.
const COARSE_STEP: Micros = 100_000;

/// So many frames with equal stamps show such a clock, or one that stands still.
const EQUAL_STAMPS: u32 = 256;

/// So many frames that are late by more than [`JITTER`] are no accident. Each one is forgotten
/// after so many others.
const LATE_FRAMES: u32 = 32;

/// Turns stamps into the time since the first frame. If the clock was set back, no time passes.
#[derive(Default)]
pub(super) struct Stamps {
    meaning: Option<StampMeaning>,
    /// The frames that wait until the meaning is known.
    held: Vec<LoggedFrame>,
    /// The latest stamp, and its interface.
    last: Option<(Micros, InterfaceName)>,
    now: Micros,
    /// The frames with the stamp of the one before them, since the last finer step.
    equal: u32,
    /// It rises by [`LATE_FRAMES`] with each late frame, and falls by 1 with each other one.
    disorder: u32,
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
        // The stamps of two clocks go back, too, but not on one interface, and none is tiny.
        let of_first = Vec::from_iter(held.iter().filter(|frame| frame.interface == held[0].interface));
        let steps_back = of_first.windows(2).filter(|pair| pair[1].time < pair[0].time).count();
        let are_distances = steps_back > of_first.len() / 8 && held.iter().skip(1).any(|frame| frame.time < JITTER);
        let meaning = if are_distances { StampMeaning::Distances } else { StampMeaning::Instants };
        let meaning = *self.meaning.get_or_insert(meaning);
        frames.extend(held.into_iter().map(|frame| self.timed(frame, meaning)));
    }

    /// Fails if the stamps so far cannot show a pause.
    pub(super) fn check(&self) -> Result<()> {
        ensure!(
            self.equal < EQUAL_STAMPS,
            "the time stamps stand still or are too coarse, so the log cannot show a pause: record it with \
             `candump -L` without -H, or with stamps in milliseconds or finer"
        );
        ensure!(
            self.disorder < LATE_FRAMES * LATE_FRAMES,
            "the time stamps jump back and forth, as those of two clocks do: record all buses with one \
             `candump -L can0 can1` without -H, or with one adapter that has two channels"
        );
        Ok(())
    }

    fn timed(&mut self, frame: LoggedFrame, meaning: StampMeaning) -> LoggedFrame {
        /// Longer than any log, and short enough for all calculations.
        const END: Micros = 1 << 56;
        let passed = match meaning {
            StampMeaning::Distances => frame.time,
            StampMeaning::Instants => self.advance(&frame),
        };
        self.equal = if passed % COARSE_STEP == 0 { self.equal + u32::from(passed == 0) } else { 0 };
        self.now = END.min(self.now + passed);
        LoggedFrame { time: self.now, ..frame }
    }

    /// Returns the time since the latest stamp.
    fn advance(&mut self, frame: &LoggedFrame) -> Micros {
        let (last, interface) = *self.last.get_or_insert((frame.time, frame.interface));
        let is_late = frame.time + JITTER < last;
        self.disorder = if is_late { self.disorder + LATE_FRAMES } else { self.disorder.saturating_sub(1) };
        let is_set_back = is_late && interface == frame.interface;
        if frame.time > last || is_set_back {
            self.last = Some((frame.time, frame.interface));
        }
        frame.time.saturating_sub(last)
    }
}
