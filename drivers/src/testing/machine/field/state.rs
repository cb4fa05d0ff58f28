//! The current field faults, and what the boards and sensors ask about them.

use std::cell::{Cell, RefCell};
use std::collections::BTreeSet;
use std::vec::Vec;

use super::FieldFault;
use crate::testing::Random;
use crate::testing::machine::cable::{BUSES, BusId};
use crate::testing::machine::sensors::SensorKey;
use crate::{Duration, Instant};

/// With [`FieldFault::InputJitter`], one of this many frames is late.
const FRAMES_PER_JITTER: usize = 10;

pub(in crate::testing::machine) struct FieldState {
    /// Each fault, with its end.
    faults: RefCell<Vec<(FieldFault, Instant)>>,
    /// The identifiers of all sensors that have ever sent.
    sensor_ids: RefCell<BTreeSet<BusId>>,
    /// The sensors that the test has stopped.
    pub(crate) silenced: RefCell<BTreeSet<SensorKey>>,
    pub(crate) longest_sensor_period: Cell<Duration>,
    /// Whether a sensor or a tool has sent on each bus.
    pub(crate) has_device: [Cell<bool>; BUSES],
    random: RefCell<Random>,
}

impl Default for FieldState {
    fn default() -> Self {
        Self {
            faults: RefCell::default(),
            sensor_ids: RefCell::default(),
            silenced: RefCell::default(),
            longest_sensor_period: Cell::default(),
            has_device: Default::default(),
            random: Random::from_any(0).into(),
        }
    }
}

impl FieldState {
    pub(super) fn add(&self, fault: FieldFault, end: Instant) {
        self.faults.borrow_mut().push((fault, end));
    }

    /// Removes a fault whose time is over.
    pub(super) fn take_ended(&self, now: Instant) -> Option<FieldFault> {
        let faults = &mut *self.faults.borrow_mut();
        let ended = faults.iter().position(|(_, end)| *end <= now)?;
        Some(faults.remove(ended).0)
    }

    pub(super) fn next_end(&self) -> Option<Instant> {
        self.faults.borrow().iter().map(|(_, end)| *end).min()
    }

    pub(crate) fn faults(&self) -> Vec<FieldFault> {
        self.faults.borrow().iter().map(|(fault, _)| *fault).collect()
    }

    pub(crate) fn has(&self, fault: FieldFault) -> bool {
        self.end_of(fault).is_some()
    }

    pub(crate) fn end_of(&self, fault: FieldFault) -> Option<Instant> {
        self.faults.borrow().iter().filter(|(other, _)| *other == fault).map(|(_, end)| *end).max()
    }

    /// Returns whether a health check fails on a board, given the last one that became active.
    pub(crate) fn fails_check(&self, board: usize, last_active: Option<usize>) -> bool {
        self.has(FieldFault::FailedCheck(board))
            || self.has(FieldFault::FailedCheckOnAll)
            || self.has(FieldFault::BrokenActuator) && last_active == Some(board)
    }

    pub(crate) fn note_sensor(&self, key: SensorKey, period: Duration) {
        let (id @ (bus, _), _) = key;
        self.sensor_ids.borrow_mut().insert(id);
        self.silenced.borrow_mut().remove(&key);
        self.longest_sensor_period.update(|longest| longest.max(period));
        self.has_device[bus].set(true);
    }

    /// Returns whether a board misses the frames with this identifier.
    pub(crate) fn blocks(&self, board: usize, id: BusId) -> bool {
        self.has(FieldFault::MissingInputs(board)) && self.sensor_ids.borrow().contains(&id)
    }

    /// Returns the most periods between two frames of a sensor, while the inputs jitter.
    pub(crate) fn jitter(&self) -> Option<u8> {
        let periods = |(fault, _): &(FieldFault, Instant)| match *fault {
            FieldFault::InputJitter { periods } => Some(periods),
            _ => None,
        };
        self.faults.borrow().iter().filter_map(periods).max()
    }

    /// Returns the time until a sensor's next frame.
    pub(crate) fn sensor_pause(&self, period: Duration) -> Duration {
        let random = &mut *self.random.borrow_mut();
        let Some(periods) = self.jitter().filter(|_| random.one_in(FRAMES_PER_JITTER)) else { return period };
        let early = Duration(1 + random.below(period.0 as usize) as u64);
        period.max(period.times(periods.into()) - early)
    }
}
