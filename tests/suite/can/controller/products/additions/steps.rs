//! The steps that use the additions. One of them may precede each other step.

use embassy_futures::poll_once;
use quoring::controller::{Handle, Input, Reason};
use quoring::{Duration, Instant};
use quoring_kit::ms;

use super::super::bench::{Bench, Fault};
use super::super::firmware::Release;
use super::super::plant::{Command, OldMeter, Plant};
use super::super::product::{SENSOR_TIMEOUT, pick};
use super::super::steps::Step;
use super::{ENGINE, ENGINE_ID};

/// The watchdog has reset a hung board after this time.
const HANG: Duration = ms(1200);

const STEPS: &[Step] = &[
    ("long blackout", Bench::black_out_for_long),
    ("plain failover", Bench::fail_over),
    ("new address", Bench::change_address),
    ("submission", Bench::submit_note),
    ("canceled calls", Bench::cancel_calls),
];

impl Bench {
    pub(crate) fn take_added_step(&mut self) {
        if !self.product.added.has_steps {
            return;
        }
        if self.added_random.one_in(2) {
            self.sound_horn();
            let pause = self.added_random.below(400_000);
            self.run_for(Duration(pause as u64));
        }
        if self.added_random.one_in(3) {
            let (name, step) = pick(&mut self.added_random, STEPS);
            self.log(format_args!("{name}"));
            step(self);
        }
    }

    fn sound_horn(&mut self) {
        if let Some((_, tenths)) = self.product.added.horn {
            self.send(&Command::Horn(tenths));
            self.rules.added.note_horn(self.machine.now());
        }
    }

    /// Waits for the pump, the fan and the drive.
    pub(crate) fn start_steady_loads(&mut self) {
        let added = self.product.added;
        self.run_until("a start", |bench| {
            added.steady_loads().all(|load| bench.machine.is_on(load.pin())) && bench.is_drive_on() != Some(false)
        });
    }

    /// Checks that the horn of a settled machine sounds.
    pub(crate) fn start_horn(&mut self) {
        if let Some((horn, _)) = self.product.added.horn {
            self.run_until("the end of the horn", |bench| !bench.machine.is_on(horn.pin()));
            self.run_for(horn.rest(self.product.release));
            self.sound_horn();
            self.run_until("the horn", |bench| bench.machine.is_on(horn.pin()));
        }
    }

    /// Cluster time pauses meanwhile.
    fn black_out_for_long(&mut self) {
        (0..3).for_each(|board| self.machine.cut_power(board));
        self.rules.note_disturbance(self.machine.now());
        let time = pick(&mut self.added_random, &[200, 4000, 25_000]);
        self.run_for(ms(time));
        self.black_out();
    }

    /// The active board of a settled machine fails, or hands over.
    fn fail_over(&mut self) {
        if !self.settle() {
            return;
        }
        // A board that has just started needs one period to get the live value.
        self.run_for(self.product.added.counter.unwrap_or_default());
        let Some(board) = self.machine.active() else { panic!("the lease has ended without a fault") };
        (self.rules.added.calm_since, self.rules.added.is_plain_failover) = (None, true);
        match self.added_random.below(4) {
            0 if self.has_handle(board) => {
                assert_eq!(self.call(board, async |handle| handle.hand_over().await), Ok(()), "\n{}", self.machine);
            }
            0 | 1 => self.inject(Fault::Off(board)),
            2 => self.inject(Fault::Unplugged(board)),
            _ => self.hang(board),
        }
        self.run_until("a failover", |bench| bench.machine.active().is_some_and(|new| new != board));
        self.run_for(ms(600));
        self.rules.added.is_plain_failover = false;
        self.heal();
    }

    /// The engine claims another address, and sends with another priority.
    fn change_address(&mut self) {
        if !self.product.added.has_engine {
            return;
        }
        self.machine.silence_input(self.sender_of(ENGINE));
        let (priority, address) = (self.added_random.below(7) as u32, self.added_random.below(254) as u32);
        self.engine_id = priority << 26 | ENGINE_ID & 0x03FF_FF00 | address;
        self.start_sensor(ENGINE);
        if self.rules.added.calm_since.is_some() && self.is_firmware_sound() {
            self.run_for(SENSOR_TIMEOUT);
            let views = self.views.borrow();
            assert!(views[..self.product.boards()].iter().all(|view| view.engine_id == Some(self.engine_id)));
        }
    }

    /// Returns the input with the identifier that its device uses now.
    pub(crate) fn sender_of(&self, input: Input) -> Input {
        if input == ENGINE { Input::optional(self.engine_id, 1, ms(300)) } else { input }
    }

    /// Without a fault, a command of any board's handle takes effect once.
    fn submit_note(&mut self) {
        let board = self.added_random.below(self.product.boards());
        if !self.product.added.has_handle || !self.settle() || !self.has_handle(board) {
            return;
        }
        self.last_note += 1;
        let (note, notes) = (self.last_note, self.pump().notes);
        assert_eq!(self.call(board, async |handle| handle.submit(Command::Note(note)).await), Ok(()));
        self.run_for(ms(300));
        assert_eq!((self.pump().note, self.pump().notes), (note, notes + 1));
    }

    /// A task asks for a command and a handover amid any faults, and does not wait for them.
    fn cancel_calls(&mut self) {
        let any = self.added_random.below(3);
        let board = self.machine.active().filter(|_| self.added_random.one_in(2)).unwrap_or(any);
        if self.has_handle(board) {
            self.last_note += 1;
            let note = Command::Note(self.last_note);
            self.call(board, async |handle| _ = (poll_once(handle.submit(note)), poll_once(handle.hand_over())));
            self.rules.note_disturbance(self.machine.now());
        }
    }

    /// The handle never shows a halted board as active.
    pub(crate) fn check_views(&mut self) {
        if !self.product.added.has_handle {
            return;
        }
        for board in 0..self.product.boards() {
            let is_halted = matches!(self.machine.report(board).and_then(|it| it.reason), Some(Reason::Halted(_)));
            let has_shown = std::mem::replace(&mut self.rules.added.has_shown_halt[board], is_halted);
            if is_halted && !has_shown && self.has_handle(board) {
                let view = self.call(board, async |handle| handle.view().await);
                assert!(!view.is_active && view.report.reason.is_some(), "board {board} shows {:?}", view.report);
            }
        }
    }

    /// Returns whether a board has a handle of the first release, and is not about to reset.
    fn has_handle(&self, board: usize) -> bool {
        self.product.added.has_handle
            && board < self.product.boards()
            && matches!(self.installed[board], Release::First | Release::Larger)
            && self.machine.report(board).is_some_and(|report| report.reason != Some(Reason::Restarting))
            && !self.faults.contains(&Fault::TornWrite(board))
            && (self.hung_at[board] == Instant(0) || self.machine.now() > self.hung_at[board] + HANG)
    }

    fn call<R>(&mut self, board: usize, task: impl AsyncFnOnce(&Handle<Plant<OldMeter>>) -> R) -> R {
        let result = self.machine.run_task(board, task);
        self.check_rules();
        result
    }
}
