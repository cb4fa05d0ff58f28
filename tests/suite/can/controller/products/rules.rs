//! The rules that hold at every moment of a run.

use quoring::controller::Reason;
use quoring::{Duration, Instant};
use quoring_kit::ms;

use super::additions::{AddedRules, Load};
use super::bench::{Bench, Fault};
use super::firmware::PlantMachine;
use super::product::{DRIVE, HEALTH, SENSOR_TIMEOUT, Switch, View};

/// The watchdog resets a board that calls `control` no more.
const WATCHDOG: Duration = ms(1100);
/// The guide's limit for a board that waits for other boards.
const LONG_WAIT: Duration = ms(10_000);
/// The start of a reason frame with `QUORING_E_FLASH`.
const FLASH_FAILED: [u8; 4] = [1, 5, 0, 40];

#[derive(Clone, Copy, Default, Debug)]
pub(super) struct Times {
    pub(super) timeout: Duration,
    pub(super) longest_gap: Duration,
}

#[derive(Default)]
pub(super) struct Rules {
    pub(super) times: Times,
    /// The view of the board that has applied the most.
    pub(super) newest: View,
    /// The last change of the operator's wish, and the last fault or repair.
    pub(super) wished_at: Instant,
    pub(super) disturbed_at: Instant,
    /// For how long the output has been on since both, while the operator wants it off.
    on_after_stop: Duration,
    /// The number of starts when a STOP had settled.
    final_starts: Option<u8>,
    /// The calls of each control function, and when that number last changed.
    calls: [(u64, Instant); 3],
    /// When the pin of each board last went off.
    pin_off_at: [Option<Instant>; 3],
    /// Since when each pin has been off, and the longest such time that has ended, without the
    /// pin's minimum off time.
    gap_starts: [Option<Instant>; 8],
    pub(super) longest_pin_gap: Duration,
    pub(super) checked_at: Instant,
    pub(super) added: AddedRules,
}

impl Rules {
    pub(super) fn new(machine: &PlantMachine) -> Self {
        let times = Times { timeout: machine.election_timeout(), longest_gap: machine.longest_gap() };
        Self { times, checked_at: machine.now(), ..Self::default() }
    }

    pub(super) const fn note_wish(&mut self, now: Instant) {
        (self.wished_at, self.final_starts, self.on_after_stop) = (now, None, Duration::ZERO);
    }

    pub(super) const fn note_disturbance(&mut self, now: Instant) {
        (self.disturbed_at, self.on_after_stop, self.added.calm_since) = (now, Duration::ZERO, None);
    }

    /// Returns the time within which a STOP ends the output, if no further fault occurs. A board
    /// takes up to three election timeouts to notice that it has lost one of two buses.
    fn stop_time(&self) -> Duration {
        Duration(self.times.longest_gap.0 + 5 * self.times.timeout.0 + SENSOR_TIMEOUT.0)
    }
}

impl Bench {
    pub(super) fn check_rules(&mut self) {
        let now = self.machine.now();
        let views = self.views.borrow();
        if let Some(view) =
            views.iter().max_by_key(|view| view.applied).filter(|it| it.applied > self.rules.newest.applied)
        {
            assert!(view.pump.notes >= self.rules.newest.pump.notes, "the machine has lost its data\n{}", self.machine);
            self.rules.newest = view.clone();
        }
        drop(views);
        let heats = self.check_second_load(now);
        self.check_stop(now, heats);
        self.check_starts(now);
        self.check_horn(now);
        self.product.added.loads().for_each(|load| self.check_rests(load));
        self.check_added_outputs(now);
        self.check_causes();
        self.rules.checked_at = now;
    }

    /// A board that stops calling `control` leaves its GPIO as it is. Returns whether one is on.
    fn check_second_load(&mut self, now: Instant) -> bool {
        let mut heats = false;
        for (board, view) in self.views.borrow().iter().enumerate() {
            let (calls, called_at) = &mut self.rules.calls[board];
            if std::mem::replace(calls, view.calls) != view.calls {
                *called_at = now;
            }
            assert!(!view.heats || now - *called_at < WATCHDOG, "board {board} has left its load on\n{}", self.machine);
            heats |= view.heats;
        }
        heats
    }

    /// An output is on only while it can be stopped. Only its on time counts: no STOP is applied
    /// without a quorum, so the next leader may drive until it has applied one.
    fn check_stop(&mut self, now: Instant, heats: bool) {
        if self.wish || !self.does_stop_arrive() {
            return;
        }
        let (rules, stop_time) = (&self.rules, self.rules.stop_time());
        let drives = self.machine.frames_after(DRIVE, rules.checked_at).iter().any(|frame| frame.data() == [1]);
        let on_time = match (self.is_any_pin_on() || heats, drives) {
            (true, _) => now - rules.checked_at,
            (false, true) => self.product.period.min(Duration(stop_time.0 / 2)),
            (false, false) => Duration::ZERO,
        };
        self.rules.on_after_stop = rules.on_after_stop + on_time;
        // A leader that can save the state takes longer to give up on followers that cannot.
        let has_mixed_firmware = !self.is_firmware_sound() && self.installed.iter().any(|it| self.is_sound(*it));
        let limit = if has_mixed_firmware { stop_time + LONG_WAIT } else { stop_time };
        assert!(self.rules.on_after_stop < limit, "the output is on after STOP\n{}", self.machine);
        // Once the STOP is applied, or nothing keeps it from that, the time since then counts too.
        let is_due = now > self.rules.wished_at.max(self.rules.disturbed_at) + limit
            && (!self.pump().is_on || self.faults.is_empty() && self.is_firmware_sound());
        assert!(!is_due || on_time == Duration::ZERO, "the output is on long after STOP\n{}", self.machine);
    }

    /// Returns what the last frame has told the drive, if the product has one.
    pub(super) fn is_drive_on(&self) -> Option<bool> {
        self.product.output().map(|output| self.machine.output(output).is_some_and(|data| data == [1]))
    }

    pub(super) fn is_any_pin_on(&self) -> bool {
        self.product.added.loads().any(|load| self.machine.is_on(load.pin()))
    }

    /// Returns `false` if the command frames reach no board that could take over.
    fn does_stop_arrive(&self) -> bool {
        let bus = self.product.command_bus;
        let loses_bus = |fault: &Fault| matches!(*fault, Fault::UnpluggedFrom(_, lost) if lost == bus);
        let has_successor = self.faults.len() == 1 && self.is_firmware_sound();
        matches!(self.product.switch, Switch::Selector(_))
            || self.product.buses == 1
            || self.product.requires_command_bus()
            || !self.faults.contains(&Fault::BusCut(bus)) && (has_successor || !self.faults.iter().any(loses_bus))
    }

    /// Once a STOP has settled, nothing but the operator switches the pump on.
    fn check_starts(&mut self, now: Instant) {
        let starts = self.pump().starts;
        if let Some(expected) = self.rules.final_starts {
            return assert_eq!(starts, expected, "the pump was started without a command\n{}", self.machine);
        }
        // A board may act on its input until that times out, and its command expires later.
        let is_old = now - self.rules.wished_at > Duration(2 * SENSOR_TIMEOUT.0 + 2 * self.rules.times.timeout.0);
        let is_stopped = |board: usize| {
            let view = &self.views.borrow()[board];
            !view.pump.is_on && self.machine.status(board).is_some_and(|status| status.last == view.applied)
        };
        if !self.wish && is_old && self.machine.active().is_some_and(is_stopped) {
            self.rules.final_starts = Some(starts);
        }
    }

    /// Checks the edges of a pin, and measures its gaps.
    fn check_rests(&mut self, load: Load) {
        let is_steady = self.product.added.steady_loads().any(|it| it.number == load.number);
        let own_rest = if load.number == 0 { self.product.rest } else { Duration::ZERO };
        for (time, board, is_on) in self.machine.take_edges(load.pin()) {
            self.check_edge(load, time, is_on);
            if load.number == 0 {
                self.check_own_rest(time, board, is_on);
            }
            let start =
                std::mem::replace(&mut self.rules.gap_starts[usize::from(load.number)], (!is_on).then_some(time));
            if let Some(start) = start.filter(|_| is_on && is_steady) {
                let gap = time - (start + load.rest(self.product.release).max(own_rest));
                self.rules.longest_pin_gap = self.rules.longest_pin_gap.max(gap);
            }
        }
    }

    /// `control` sees every drop of its pin, so it can keep a minimum off time of its own.
    fn check_own_rest(&mut self, time: Instant, board: usize, is_on: bool) {
        if !is_on {
            self.rules.pin_off_at[board] = Some(time);
            return;
        }
        // The clocks of the boards are not exact.
        let rest = self.rules.pin_off_at[board].map(|off| time + ms(1) - off);
        assert!(rest.is_none_or(|rest| rest >= self.product.rest), "board {board} has rested only {rest:?}");
    }

    /// A board blames its flash only if that has failed.
    fn check_causes(&self) {
        for board in (0..self.product.boards()).filter(|board| !self.faults.contains(&Fault::BrokenFlash(*board))) {
            let Some(Reason::Halted(halt)) = self.machine.report(board).and_then(|report| report.reason) else {
                continue;
            };
            let reasons = self.machine.frames_after(HEALTH + 8 + board as u32, self.rules.checked_at);
            assert!(!reasons.iter().any(|it| it.data().starts_with(&FLASH_FAILED)), "the flash is blamed for {halt:?}");
        }
    }
}
