//! What happens to a machine, and the rules that need a step of their own.

use quoring::controller::{Button, Reason, Warning};
use quoring::{Duration, Instant, Timestamp};
use quoring_kit::ms;

use super::bench::{Bench, Fault};
use super::firmware::{Release, SMALL};
use super::plant::{Command, FIXED_BYTES};
use super::product::{DRIVE, pick};

const HOUR: u32 = 3600;
/// More commands than the log of a `Machine` holds.
pub(super) const FULL_LOG: usize = 300;

pub(super) type Step = (&'static str, fn(&mut Bench));

const STEPS: &[Step] = &[
    ("switch over", Bench::switch_over),
    ("switch over", Bench::switch_over),
    ("switch over", Bench::switch_over),
    ("fault", Bench::add_fault),
    ("fault", Bench::add_fault),
    ("fault", Bench::add_fault),
    ("heal", Bench::heal),
    ("restart", Bench::restart_any),
    ("blackout", Bench::black_out),
    ("notes", Bench::fill_log),
    ("interval", Bench::set_interval),
    ("history", Bench::resize_history),
    ("update", Bench::update),
    ("update", Bench::update),
    ("taps", Bench::check_taps),
    ("disturbances", Bench::check_gaps),
    ("idle time", Bench::check_time),
    ("spare", Bench::insert_spare),
];

impl Bench {
    pub(super) fn take_step(&mut self) {
        self.take_added_step();
        let (name, step) = pick(&mut self.random, STEPS);
        self.log(format_args!("{name}; on: {}, {:?}, {:?}, {:?}", self.wish, self.faults, self.installed, self.pump()));
        step(self);
        let pause = pick(&mut self.random, &[20, 300, 1500, 4000]);
        self.run_randomly(ms(pause));
    }

    fn run_randomly(&mut self, longest: Duration) {
        let time = Duration(self.random.below(longest.0 as usize) as u64);
        self.run_for(time);
    }

    /// Faults of the active board matter most.
    fn any_board(&mut self) -> usize {
        self.machine.active().filter(|_| self.random.one_in(2)).unwrap_or_else(|| self.random.below(3))
    }

    fn switch_over(&mut self) {
        self.operate(!self.wish);
        if !self.wish && self.random.one_in(2) {
            self.run_for(self.rules.times.longest_gap.times(5));
        }
    }

    fn add_fault(&mut self) {
        let (board, bus) = (self.any_board(), self.random.below(self.product.buses));
        let mut faults = vec![Fault::Off(board), Fault::Unplugged(board), Fault::UnpluggedFrom(board, bus)];
        // A witness that cannot read its flash does not start, which a `Machine` refuses.
        faults.extend([Fault::BusCut(bus), Fault::BrokenFlash(board % self.product.boards())]);
        faults.extend(self.machine.has_power(board).then_some(Fault::TornWrite(board)));
        if let inputs @ [_, ..] = &self.product.inputs()[..] {
            let input = pick(&mut self.random, inputs);
            faults.extend([Fault::Deaf(board, input), Fault::Deaf(board, input), Fault::Silent(input)]);
        }
        let fault = pick(&mut self.random, &faults);
        self.inject(fault);
    }

    fn restart_any(&mut self) {
        let board = self.any_board();
        if self.random.one_in(2) {
            return self.restart(board);
        }
        self.hang(board);
    }

    pub(super) fn black_out(&mut self) {
        (0..3).for_each(|board| self.restart(board));
        self.rules.added.note_blackout(self.machine.now());
    }

    fn fill_log(&mut self) {
        let count = pick(&mut self.random, &[20, 100, FULL_LOG]);
        self.send_notes(count);
    }

    pub(super) fn send_notes(&mut self, count: usize) {
        for _ in 0..count {
            self.send_note();
            self.run_for(ms(25));
        }
    }

    fn set_interval(&mut self) {
        let intervals = [None, Some(0), Some(0), Some(2), Some(30), Some(6 * HOUR), Some(3 * 7 * 24 * HOUR)];
        let interval = pick(&mut self.random, &intervals);
        self.send(&Command::Interval(interval));
    }

    /// Makes the state small, just small enough for the first release, or too large for it.
    fn resize_history(&mut self) {
        let len = pick(&mut self.random, &[0, SMALL - FIXED_BYTES - 5, SMALL - 20, SMALL + 30]);
        self.is_oversize |= len + FIXED_BYTES + 5 > SMALL;
        self.send(&Command::History(len as u8));
        if len > SMALL && self.random.one_in(2) {
            self.send_notes(FULL_LOG);
        }
    }

    /// Installs the firmware on some boards, or begins with other firmware.
    fn update(&mut self) {
        if self.installed == [self.target; 3] || self.random.one_in(4) {
            self.choose_release();
        }
        let first = self.random.below(3);
        for board in (first..first + pick(&mut self.random, &[1, 3, 3])).map(|board| board % 3) {
            if self.installed[board] != self.target {
                self.install(board);
                self.run_randomly(ms(2500));
            }
        }
        if self.installed == [Release::Trial; 3] && self.random.one_in(3) {
            self.is_lossy = true;
            self.send(&Command::Overflow);
            self.fill_log();
        }
        if self.target == Release::Wrong && self.faults.is_empty() && self.random.one_in(2) {
            self.try_erase();
        }
    }

    fn choose_release(&mut self) {
        let rollback = if self.is_oversize { Release::Larger } else { self.previous };
        let choices: &[Release] = match self.target {
            Release::First => &[Release::Larger, Release::Wrong, Release::Trial, Release::Trial, Release::Next],
            Release::Larger => &[Release::Wrong, Release::Trial, Release::Next],
            Release::Trial if !self.is_lossy => &[rollback, rollback, Release::Next],
            Release::Wrong => &[rollback],
            Release::Trial | Release::Next => &[Release::Next],
        };
        // A rollback is finished before the next update begins.
        let is_finished = self.installed.iter().all(|it| *it == self.target);
        if is_finished || !matches!(self.target, Release::First | Release::Larger) {
            let next = pick(&mut self.random, choices);
            if next != Release::Wrong || self.save_state() {
                self.previous = std::mem::replace(&mut self.target, next);
            }
        }
    }

    /// Lets all boards save a snapshot that contains a command, and returns whether they have.
    /// Otherwise firmware with another type just replays the log, and is no mistake.
    fn save_state(&mut self) -> bool {
        self.send_notes(FULL_LOG / 2);
        let has_saved = |board: usize| self.machine.status(board).is_some_and(|status| status.snapshot.0 > 50);
        (0..self.product.boards()).all(has_saved)
    }

    /// A technician tries ERASE on boards that have halted because of their firmware.
    fn try_erase(&mut self) {
        self.run_for(ms(12_000));
        for board in 0..self.product.boards() {
            if matches!(self.machine.report(board).and_then(|report| report.reason), Some(Reason::Halted(_))) {
                self.machine.press(board, Button::Erase);
                self.run_for(ms(500));
            }
        }
    }

    /// Returns whether all boards have firmware that can read and save the state.
    pub(super) fn is_firmware_sound(&self) -> bool {
        self.installed.iter().all(|release| self.is_sound(*release))
    }

    pub(super) const fn is_sound(&self, release: Release) -> bool {
        match release {
            Release::First => !self.is_oversize,
            Release::Trial => !self.is_lossy,
            Release::Wrong => false,
            Release::Larger | Release::Next => true,
        }
    }

    /// Heals all faults, and waits until the machine runs with all boards. Returns `false` if its
    /// firmware may not allow that.
    pub(super) fn settle(&mut self) -> bool {
        if !self.is_firmware_sound() {
            return false;
        }
        self.heal();
        let mut ready_since: Option<Instant> = None;
        self.run_until("a recovery from all faults", |bench| {
            let is_ready = |board: usize| {
                let is_fit = bench.machine.report(board).is_some_and(|it| it.reason.is_none() && it.wait.is_none());
                is_fit && bench.machine.status(board).is_some_and(|status| !status.is_recovering)
            };
            let is_ready = bench.machine.active().is_some() && (0..bench.product.boards()).all(is_ready);
            let now = bench.machine.now();
            // Reports of a follower that is one entry behind come and go.
            ready_since = ready_since.filter(|since| *since > bench.rules.disturbed_at).or(is_ready.then_some(now));
            is_ready
                && ready_since.is_some_and(|since| now - since > Duration(ms(1100).0 + 3 * bench.rules.times.timeout.0))
        });
        self.rules.added.calm_since.get_or_insert(self.machine.now());
        true
    }

    /// Sends a note until it is applied, and returns its cluster time and the machine's time.
    fn confirm_note(&mut self) -> (Option<Timestamp>, Instant) {
        let (first, mut due) = (self.last_note + 1, Instant(0));
        self.run_until("a command", |bench| {
            if bench.machine.now() >= due {
                due = bench.machine.now() + ms(500);
                bench.send_note();
            }
            bench.pump().note >= first
        });
        (self.pump().noted_at, self.machine.now())
    }

    /// Without a fault, no command frame is lost.
    fn check_taps(&mut self) {
        if !self.settle() {
            return;
        }
        self.confirm_note();
        self.run_for(ms(600));
        for _ in 0..25 {
            let notes = self.pump().notes;
            self.send_note();
            self.run_randomly(ms(45));
            self.send_note();
            let end = self.machine.now() + self.rules.times.longest_gap;
            self.run_until("two notes", |bench| bench.pump().notes == notes + 2 || bench.machine.now() > end);
            assert_eq!(self.pump().notes, notes + 2, "a command frame was lost without a fault\n{}", self.machine);
            self.run_for(ms(150));
        }
    }

    /// A single disturbance of the active board costs no more than the documented gap.
    fn check_gaps(&mut self) {
        for _ in 0..3 {
            if !self.settle() {
                return;
            }
            self.operate(true);
            self.start_steady_loads();
            self.run_randomly(self.product.period);
            let (start, timeout) = (self.machine.now(), self.rules.times.timeout);
            let Some(board) = self.machine.active() else { panic!("the lease has ended without a fault") };
            self.rules.longest_pin_gap = Duration::ZERO;
            let fault = pick(&mut self.random, &[Fault::Off(board), Fault::Unplugged(board), Fault::Unplugged(board)]);
            if self.may_lose_timer(board, fault) {
                continue;
            }
            self.inject(fault);
            self.run_for(Duration(timeout.0 / 2));
            self.run_randomly(Duration(timeout.0 / 2));
            self.heal();
            let allowed = Duration(self.rules.times.longest_gap.0 + self.product.period.0);
            self.run_for(allowed);
            self.start_steady_loads();

            let pin_gap = self.rules.longest_pin_gap.0;
            assert!(pin_gap <= self.rules.times.longest_gap.0, "{fault:?} has cost the pin {pin_gap} us");
            if self.product.output().is_none() {
                continue;
            }
            let frames = self.machine.frames_after(DRIVE, start.saturating_sub(allowed));
            let times = Vec::from_iter(frames.iter().map(|frame| frame.time).chain([self.machine.now()]));
            let gap = times.windows(2).filter(|pair| pair[1] > start).map(|pair| pair[1] - pair[0]).max();
            assert!(gap.is_some_and(|gap| gap <= allowed), "{fault:?} has cost the frames {gap:?} of {allowed:?}");
        }
    }

    /// Returns whether this fault can make a board active that lacks the horn's timer. It then
    /// hands over again, which the guide counts as a second gap. An election prefers a standby with
    /// the timer, but a leader that returns to the bus offers the output to the first to respond.
    fn may_lose_timer(&self, active: usize, fault: Fault) -> bool {
        let timers = self.views.borrow().iter().take(self.product.boards()).filter(|it| it.horn_left.0 > 0).count();
        let needed = if fault == Fault::Off(active) { 2 } else { self.product.boards() };
        timers > 0 && timers < needed
    }

    /// Cluster time loses nothing while a quorum runs, even if no command records it.
    fn check_time(&mut self) {
        if !self.settle() {
            return;
        }
        let (Some(first), start) = self.confirm_note() else { return };
        self.run_for(ms(10_000));
        let first_board = self.random.below(3);
        for board in (first_board..first_board + 3).map(|board| board % 3) {
            self.log(format_args!("restart of board {board}"));
            self.restart(board);
            self.settle();
        }
        let (Some(last), end) = self.confirm_note() else { panic!("the cluster time has ended") };
        let (counted, passed) = (last - first, end - start);
        let tolerance = self.rules.times.longest_gap.0 + ms(500).0;
        assert!(counted.0.abs_diff(passed.0) <= tolerance, "the cluster has counted {counted:?} of {passed:?}");
    }

    fn insert_spare(&mut self) {
        if self.settle() {
            let board = self.any_board();
            self.machine.replace(board);
            self.rules.note_disturbance(self.machine.now());
            self.settle();
        }
    }

    /// Does what the guide says after any mistake: correct the firmware, and then the commands.
    pub(super) fn restore_service(&mut self) {
        self.log(format_args!("repair; {:?}, {:?}", self.faults, self.installed));
        self.heal();
        self.check_diagnosis();
        self.target = match self.target {
            Release::Trial if self.is_lossy => Release::Next,
            Release::Trial if self.is_oversize => Release::Larger,
            Release::Trial => self.previous,
            Release::First | Release::Wrong if self.is_oversize => Release::Larger,
            Release::Wrong => self.previous,
            sound => sound,
        };
        for board in 0..3 {
            if self.installed[board] != self.target {
                self.install(board);
                self.run_for(ms(3000));
            }
        }
        assert!(self.settle());
        let (time, _) = self.confirm_note();
        self.send(&Command::Interval(Some(2)));
        self.operate(true);
        self.run_until("a start", |bench| bench.pump().is_on && bench.pump().interval == 2);
        let flushes = self.pump().flushes;
        self.run_until("a timer", |bench| time.is_none() || bench.pump().flushes != flushes);
        self.start_steady_loads();
        if time.is_some() {
            self.start_horn();
        }
        self.operate(false);
        self.run_until("a stop", |bench| !bench.is_any_pin_on() && bench.is_drive_on() != Some(true));
        // This accepts the halts and warnings that the mistakes have caused.
        _ = self.machine.to_string();
    }

    /// If all logs are full, a board says why it cannot save the state.
    fn check_diagnosis(&mut self) {
        self.run_for(ms(5000));
        let reports = Vec::from_iter((0..self.product.boards()).filter_map(|board| self.machine.report(board)));
        if reports.iter().all(|report| report.reason == Some(Reason::Blocked)) {
            let names_cause = reports.iter().any(|report| matches!(report.warning, Some(Warning::State(_))));
            assert!(names_cause, "no board names the cause\n{}", self.machine);
        }
    }
}
