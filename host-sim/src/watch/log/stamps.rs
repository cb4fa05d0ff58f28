//! The timestamps of a log, which count from 1970, from its start, or from the frame before.
//!
//! A stamp that jumps counts only if the next ones follow it. Otherwise it is from a second clock,
//! as the frames of the host may be, and would look like a pause.

use std::collections::VecDeque;

use anyhow::{Result, ensure};

use super::frame::{InterfaceName, LoggedFrame};
use crate::sim::Micros;

/// `candump -td` and `-tz` write the same digits. This many frames tell them apart.
const SAMPLE: usize = 24;

/// For how many frames, or for how long, a jump waits for a stamp that contradicts it. As many
/// frames show a CSV with the wrong unit, and as many equal stamps a clock that is too coarse.
const WINDOW: usize = 256;
const PATIENCE: Micros = 1_000_000;

/// An adapter may report its own frames and those of others out of order, by up to this time. A
/// frame then gets the earliest stamp of the next few.
const JITTER: Micros = 100_000;
const LOOKAHEAD: usize = 8;

/// No bus has more than one frame in this time.
const SHORTEST_FRAME: Micros = 40;

/// A longer step, of 11 days, is that of a clock that was set.
const LONGEST_PAUSE: Micros = 1_000_000_000_000;

/// The time stops here: later than in any log, and early enough for all calculations.
const LATEST_TIME: Micros = 1 << 56;

/// Turns stamps into the time since the first frame. No time passes when the clock wraps or is set.
#[derive(Default)]
pub(super) struct Stamps {
    are_of_csv: bool,
    /// Whether the first frames are closer than any bus allows.
    are_too_dense: bool,
    meaning: Option<StampMeaning>,
    /// The frames that wait for later stamps.
    held: VecDeque<LoggedFrame>,
    /// The latest stamp that has counted, and its interface.
    last: (Micros, InterfaceName),
    /// The latest stamp of a second clock.
    stray: Option<Micros>,
    now: Micros,
    /// The stamps that were ignored, or at which the clock has wrapped or was set.
    jumps: u64,
    /// The frames with the stamp of the one before them, since the last step finer than [`JITTER`].
    equal: usize,
    /// It rises by 3 with each stamp of a second clock, and falls by 1 with each other one.
    disorder: usize,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum StampMeaning {
    Instants,
    Distances,
}

enum StampSource {
    /// The clock that the time follows.
    MainClock,
    SecondClock,
}

impl Stamps {
    /// Notes that the log is a CSV, whose stamps may count milliseconds.
    pub(super) const fn expect_csv(&mut self) {
        self.are_of_csv = true;
    }

    /// Adds a frame whose time is its stamp, and appends those whose time is known.
    pub(super) fn add(&mut self, frame: LoggedFrame, frames: &mut Vec<LoggedFrame>) {
        self.hold(frame);
        if self.meaning.is_some() || self.held.len() == if self.are_of_csv { WINDOW } else { SAMPLE } {
            self.release(WINDOW, frames);
        }
    }

    /// Appends the frames whose time is known, and then more until fewer than `most` wait.
    pub(super) fn release(&mut self, most: usize, frames: &mut Vec<LoggedFrame>) {
        if self.meaning.is_none() && !self.held.is_empty() {
            self.find_meaning();
        }
        while self.held.len() > LOOKAHEAD.min(most) {
            let frame = self.next_frame();
            match self.classify(&frame, most) {
                Some(StampSource::MainClock) => self.advance(&frame),
                Some(StampSource::SecondClock) => self.ignore(&frame),
                None => return,
            }
            self.held.pop_front();
            frames.push(LoggedFrame { time: self.now, ..frame });
        }
    }

    /// Fails if the stamps so far cannot show a pause.
    pub(super) fn check(&self) -> Result<()> {
        ensure!(
            self.equal < WINDOW,
            "the time stamps stand still, wrap too soon or are too coarse, so the log cannot show a pause: record it \
             with `candump -L` without -H, or with stamps in milliseconds or finer"
        );
        ensure!(
            !self.are_too_dense,
            "the time stamps are too close for microseconds: pass --milliseconds, unless their clock wraps"
        );
        ensure!(
            self.disorder < 4 * WINDOW,
            "the time stamps jump back and forth, as those of two clocks do, or of one that wraps: record with \
             `candump -L can0 can1` without -H, or with one adapter that only listens"
        );
        Ok(())
    }

    /// Returns a line for each way in which the times so far differ from the stamps.
    pub(super) fn remarks(&self) -> String {
        let jumps = self.jumps;
        let mut text = String::new();
        if jumps > 0 {
            text += &format!("Time stamps ignored as jumps of a clock that wraps, or of a second one: {jumps}.\n");
        }
        text
    }

    /// Returns the first waiting frame, with its stamp corrected for [`JITTER`].
    fn next_frame(&self) -> LoggedFrame {
        let frame = self.held[0];
        let stamps = self.held.iter().take(LOOKAHEAD).map(|it| it.time);
        let time = stamps.filter(|time| time + JITTER >= frame.time).min().unwrap_or(frame.time);
        LoggedFrame { time, ..frame }
    }

    /// Returns which clock has stamped the next frame, or `None` for a jump that later stamps may
    /// still contradict. It always decides once `most` frames wait.
    fn classify(&self, frame: &LoggedFrame, most: usize) -> Option<StampSource> {
        let (last, interface) = self.last;
        let distance = frame.time.abs_diff(last);
        if distance <= JITTER {
            return Some(StampSource::MainClock);
        }
        let is_late = frame.time < last;
        let lags_other_interface = is_late && frame.interface != interface;
        let is_unconfirmed_end = self.held.len() == 1 && distance > PATIENCE;
        let follows_stray = self.stray.is_some_and(|stray| frame.time.abs_diff(stray) < distance / 8);
        let contradicts = |it: &LoggedFrame| it.time + JITTER >= last && (is_late || it.time + JITTER < frame.time);
        if lags_other_interface || is_unconfirmed_end || follows_stray || self.held.iter().any(contradicts) {
            return Some(StampSource::SecondClock);
        }
        let has_waited = self.held.back().is_some_and(|newest| newest.time > frame.time + PATIENCE);
        (has_waited || self.held.len() >= most).then_some(StampSource::MainClock)
    }

    /// Advances the time to a stamp of the main clock.
    fn advance(&mut self, frame: &LoggedFrame) {
        let (last, _) = self.last;
        let has_wrapped = frame.time + JITTER < last;
        let was_set = frame.time >= last + LONGEST_PAUSE;
        let step = if was_set { 0 } else { frame.time.saturating_sub(last) };
        self.now = (self.now + step).min(LATEST_TIME);
        if has_wrapped || frame.time > last {
            self.last = (frame.time, frame.interface);
        }
        self.jumps += u64::from(has_wrapped || was_set);
        self.equal = if step % JITTER == 0 { self.equal + usize::from(step == 0) } else { 0 };
        self.disorder = self.disorder.saturating_sub(1);
    }

    /// Counts a stamp of a second clock. No time passes.
    const fn ignore(&mut self, frame: &LoggedFrame) {
        self.stray = Some(frame.time);
        self.jumps += 1;
        self.disorder += 3;
    }

    fn hold(&mut self, frame: LoggedFrame) {
        let time = match self.meaning {
            Some(StampMeaning::Distances) => {
                (self.held.back().map_or(self.last.0, |it| it.time) + frame.time) % (1 << 62)
            }
            _ => frame.time,
        };
        self.held.push_back(LoggedFrame { time, ..frame });
    }

    fn find_meaning(&mut self) {
        let sample = Vec::from(std::mem::take(&mut self.held));
        // The stamps of two clocks go back, too, but not on one interface, and none is tiny.
        let of_first = Vec::from_iter(sample.iter().filter(|frame| frame.interface == sample[0].interface));
        let steps_back = of_first.array_windows().filter(|[first, next]| next.time < first.time).count();
        let are_distances = steps_back > of_first.len() / 8 && sample[1..].iter().any(|frame| frame.time < JITTER);
        let is_dense = |last: &LoggedFrame| last.time.abs_diff(sample[0].time) < WINDOW as u64 * SHORTEST_FRAME;
        self.are_too_dense = sample.get(WINDOW - 1).is_some_and(is_dense);
        self.meaning = Some(if are_distances { StampMeaning::Distances } else { StampMeaning::Instants });
        sample.into_iter().for_each(|frame| self.hold(frame));
        // The first frame may be of the second clock.
        let has_neighbor =
            |it: &&LoggedFrame| self.held.iter().filter(|o| o.time.abs_diff(it.time) <= JITTER).count() > 1;
        let first = self.held.iter().take(2).find(has_neighbor).unwrap_or(&self.held[0]);
        self.last = (first.time, first.interface);
    }
}
