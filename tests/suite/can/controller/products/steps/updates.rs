//! Firmware updates, mistakes that fill the logs, and the guide's procedures that end them.

use quoring::controller::{Button, Reason, Warning};
use quoring_kit::ms;

use super::super::bench::Bench;
use super::super::firmware::{Release, SMALL};
use super::super::plant::{Command, FIXED_BYTES};
use super::super::product::pick;
use super::FULL_LOG;

impl Bench {
    /// Makes the state small, just small enough for the first release, or too large for it.
    pub(super) fn resize_history(&mut self) {
        let len = pick(&mut self.random, &[0, SMALL - FIXED_BYTES - 5, SMALL - 24, SMALL + 30]);
        self.set_history(len);
        if len > SMALL && self.random.one_in(2) {
            self.send_notes(FULL_LOG);
        }
    }

    pub(in super::super) fn set_history(&mut self, len: usize) {
        if len + FIXED_BYTES + 5 > SMALL {
            self.is_oversize = true;
            self.note_disturbance("mistake", None);
        }
        self.send(Command::History(len as u8));
    }

    pub(in super::super) fn overflow_meter(&mut self) {
        self.is_lossy = true;
        self.note_disturbance("mistake", None);
        self.send(Command::Overflow);
    }

    /// Installs the firmware on some boards, or begins with other firmware.
    pub(super) fn update(&mut self) {
        if self.is_installed(self.target) || self.random.one_in(4) {
            self.choose_release();
        }
        let (first, nodes) = (self.any_board(), self.product.nodes());
        let is_careful = self.random.one_in(2);
        for board in (first..first + pick(&mut self.random, &[1, nodes, nodes])).map(|board| board % nodes) {
            if self.installed[board] != self.target {
                _ = is_careful && self.settle();
                self.install(board);
                self.operate();
                self.pause(&[300, 2500]);
            }
        }
        if self.is_installed(Release::Trial) && self.random.one_in(3) {
            self.overflow_meter();
            self.fill_log();
        }
        if self.target == Release::Wrong && self.faults.is_empty() && self.random.one_in(2) {
            self.try_erase();
        }
    }

    pub(super) fn is_installed(&self, release: Release) -> bool {
        self.installed.iter().all(|it| *it == release)
    }

    fn choose_release(&mut self) {
        let rollback = if self.is_oversize { Release::Larger } else { self.previous };
        let choices: &[Release] = match self.target {
            Release::First => {
                &[Release::Larger, Release::Wrong, Release::Trial, Release::Trial, Release::Next, Release::Longer]
            }
            Release::Larger => &[Release::Wrong, Release::Trial, Release::Next, Release::Longer],
            Release::Trial if !self.is_lossy => &[rollback, rollback, Release::Next],
            Release::Wrong => &[rollback],
            Release::Trial | Release::Next => &[Release::Next],
            Release::Longer => &[Release::Longer],
        };
        // A rollback is finished before the next update begins.
        if self.is_installed(self.target) || !matches!(self.target, Release::First | Release::Larger) {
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
        (0..self.product.boards).all(has_saved)
    }

    /// A technician tries ERASE on boards that have halted because of their firmware.
    fn try_erase(&mut self) {
        self.run_for(ms(12_000));
        for board in 0..self.product.boards {
            if matches!(self.machine.report(board).and_then(|report| report.reason), Some(Reason::Halted(_))) {
                self.machine.press(board, Button::Erase);
                self.run_for(ms(500));
            }
        }
    }

    /// Does what the guide says after any mistake: correct the firmware, and then the commands.
    /// One press of START then runs the machine, and one of STOP ends that.
    pub(in super::super) fn restore_service(&mut self) {
        self.log(format_args!("STEP repair; {:?}, {:?}\n{}", self.faults, self.installed, self.machine));
        self.heal();
        if !self.is_firmware_sound() {
            self.check_diagnosis();
        }
        self.target = match self.target {
            Release::Trial if self.is_lossy => Release::Next,
            Release::Trial if self.is_oversize => Release::Larger,
            Release::Trial => self.previous,
            Release::First | Release::Wrong if self.is_oversize => Release::Larger,
            Release::Wrong => self.previous,
            sound => sound,
        };
        for board in 0..self.product.nodes() {
            if self.installed[board] != self.target {
                self.install(board);
                self.run_for(ms(2000));
            }
        }
        assert!(self.settle());
        let (time, _) = self.confirm_note();
        self.send(Command::Interval(Some(1)));
        let flushes = self.pump().flushes;
        self.start();
        self.run_until("a timer", |bench| time.is_none() || bench.pump().flushes != flushes);
        if time.is_some() {
            self.probe_horn();
        }
        self.press(false);
        self.run_until("a stop", |bench| {
            !bench.product.loads().any(|load| bench.machine.is_on(load.pin)) && bench.is_drive_on() != Some(true)
        });
        // This accepts the halts and warnings that the mistakes have caused.
        _ = self.machine.to_string();
    }

    /// If all logs are full, a board says why it cannot save the state.
    fn check_diagnosis(&mut self) {
        self.run_for(ms(5000));
        let reports = Vec::from_iter((0..self.product.boards).filter_map(|board| self.machine.report(board)));
        if reports.iter().all(|report| report.reason == Some(Reason::Blocked)) {
            let names_cause = reports.iter().any(|report| matches!(report.warning, Some(Warning::State(_))));
            assert!(names_cause, "no board names the cause\n{}", self.machine);
        }
    }
}
