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
/// frames determine the unit of a CSV, and as many equal stamps show a clock that is too coarse.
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

/// Turns stamps into the time since the first frame. No time passes when the clock wraps or is set.
#[derive(Default)]
pub(super) struct Stamps {
    pub(super) are_of_csv: bool,
    pub(super) meaning: Option<StampMeaning>,
    /// The frames that wait for later stamps.
    held: VecDeque<LoggedFrame>,
    /// The latest stamp that has counted, and its interface.
    last: (Micros, InterfaceName),
    /// The latest stamp of a second clock.
    stray: Option<Micros>,
    now: Micros,
    pub(super) jumps: u64,
    /// The frames with the stamp of the one before them, since the last step finer than [`JITTER`].
    equal: usize,
    /// It rises by 3 with each stamp of a second clock, and falls by 1 with each other one.
    disorder: usize,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum StampMeaning {
    Instants,
    Milliseconds,
    Distances,
}

impl Stamps {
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
            let ((last, interface), mut frame) = (self.last, self.held[0]);
            let next = self.held.iter().take(LOOKAHEAD).map(|it| it.time);
            frame.time = next.filter(|time| time + JITTER >= frame.time).min().unwrap_or(frame.time);
            let (is_late, distance) = (frame.time + JITTER < last, frame.time.abs_diff(last));
            let is_jump = distance > JITTER;
            let goes_on = |it: &LoggedFrame| it.time + JITTER >= last && (is_late || it.time + JITTER < frame.time);
            let follows_stray = self.stray.is_some_and(|stray| frame.time.abs_diff(stray) < distance / 8);
            let is_doubtful = is_late && interface != frame.interface || self.held.len() == 1 && distance > PATIENCE;
            let is_stray = is_jump && (is_doubtful || follows_stray || self.held.iter().any(goes_on));
            let is_due = self.held.len() >= most || self.held[self.held.len() - 1].time > frame.time + PATIENCE;
            if is_jump && !is_stray && !is_due {
                return;
            }
            let step = frame.time.checked_sub(last).filter(|step| !is_stray && *step < LONGEST_PAUSE);
            self.jumps += u64::from(is_jump && step.is_none());
            self.disorder = if is_stray { self.disorder + 3 } else { self.disorder.saturating_sub(1) };
            if is_stray {
                self.stray = Some(frame.time);
            } else {
                let step = step.unwrap_or(0);
                self.equal = if step % JITTER == 0 { self.equal + usize::from(step == 0) } else { 0 };
                // Longer than any log, and short enough for all calculations.
                self.now = (self.now + step).min(1 << 56);
                self.last = if is_late || frame.time > last { (frame.time, frame.interface) } else { self.last };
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
            self.disorder < 4 * WINDOW,
            "the time stamps jump back and forth, as those of two clocks do, or of one that wraps: record with \
             `candump -L can0 can1` without -H, or with one adapter that only listens"
        );
        Ok(())
    }

    fn hold(&mut self, frame: LoggedFrame) {
        let time = match self.meaning {
            Some(StampMeaning::Milliseconds) => frame.time * 1000,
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
        let steps_back = of_first.windows(2).filter(|pair| pair[1].time < pair[0].time).count();
        let are_distances = steps_back > of_first.len() / 8 && sample[1..].iter().any(|frame| frame.time < JITTER);
        let is_dense = |last: &LoggedFrame| last.time.abs_diff(sample[0].time) < WINDOW as u64 * SHORTEST_FRAME;
        self.meaning = Some(match sample.get(WINDOW - 1) {
            Some(last) if is_dense(last) => StampMeaning::Milliseconds,
            _ if are_distances => StampMeaning::Distances,
            _ => StampMeaning::Instants,
        });
        sample.into_iter().for_each(|frame| self.hold(frame));
        // The first frame may be of the second clock.
        let has_neighbor =
            |it: &&LoggedFrame| self.held.iter().filter(|o| o.time.abs_diff(it.time) <= JITTER).count() > 1;
        let first = self.held.iter().take(2).find(has_neighbor).unwrap_or(&self.held[0]);
        self.last = (first.time, first.interface);
    }
}
