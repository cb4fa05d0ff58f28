//! Random field faults: which ones a seed draws, and when they recur.

mod kinds;

use std::format;
use std::vec::Vec;

use quoring_core::Role;

use self::kinds::{FaultKind, KINDS, Onset, Pattern, REFERENCE_TIMEOUT};
use super::FieldFault;
use crate::testing::{Machine, Random};
use crate::{Duration, Instant};

// These times are in election timeouts.
/// Each fault first occurs within this time.
const FIRST_ONSET: u32 = 60;
/// The final power loss comes this long before the other faults end, or else after them.
const LAST_LOSS_BEFORE_END: u32 = 20;
const LAST_LOSS: u32 = 8;
const AFTER_LAST_LOSS: u32 = 30;

/// How often in an election timeout a fault that waits for a condition checks it.
const CHECKS_PER_TIMEOUT: u64 = 25;

/// A fault that comes and goes. It has its own generator, so that a change in the boards' behavior
/// leaves most of the schedule as it is.
struct Recurrence {
    kind: &'static FaultKind,
    random: Random,
    /// The mean time of one occurrence, and that of the pause after it.
    lasts: Duration,
    rests: Duration,
    /// When its last occurrence ends, and when the next one begins.
    end: Instant,
    next: Instant,
    /// `None` before the first occurrence.
    victim: Option<usize>,
    /// From 10 to 95.
    percent: u8,
}

impl Recurrence {
    /// Returns a time between half of `mean` and one and a half times that.
    fn vary(&mut self, mean: Duration) -> Duration {
        Duration(mean.0 * (500 + self.random.below(1000) as u64) / 1000)
    }
}

impl<S> Machine<S> {
    /// Runs for `time` under one to three [field faults](FieldFault), which `seed` chooses and
    /// which come and go. Near the end, it also cuts the power of the active board. It runs for up
    /// to 90 election timeouts beyond `time`, and returns with all its faults repaired.
    ///
    /// The times of the faults scale with the election timeout. A `time` of 240 timeouts lets most
    /// of them recur. Call it in [`check_availability`](Self::check_availability).
    ///
    /// # Panics
    /// No board has been active yet.
    #[track_caller]
    pub fn run_with_faults(&self, seed: u64, time: Duration) {
        assert!(self.cabinet.actuators.borrow().successor().is_some(), "no board has been active:\n{self}");
        let (mut random, timeout, end) = (Random::from_any(seed), self.election_timeout(), self.now() + time);
        let count = [1, 1, 1, 1, 1, 1, 1, 1, 1, 2, 2, 2, 2, 3, 3][random.below(15)];
        let first_onset = timeout.times(FIRST_ONSET).min(Duration(time.0 / 4));
        let mut faults = Vec::from_iter((0..count).map(|_| self.draw_recurrence(&mut random, timeout, first_onset)));
        let last_loss = if random.one_in(2) {
            end.saturating_sub(timeout.times(LAST_LOSS_BEFORE_END)).max(self.now())
        } else {
            end + draw_time(&mut random, (1000, 30_000), timeout)
        };
        self.run_recurrences(&mut faults, timeout, last_loss, end);
        self.inject(FieldFault::PowerLoss(self.last_active()), timeout.times(LAST_LOSS));
        self.run_recurrences(&mut faults, timeout, last_loss + timeout.times(AFTER_LAST_LOSS), end);
    }

    fn draw_recurrence(&self, random: &mut Random, timeout: Duration, first_onset: Duration) -> Recurrence {
        let kinds = Vec::from_iter(KINDS.iter().filter(|kind| kind.buses <= self.buses().len()));
        let kind = kinds[random.below(kinds.len())];
        self.cabinet.note_event(|| format!("the run has the fault \"{}\"", kind.name));
        Recurrence {
            kind,
            lasts: draw_time(random, kind.lasts, timeout),
            rests: draw_time(random, kind.rests, timeout),
            end: self.now(),
            next: self.now() + Duration(first_onset.0 * random.below(1000) as u64 / 1000),
            victim: None,
            percent: 10 + random.below(86) as u8,
            random: Random::from_any(random.below(1 << 31) as u64),
        }
    }

    /// Runs until `until`. No fault outlasts `end`.
    fn run_recurrences(&self, faults: &mut [Recurrence], timeout: Duration, until: Instant, end: Instant) {
        let check_interval = Duration(timeout.0.div_ceil(CHECKS_PER_TIMEOUT));
        while self.now() < until {
            let mut next = until;
            for fault in faults.iter_mut().filter(|_| self.now() < end) {
                next = next.min(self.advance(fault, end).unwrap_or(self.now() + check_interval));
            }
            self.run_for(next - self.now());
        }
    }

    /// Begins a fault if it is due. Returns when it is next, or `None` if it waits for a condition.
    fn advance(&self, fault: &mut Recurrence, end: Instant) -> Option<Instant> {
        let (now, pattern) = (self.now(), fault.kind.pattern);
        let rests_while_active = pattern == Pattern::WhileActive && fault.victim.is_some() && now >= fault.end;
        if rests_while_active && self.active() != fault.victim {
            fault.next = now + fault.rests;
        }
        if now < fault.next {
            return (pattern != Pattern::WhileActive).then_some(fault.next);
        }
        let victim = self.choose_victim(fault);
        let may_begin = match pattern {
            Pattern::WhileActive => self.active() == Some(victim),
            Pattern::RollingUpdate => self.prepare_update(victim),
            _ => true,
        };
        if !may_begin {
            return None;
        }
        let (lasts, rests) = (fault.vary(fault.lasts).min(end - now), fault.vary(fault.rests));
        (fault.end, fault.next) = (now + lasts, now + lasts + rests);
        match pattern {
            Pattern::AllBoards => self.boards().for_each(|board| self.inject(self.fault_of(fault, board), lasts)),
            _ => self.inject(self.fault_of(fault, victim), lasts),
        }
        if pattern == Pattern::RollingUpdate {
            fault.victim = Some((victim + 1) % self.boards().len());
        }
        Some(fault.end.max(now + Duration(1)))
    }

    /// Half of the faults start on the active board.
    fn choose_victim(&self, fault: &mut Recurrence) -> usize {
        if let Some(victim) = fault.victim.filter(|_| fault.kind.pattern != Pattern::AnyBoard) {
            return victim;
        }
        let boards = self.boards().len();
        let steps = if boards == 1 || fault.random.one_in(2) { 0 } else { 1 + fault.random.below(boards - 1) };
        let victim = *fault.victim.insert((self.last_active() + steps) % boards);
        if matches!(fault.kind.pattern, Pattern::MarginalBoard | Pattern::WhileActive) {
            self.expect_recurrence(self.fault_of(fault, victim));
        }
        victim
    }

    fn fault_of(&self, fault: &Recurrence, board: usize) -> FieldFault {
        let device_bus = self.buses().rfind(|bus| self.cabinet.has_device_on(*bus)).unwrap_or(0);
        (fault.kind.fault)(Onset { board, device_bus, percent: fault.percent })
    }

    fn last_active(&self) -> usize {
        self.cabinet.actuators.borrow().successor().expect("a board has been active")
    }

    /// Takes the steps of a rolling update. Returns whether the board may be switched off.
    fn prepare_update(&self, board: usize) -> bool {
        let tolerates_failure = self.cabinet.slots.iter().any(|slot| {
            slot.observed.get().is_some_and(|seen| seen.tolerates_failure)
                && slot.report.get().is_some_and(|report| report.wait.is_none())
        });
        let leads = self.status(board).is_some_and(|status| status.role == Role::Leader);
        if tolerates_failure && leads {
            self.request_handover(board);
        }
        tolerates_failure && !leads
    }
}

/// Draws a time from a range in milliseconds, in which each doubling is about equally likely, and
/// scales it to the election timeout.
fn draw_time(random: &mut Random, (least, most): (u64, u64), timeout: Duration) -> Duration {
    let doublings = ((most - 1) / least).ilog2() as usize;
    let low = least << random.below(doublings + 1);
    let micros = 1000 * low + random.below(1000 * (most.min(2 * low) - low) as usize) as u64;
    Duration(micros * timeout.0 / REFERENCE_TIMEOUT.0)
}
