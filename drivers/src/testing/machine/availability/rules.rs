//! The rules A to F: they follow the output lease, and compare each gap with the ground truth.

use std::format;
use std::string::String;
use std::vec::Vec;

use quoring_core::{Role, Term};

use super::Availability;
use super::harm::{self, POWER, SENSOR};
use super::journal::Journal;
use super::truth::{GroundTruth, SETTLING_TIMEOUTS};
use crate::controller::Reason;
use crate::testing::FieldFault;
use crate::testing::machine::cabinet::{BoardSlot, Cabinet};
use crate::{Clock, Duration, Instant};

// Rule D.
const GAPS_OF_A_FAULT: u32 = 2;
const GAPS_OF_A_MARGINAL_BOARD: u32 = 4;
/// A board that gets the output back has six tries, each with three gaps.
const GAPS_OF_ITS_RETURNS: u32 = 18;

// Rule F.
const TIMEOUTS_PER_MOVE: u32 = 3;
/// A board gets a second try, because its first failure may be chance.
const TRIES_OF_A_BOARD: u32 = 2;

const LOOKS_PER_TIMEOUT: u64 = 100;

pub(in crate::testing::machine) struct AvailabilityRules {
    pub(super) journal: Journal,
    truth: GroundTruth,
    boards: Vec<WatchedBoard>,
    timeout: Duration,
    longest_gap: Duration,
    result: Availability,
    allowed_gaps: u32,
    last_look: Instant,
    /// When a fault last began on one board.
    last_onset: Instant,
    /// The present or last lease holder, and the term in which it got the lease.
    holder: usize,
    term: Term,
    gap: Option<OutputGap>,
    moves: LeaseMoves,
}

#[derive(Clone, Copy)]
struct WatchedBoard {
    /// The end of its lease as of its last complete cycle, which may have stalled in an erase.
    lease_end: Instant,
    /// The latest end that any of its leases has had.
    latest_lease_end: Instant,
    /// Whether it was no follower at the last look.
    campaigns: bool,
    is_asked_for_handover: bool,
}

#[derive(Clone, Copy)]
struct OutputGap {
    begin: Instant,
    /// The failover time of rule C counts from here.
    owed_since: Instant,
    /// Whether a board could have been active at the last look.
    is_avoidable: bool,
    /// Whether rule B was applied.
    is_judged: bool,
}

/// How often the lease has moved since all boards became unhealthy.
#[derive(Default)]
struct LeaseMoves {
    since: Instant,
    count: u32,
    /// The moves that rule F allows regardless of the time.
    free: u32,
}

/// What the machine reports to the rules.
impl AvailabilityRules {
    /// A board must be active.
    pub(super) fn new(cabinet: &Cabinet, timeout: Duration, longest_gap: Duration) -> Self {
        let watch = |slot| {
            let lease_end = lease_end(slot);
            WatchedBoard { lease_end, latest_lease_end: lease_end, campaigns: false, is_asked_for_handover: false }
        };
        let holder = cabinet.actuators.borrow().successor().expect("a board is active");
        let mut rules = Self {
            journal: Journal::default(),
            truth: GroundTruth::new(cabinet, timeout),
            boards: cabinet.slots.iter().map(watch).collect(),
            timeout,
            longest_gap,
            result: Availability::default(),
            allowed_gaps: 0,
            last_look: cabinet.time.now(),
            last_onset: Instant(0),
            holder,
            term: term(&cabinet.slots[holder]),
            gap: None,
            moves: LeaseMoves::default(),
        };
        rules.look(cabinet);
        rules
    }

    /// Applies the rules, and returns when that is next due.
    pub(super) fn look(&mut self, cabinet: &Cabinet) -> Instant {
        let now = cabinet.time.now();
        self.count_downtime(now);
        self.check_halts(cabinet);
        let holder = self.find_holder(cabinet);
        self.learn(cabinet, holder);
        match holder {
            None => self.follow_gap(cabinet),
            Some(holder) if holder != self.holder || self.gap.is_some() => self.note_holder(cabinet, holder),
            Some(_) => {}
        }
        for (board, slot) in self.boards.iter_mut().zip(&cabinet.slots) {
            board.campaigns = slot.observed.get().and_then(|it| it.status).is_some_and(|it| it.role != Role::Follower);
        }
        let next = now + Duration(self.timeout.0.div_ceil(LOOKS_PER_TIMEOUT));
        holder.map_or(next, |holder| next.min(self.boards[holder].lease_end))
    }

    /// Notes the lease with which a board has ended a cycle.
    pub(crate) fn note_cycle(&mut self, cabinet: &Cabinet, board: usize) {
        let (now, end) = (cabinet.time.now(), lease_end(&cabinet.slots[board]));
        let own = &mut self.boards[board];
        let has_changed = (now < own.lease_end) != (now < end);
        (own.lease_end, own.latest_lease_end) = (end, end.max(own.latest_lease_end));
        if has_changed || self.gap.is_some() {
            self.look(cabinet);
        }
    }

    /// Notes a reset or a power loss.
    pub(crate) fn note_stop(&mut self, board: usize) {
        self.boards[board].lease_end = Instant(0);
        self.truth.boards[board].has_stopped = true;
    }

    /// Notes that a board's output frame has arrived.
    pub(crate) fn note_output(&mut self, cabinet: &Cabinet, board: usize) {
        let now = cabinet.time.now();
        if now > self.boards[board].latest_lease_end.max(lease_end(&cabinet.slots[board])) {
            self.journal.break_rule(now, 'A', &format!("an output frame of board {board} has outlasted its lease"));
        }
    }

    pub(crate) fn expect_handover(&mut self, now: Instant, board: usize) {
        if !std::mem::replace(&mut self.boards[board].is_asked_for_handover, true) {
            self.journal.note(now, format!("board {board} is asked for a handover"));
            self.allowed_gaps += GAPS_OF_A_FAULT;
            self.moves.free += GAPS_OF_A_FAULT;
        }
    }

    pub(super) fn expect_recurrence(&mut self, cabinet: &Cabinet, board: usize, fault: FieldFault) {
        let beside_witness = self.truth.witness.is_some_and(|witness| witness != board);
        let is_wanted_back = beside_witness || cabinet.bench.preferred.get() == Some(board);
        self.journal.note(cabinet.time.now(), format!("{fault:?} will recur"));
        self.truth.boards[board].recurring |= harm::class_of(cabinet, fault);
        self.allowed_gaps += GAPS_OF_A_MARGINAL_BOARD + if is_wanted_back { GAPS_OF_ITS_RETURNS } else { 0 };
    }

    /// Applies rule D, and returns the result or the violations.
    pub(super) fn finish(mut self, cabinet: &Cabinet) -> Result<Availability, String> {
        self.look(cabinet);
        let (gaps, allowed) = (self.result.gaps, self.allowed_gaps);
        if gaps > allowed {
            let how = format!("the output has had {gaps} gaps, but the faults justify only {allowed}");
            self.journal.break_rule(cabinet.time.now(), 'D', &how);
        }
        self.journal.failure().map_or(Ok(self.result), Err)
    }
}

/// The boards and their faults.
impl AvailabilityRules {
    fn check_halts(&mut self, cabinet: &Cabinet) {
        for (board, slot) in cabinet.slots.iter().enumerate() {
            if let Some(reason @ (Reason::Halted(_) | Reason::Witness(_))) = slot.report.get().and_then(|it| it.reason)
            {
                self.journal.break_rule(cabinet.time.now(), 'E', &format!("board {board} has halted: {reason}"));
            }
        }
    }

    fn find_holder(&mut self, cabinet: &Cabinet) -> Option<usize> {
        let now = cabinet.time.now();
        let mut holders = (0..self.boards.len()).filter(|board| now < self.boards[*board].lease_end);
        // A board can have given up its lease in a cycle that has not ended.
        let mut certain = holders.clone().filter(|board| now < lease_end(&cabinet.slots[*board]));
        let (first, second) = (certain.next(), certain.next());
        if let (Some(first), Some(second)) = (first, second) {
            self.journal.break_rule(now, 'A', &format!("boards {first} and {second} both have the lease"));
        }
        first.or_else(|| holders.next())
    }

    fn learn(&mut self, cabinet: &Cabinet, holder: Option<usize>) {
        let now = cabinet.time.now();
        self.truth.learn(cabinet, holder);
        if self.truth.new_shared_harm != 0 {
            self.allowed_gaps += GAPS_OF_A_FAULT;
        }
        for board in 0..self.boards.len() {
            if self.truth.boards[board].new_harm != 0 {
                self.note_onset(now, board);
            }
        }
        if self.truth.new_shared_harm & SENSOR != 0 {
            let tries = |harm| TRIES_OF_A_BOARD + if harm == 0 { 0 } else { GAPS_OF_A_FAULT };
            let free = self.truth.boards.iter().map(|own| tries(own.harm)).sum();
            self.moves = LeaseMoves { since: now, count: 0, free };
        }
    }

    fn note_onset(&mut self, now: Instant, board: usize) {
        let (truth, own) = (self.truth.boards[board], &mut self.boards[board]);
        // The handover before an update has already got these gaps.
        if truth.new_harm & !truth.recurring != 0 && !own.is_asked_for_handover {
            self.allowed_gaps += GAPS_OF_A_FAULT;
        }
        own.is_asked_for_handover &= truth.new_harm & POWER == 0;
        self.moves.free += GAPS_OF_A_FAULT;
        self.last_onset = now;
        // Nobody can foresee the failure of a leader or a candidate, so it starts a new gap.
        if let Some(gap) = self.gap.as_mut().filter(|_| own.campaigns) {
            gap.owed_since = now;
            self.count_gap(now);
        }
    }
}

/// The gaps.
impl AvailabilityRules {
    fn count_downtime(&mut self, now: Instant) {
        let time = now - std::mem::replace(&mut self.last_look, now);
        let Some(gap) = self.gap else { return };
        self.result.downtime = self.result.downtime + time;
        if gap.is_avoidable {
            self.result.avoidable_downtime = self.result.avoidable_downtime + time;
        }
    }

    /// Rule D counts only the gaps in which a board could have been active.
    fn count_gap(&mut self, now: Instant) {
        if self.truth.could_be_active(self.timeout.times(SETTLING_TIMEOUTS)) {
            self.result.gaps += 1;
            self.journal.note(now, format!("gap {} of {} allowed so far", self.result.gaps, self.allowed_gaps));
        }
    }

    fn follow_gap(&mut self, cabinet: &Cabinet) {
        let now = cabinet.time.now();
        let mut gap = self.gap.unwrap_or_else(|| self.begin_gap(now));
        gap.is_avoidable = self.truth.could_be_active(Duration::ZERO);
        if !gap.is_judged && now - gap.begin > self.handover_time() {
            gap.is_judged = true;
            self.judge_last_holder(cabinet, gap, None);
        }
        if now - gap.owed_since >= self.longest_gap && self.truth.could_be_active(self.longest_gap) {
            let how = format!("a healthy board could have been active for {} µs", self.longest_gap.0);
            self.journal.break_rule(now, 'C', &how);
        }
        self.gap = Some(gap);
    }

    fn begin_gap(&mut self, now: Instant) -> OutputGap {
        self.journal.note(now, format!("board {} has lost the lease", self.holder));
        self.count_gap(now);
        OutputGap { begin: now, owed_since: now, is_avoidable: false, is_judged: false }
    }

    fn note_holder(&mut self, cabinet: &Cabinet, holder: usize) {
        let now = cabinet.time.now();
        if let Some(gap) = self.gap.take().filter(|gap| !gap.is_judged) {
            self.judge_last_holder(cabinet, gap, Some(holder));
        }
        self.journal.note(now, format!("board {holder} has the lease"));
        if holder != self.holder {
            self.boards[holder].is_asked_for_handover = false;
            if self.truth.shared_harm & SENSOR != 0 {
                self.count_move(now);
            }
        }
        (self.holder, self.term) = (holder, term(&cabinet.slots[holder]));
    }

    /// Applies rule B to a gap that a successor has ended, or that has outlasted a handover.
    fn judge_last_holder(&mut self, cabinet: &Cabinet, gap: OutputGap, successor: Option<usize>) {
        let (now, holder, preferred) = (cabinet.time.now(), self.holder, cabinet.bench.preferred.get());
        let has_witness = self.truth.witness.is_some();
        let is_handover = successor.is_some_and(|successor| term(&cabinet.slots[successor]) != self.term);
        let is_wanted =
            has_witness || self.boards[holder].is_asked_for_handover || preferred.is_some_and(|board| board != holder);
        // A successor can fail just then, or be marginal. Rule D limits how often.
        let is_unlucky = self.last_onset + self.handover_time() > gap.begin
            || preferred.is_some_and(|board| self.truth.boards[board].is_marginal);
        // The leader starts a new term to release the witness.
        self.allowed_gaps += u32::from(has_witness && is_handover && successor == Some(holder));
        let was_healthy = self.truth.could_lead(holder, self.timeout.times(SETTLING_TIMEOUTS) + (now - gap.begin));
        if was_healthy && !(is_wanted && (is_handover || is_unlucky)) {
            self.journal.break_rule(now, 'B', &format!("board {holder} was healthy, but has lost the lease"));
        }
    }

    fn count_move(&mut self, now: Instant) {
        let earned = (now - self.moves.since).0 / self.timeout.times(TIMEOUTS_PER_MOVE).0;
        self.moves.count += 1;
        if u64::from(self.moves.count) > u64::from(self.moves.free) + earned {
            self.journal.break_rule(now, 'F', "the lease keeps moving because of a fault that all boards share");
        }
    }

    const fn handover_time(&self) -> Duration {
        Duration(self.timeout.0 / 2)
    }
}

fn lease_end(slot: &BoardSlot) -> Instant {
    slot.observed.get().map_or(Instant(0), |seen| seen.lease_end)
}

fn term(slot: &BoardSlot) -> Term {
    slot.observed.get().and_then(|seen| seen.status).map_or(Term::ZERO, |status| status.term)
}
