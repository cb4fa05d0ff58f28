//! The ground truth that only the test knows: which boards could be active, and since when.

use std::vec;
use std::vec::Vec;

use quoring_core::LogIndex;

use super::harm::{CurrentFaults, Harm, POWER, SENSOR};
use crate::testing::machine::cabinet::Cabinet;
use crate::{Clock, Duration, Instant};

/// After this many election timeouts, an earlier fault explains no new gap.
pub(super) const SETTLING_TIMEOUTS: u32 = 2;
/// A board has caught up if it lacks at most this many entries.
const ENTRIES_IN_FLIGHT: u64 = 3;
/// Once both have passed, a board that is still behind counts as caught up.
const CATCH_UP_TIME: Duration = Duration::from_secs(15);
const CATCH_UP_TIMEOUTS: u32 = 30;

/// Since when a condition has held; `None` while it is false. A condition that held at the start
/// of the check counts from the start of the machine.
type Since = Option<Instant>;

pub(super) struct GroundTruth {
    pub(super) boards: Vec<BoardTruth>,
    pub(super) shared_harm: Harm,
    /// The shared harm that has begun since the previous look.
    pub(super) new_shared_harm: Harm,
    pub(super) witness: Option<usize>,
    timeout: Duration,
    now: Instant,
    /// The last entry that any board has applied.
    applied: LogIndex,
}

/// The truth about a board, whatever its node believes.
#[derive(Clone, Copy, Default)]
pub(super) struct BoardTruth {
    pub(super) harm: Harm,
    /// The harm that has begun since the previous look.
    pub(super) new_harm: Harm,
    /// The harm that keeps coming back.
    pub(super) recurring: Harm,
    pub(super) is_marginal: bool,
    /// Whether it has lost power or was reset since the previous look.
    pub(super) has_stopped: bool,
    /// Its node runs.
    running: Since,
    /// It is also connected.
    sound: Since,
    /// It has also caught up.
    good: Since,
    /// It is no witness, its sensors work, and it is not marginal.
    eligible: Since,
    /// Beside a witness: whether it has all entries that the other board may have committed alone.
    may_lead_alone: bool,
}

impl GroundTruth {
    pub(super) fn new(cabinet: &Cabinet, timeout: Duration) -> Self {
        let always = Some(Instant(0));
        let board = BoardTruth { running: always, sound: always, good: always, eligible: always, ..Default::default() };
        Self {
            boards: vec![board; cabinet.slots.len()],
            shared_harm: 0,
            new_shared_harm: 0,
            witness: cabinet.witness,
            timeout,
            now: cabinet.time.now(),
            applied: LogIndex::ZERO,
        }
    }

    /// Updates the truth, given the board that has the lease.
    pub(super) fn learn(&mut self, cabinet: &Cabinet, holder: Option<usize>) {
        let faults = CurrentFaults::of(cabinet);
        let shared_harm = faults.shared_harm();
        (self.new_shared_harm, self.shared_harm) = (shared_harm & !self.shared_harm, shared_harm);
        self.now = cabinet.time.now();
        self.applied = (0..self.boards.len()).filter_map(|it| applied(cabinet, it)).fold(self.applied, LogIndex::max);
        for board in 0..self.boards.len() {
            self.boards[board].learn_harm(faults.own_harm(board), faults.harmful);
            self.learn_health(cabinet, board);
        }
        // A board that was away needs some time beside the other one, until the witness has left.
        let are_all_back = self.are_all_good(self.timeout.times(2 * SETTLING_TIMEOUTS));
        for (board, own) in self.boards.iter_mut().enumerate() {
            own.may_lead_alone = own.sound.is_some() && (own.may_lead_alone || are_all_back || holder == Some(board));
        }
    }

    /// Returns whether any board could have been active for this long.
    pub(super) fn could_be_active(&self, time: Duration) -> bool {
        (0..self.boards.len()).any(|board| self.could_lead(board, time))
    }

    /// Returns whether this board has been healthy for this long, and a majority good.
    pub(super) fn could_lead(&self, board: usize, time: Duration) -> bool {
        let own = &self.boards[board];
        let good_boards = self.boards.iter().filter(|other| self.has_lasted(other.good, time)).count();
        self.has_lasted(own.good, time)
            && self.has_lasted(own.eligible, time)
            && 2 * good_boards > self.boards.len()
            && (self.witness.is_none() || own.may_lead_alone || self.are_all_good(time))
    }

    fn learn_health(&mut self, cabinet: &Cabinet, board: usize) {
        let (now, mut own) = (self.now, self.boards[board]);
        let update = |since: Since, holds: bool| holds.then(|| since.unwrap_or(now));
        let harm = own.harm | self.shared_harm;
        own.running = update(own.running, harm & POWER == 0);
        own.sound = update(own.sound, harm & !SENSOR == 0);
        let has_caught_up = || self.has_caught_up(cabinet, board, &own);
        own.good = update(own.good, own.sound.is_some() && (own.good.is_some() || has_caught_up()));
        own.eligible = update(own.eligible, self.witness != Some(board) && harm & SENSOR == 0 && !own.is_marginal);
        self.boards[board] = own;
    }

    fn has_caught_up(&self, cabinet: &Cabinet, board: usize, own: &BoardTruth) -> bool {
        let sensor_period = cabinet.field.longest_sensor_period.get();
        let has_inputs = sensor_period <= self.timeout || self.has_lasted(own.sound, sensor_period);
        let has_entries = applied(cabinet, board).is_none_or(|index| self.applied.0 - index.0 <= ENTRIES_IN_FLIGHT);
        let is_overdue = self.has_lasted(own.sound, CATCH_UP_TIME.max(self.timeout.times(CATCH_UP_TIMEOUTS)));
        has_inputs && (is_overdue || has_entries && self.has_lasted(own.running, self.timeout))
    }

    /// Returns whether all boards but the witness have been good for this long.
    fn are_all_good(&self, time: Duration) -> bool {
        let mut boards = self.boards.iter().enumerate();
        boards.all(|(board, own)| self.witness == Some(board) || self.has_lasted(own.good, time))
    }

    fn has_lasted(&self, since: Since, time: Duration) -> bool {
        since.is_some_and(|since| self.now - since >= time)
    }
}

impl BoardTruth {
    fn learn_harm(&mut self, harm: Harm, harmful: Harm) {
        let has_stopped = std::mem::take(&mut self.has_stopped);
        self.new_harm = (harm | if has_stopped { POWER } else { 0 }) & !self.harm;
        self.harm = harm;
        self.is_marginal |= self.recurring & harmful != 0;
        if has_stopped {
            (self.running, self.sound, self.good, self.may_lead_alone) = (None, None, None, false);
        }
    }
}

/// Returns the last entry that a board has applied; `None` if it is a witness or has no node.
fn applied(cabinet: &Cabinet, board: usize) -> Option<LogIndex> {
    Some(cabinet.slots[board].observed.get()?.status?.applied)
}
