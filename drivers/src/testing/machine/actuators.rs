//! What the actuators see of all boards, and the checks for split brain.

use std::collections::VecDeque;
use std::vec;
use std::vec::Vec;

use super::frames::HISTORY;
use crate::controller::PINS;
use crate::{Duration, Instant};

const CLOCK_ADVICE: &str = "Check that each board has its own id, and that `with_drift_ppm` covers its clock";

pub(super) struct Actuators {
    loads: [Load; PINS],
    /// The board that was the last to become active.
    successor: Option<usize>,
}

/// What the pins with one number drive together.
struct Load {
    /// The last pulse of each board.
    pulses: Vec<Option<PinPulse>>,
    /// The length of all earlier pulses.
    earlier: Duration,
    /// The time, the board and the new level of the edges that the test has not taken.
    edges: VecDeque<(Instant, usize, bool)>,
}

#[derive(Clone, Copy)]
struct PinPulse {
    on: Instant,
    /// When the pin goes off or went off.
    off: Instant,
    /// The time that its load then takes to go off.
    release: Duration,
    /// Whether its falling edge was listed.
    has_ended: bool,
}

impl Load {
    fn begin_pulse(&mut self, board: usize, pulse: PinPulse) {
        self.list_falling_edge(pulse.on);
        self.list_edge(pulse.on, board, true);
        if let Some(last) = self.pulses[board].replace(pulse) {
            self.earlier = self.earlier + (last.off - last.on);
        }
    }

    /// Lists the end of the last pulse, once it has passed.
    fn list_falling_edge(&mut self, now: Instant) {
        for board in 0..self.pulses.len() {
            if let Some(pulse) = self.pulses[board].filter(|pulse| !pulse.has_ended && pulse.off <= now) {
                self.pulses[board] = Some(PinPulse { has_ended: true, ..pulse });
                self.list_edge(pulse.off, board, false);
            }
        }
    }

    fn list_edge(&mut self, time: Instant, board: usize, is_on: bool) {
        if self.edges.len() == HISTORY {
            self.edges.pop_front();
        }
        self.edges.push_back((time, board, is_on));
    }
}

impl Actuators {
    pub(super) fn new(boards: usize) -> Self {
        let load = |_| Load { pulses: vec![None; boards], earlier: Duration::ZERO, edges: VecDeque::new() };
        Self { loads: std::array::from_fn(load), successor: None }
    }

    /// Keeps a pin of a board on until `end`, or switches it off if that has passed.
    pub(super) fn drive(&mut self, board: usize, pin: usize, now: Instant, end: Instant, release: Duration) {
        match &mut self.loads[pin].pulses[board] {
            Some(pulse) if now < pulse.off => pulse.off = end.max(now),
            _ if end <= now => {}
            _ => {
                self.check_other_boards(board, now);
                self.loads[pin].begin_pulse(board, PinPulse { on: now, off: end, release, has_ended: false });
            }
        }
    }

    /// No load may be on from another board, even one on a different pin.
    fn check_other_boards(&self, board: usize, now: Instant) {
        let pulses = self.loads.iter().flat_map(|load| load.pulses.iter().enumerate());
        for (other, pulse) in pulses.filter(|(other, _)| *other != board) {
            let Some(PinPulse { off, release, .. }) = *pulse else { continue };
            assert!(off <= now, "split brain: the pins of boards {other} and {board} are both on. {CLOCK_ADVICE}");
            assert!(
                off + release <= now,
                "split brain: the pin of board {board} went on {} µs after that of board {other} went off, within the \
                 release time. {CLOCK_ADVICE}",
                (now - off).0
            );
        }
    }

    pub(super) fn take_edges(&mut self, pin: usize, now: Instant) -> Vec<(Instant, usize, bool)> {
        self.loads[pin].list_falling_edge(now);
        self.loads[pin].edges.drain(..).collect()
    }

    /// Notes that a board has become active.
    pub(super) fn take_over(&mut self, board: usize) {
        self.successor = Some(board);
    }

    /// Checks the sender of an output's frame that has arrived.
    pub(super) fn check_output(&self, board: usize, id: u32) {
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

    pub(super) fn is_on(&self, pin: usize, now: Instant) -> bool {
        self.loads[pin].pulses.iter().flatten().any(|pulse| now < pulse.off)
    }

    pub(super) fn on_time(&self, pin: usize, now: Instant) -> Duration {
        let last_pulses = self.loads[pin].pulses.iter().flatten().map(|pulse| now.min(pulse.off) - pulse.on);
        last_pulses.fold(self.loads[pin].earlier, |sum, pulse| sum + pulse)
    }
}
