//! The boards and the plant in simulated time, and the checks of what reaches the valve.

use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

use quoring::{Duration, Instant, NodeSet};

use crate::Result;
use crate::board::{BOARDS, Board};
use crate::controller::{CYCLE, State};
use crate::plant::Plant;

/// The time of one pass of the main loops.
pub(crate) const STEP: Duration = Duration(500);

static MICROSECONDS: AtomicU64 = AtomicU64::new(0);

#[derive(Default)]
pub(crate) struct Machine {
    pub(crate) boards: Vec<Board>,
    plant: Plant,
    /// The last state that has reached the valve. The valve holds it while nobody drives.
    driven: State,
    /// The same plant with one controller that never fails, for comparison.
    ideal_plant: Plant,
    ideal_state: State,
}

/// The machine after a step.
pub(crate) struct Sample {
    pub(crate) driver: Option<usize>,
    pub(crate) deviation: f32,
    pub(crate) ideal_deviation: f32,
}

impl Machine {
    pub(crate) fn new() -> Result<Self> {
        let boards = NodeSet::first(BOARDS as u32).iter().map(Board::new).collect::<Result<_>>()?;
        Ok(Self { boards, ..Self::default() })
    }

    pub(crate) fn run(&mut self, time: Duration) -> Result<Vec<Sample>> {
        (0..time.0 / STEP.0).map(|_| self.step()).collect()
    }

    fn step(&mut self) -> Result<Sample> {
        let mut driver = None;
        for (number, board) in self.boards.iter_mut().enumerate() {
            let Some(state) = board.poll(self.plant.deviation())? else { continue };
            if let Some(other) = driver.replace(number) {
                return Err(format!("boards {other} and {number} drive the valve at once").into());
            }
            if state != self.driven && state.cycle <= self.driven.cycle {
                return Err(format!("board {number} drives {state:?} after {:?}", self.driven).into());
            }
            self.driven = state;
        }
        if now().0.is_multiple_of(CYCLE.0) {
            self.ideal_state = self.ideal_state.next(self.ideal_plant.deviation());
        }
        self.plant.advance(now(), STEP, self.driven.valve);
        self.ideal_plant.advance(now(), STEP, self.ideal_state.valve);
        MICROSECONDS.fetch_add(STEP.0, Relaxed);
        Ok(Sample { driver, deviation: self.plant.deviation(), ideal_deviation: self.ideal_plant.deviation() })
    }
}

pub(crate) fn now() -> Instant {
    Instant(MICROSECONDS.load(Relaxed))
}
