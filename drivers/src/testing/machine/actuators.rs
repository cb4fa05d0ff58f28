//! What the actuators see of all boards, and the checks for split brain.

use std::collections::BTreeMap;
use std::vec;
use std::vec::Vec;

use super::cable::BusId;
use crate::transport::can::{CanFrame, raw_id};
use crate::{Duration, Instant};

const CLOCK_ADVICE: &str = "Check that each board has its own id, and that `with_drift_ppm` covers its clock";

pub(super) struct Actuators {
    /// The time that the output takes to go off.
    release: Duration,
    /// When each pin last went on, and when it goes off or went off.
    pulses: Vec<Option<(Instant, Instant)>>,
    /// The length of all earlier pulses.
    earlier: Duration,
    outputs: Vec<BusId>,
    /// The last frame with each identifier, and when it arrived.
    frames: BTreeMap<BusId, (Instant, CanFrame)>,
    /// The board that was the last to become active.
    successor: Option<usize>,
}

impl Actuators {
    pub(super) fn new(boards: usize, release: Duration, outputs: Vec<BusId>) -> Self {
        Self {
            release,
            pulses: vec![None; boards],
            earlier: Duration::ZERO,
            outputs,
            frames: BTreeMap::new(),
            successor: None,
        }
    }

    /// Keeps the pin of a board on until `end`, or switches it off if that has passed.
    pub(super) fn drive(&mut self, board: usize, now: Instant, end: Instant) {
        match &mut self.pulses[board] {
            Some((_, off)) if now < *off => *off = end.max(now),
            _ if end <= now => {}
            pulse => {
                if let Some((on, off)) = pulse.replace((now, end)) {
                    self.earlier = Duration(self.earlier.0 + (off - on).0);
                }
                self.check_other_pins(board, now);
            }
        }
    }

    fn check_other_pins(&self, board: usize, now: Instant) {
        for (other, pulse) in self.pulses.iter().enumerate().filter(|(other, _)| *other != board) {
            let Some((_, off)) = *pulse else { continue };
            assert!(off <= now, "split brain: the pins of boards {other} and {board} are both on. {CLOCK_ADVICE}");
            assert!(
                off + self.release <= now,
                "split brain: the pin of board {board} went on {} µs after that of board {other} went off, within the \
                 release time. {CLOCK_ADVICE}",
                (now - off).0
            );
        }
    }

    /// Notes that a board has become active.
    pub(super) fn take_over(&mut self, board: usize) {
        self.successor = Some(board);
    }

    /// Records a frame that a board has sent.
    pub(super) fn receive(&mut self, board: usize, bus: usize, now: Instant, frame: &CanFrame) {
        self.frames.insert((bus, frame.id()), (now, *frame));
        if !self.outputs.contains(&(bus, frame.id())) {
            return;
        }
        let id = raw_id(frame.id()).0;
        match self.successor {
            Some(successor) if successor == board => {}
            Some(successor) => panic!(
                "split brain: the output {id:#x} of board {board} arrived after board {successor} took over. Send it \
                 only with `Cycle::set`. {CLOCK_ADVICE}"
            ),
            None => panic!("split brain: board {board} is not active, but sent the output {id:#x}. Use `Cycle::set`"),
        }
    }

    pub(super) const fn successor(&self) -> Option<usize> {
        self.successor
    }

    pub(super) fn is_pin_on(&self, now: Instant) -> bool {
        self.pulses.iter().flatten().any(|(_, off)| now < *off)
    }

    pub(super) fn pin_time(&self, now: Instant) -> Duration {
        Duration(self.earlier.0 + self.pulses.iter().flatten().map(|(on, off)| (now.min(*off) - *on).0).sum::<u64>())
    }

    pub(super) fn last_frame(&self, id: BusId) -> Option<(Instant, CanFrame)> {
        self.frames.get(&id).copied()
    }
}
