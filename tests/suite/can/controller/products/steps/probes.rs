//! The rules that need a step of their own, on a machine that has settled.

use quoring::{Duration, Instant, Timestamp};
use quoring_kit::ms;

use super::super::bench::{Bench, Fault};
use super::super::product::{DRIVE, pick};
use super::super::sensors::{SENSOR_TIMEOUT, Sensor};

impl Bench {
    fn require(&self, is_met: bool, rule: &'static str, text: std::fmt::Arguments<'_>) {
        if !is_met {
            self.oracle().fail(rule, text);
        }
    }

    /// Sends a note, and returns its cluster time and the machine's time.
    pub(super) fn confirm_note(&mut self) -> (Option<Timestamp>, Instant) {
        self.send_note();
        self.run_until("a command", |bench| bench.pump().note == bench.operator.number);
        (self.pump().noted_at, self.machine.now())
    }

    /// A single disturbance of the active board costs no more than the documented gap.
    pub(super) fn probe_gaps(&mut self) {
        for _ in 0..2 {
            if !self.settle() {
                return;
            }
            self.start();
            // A loose plug does most harm just before a frame is due.
            let period = self.product.drive.unwrap_or(ms(50));
            let due = self.machine.frames(DRIVE).last().map_or(Instant(0), |frame| frame.time + period);
            self.run_for(due.saturating_sub(ms(50)) - self.machine.now());
            self.pause(&[50, 50, 50, period.0 / 1000]);
            let (start, timeout) = (self.machine.now(), self.times.timeout);
            let Some(board) = self.machine.active() else { continue };
            let fault = pick(&mut self.random, &[Fault::Off(board), Fault::Unplugged(board), Fault::Unplugged(board)]);
            if self.may_lose_timer(board, fault) {
                continue;
            }
            self.outputs.longest_pin_gap = Duration::ZERO;
            self.inject(fault);
            self.run_for(ms(80));
            self.pause(&[40, timeout.0 / 1000]);
            self.heal();
            let allowed = self.times.longest_gap + period;
            self.run_for(allowed);
            // If the unplugged leader has missed a keypad's frame, the guarantees allow a stop.
            if !self.pump().is_on {
                continue;
            }
            self.await_steady_loads();

            let gap = self.outputs.longest_pin_gap;
            self.require(gap <= self.times.longest_gap, "gap", format_args!("{fault:?} has cost the pin {gap:?}"));
            let frames = self.machine.frames_after(DRIVE, start.saturating_sub(allowed));
            let times = Vec::from_iter(frames.iter().map(|frame| frame.time).chain([self.machine.now()]));
            let gap = times.windows(2).filter(|pair| pair[1] > start).map(|pair| pair[1] - pair[0]).max();
            let is_met = self.product.drive.is_none() || gap.is_some_and(|gap| gap <= allowed);
            self.require(is_met, "frame gap", format_args!("{fault:?} has cost the frames {gap:?} of {allowed:?}"));
        }
    }

    /// Returns whether this fault can make a board active that lacks the horn's timer. It then
    /// hands over again, which the guide counts as a second gap. An election prefers a standby with
    /// the timer, but a leader that returns to the bus offers the output to the first to respond.
    fn may_lose_timer(&self, active: usize, fault: Fault) -> bool {
        let timers = self.views.borrow().iter().take(self.product.boards).filter(|it| it.horn_left.0 > 0).count();
        let needed = if fault == Fault::Off(active) { self.product.nodes() / 2 + 1 } else { self.product.boards };
        timers > 0 && timers < needed
    }

    /// The active board fails or hands over, and a live value continues.
    pub(super) fn probe_failover(&mut self) {
        if !self.settle() {
            return;
        }
        // A board that has just started needs one period to get the live value.
        self.run_for(self.product.counter.unwrap_or_default());
        let Some(board) = self.machine.active() else { return };
        self.outputs.is_plain_failover = true;
        match self.random.below(4) {
            0 => self.hand_over(board),
            1 => self.inject(Fault::Off(board)),
            2 => self.inject(Fault::Unplugged(board)),
            _ => self.hang(board),
        }
        self.run_until("a failover", |bench| bench.machine.active().is_some_and(|new| new != board));
        self.run_for(ms(600));
        self.outputs.is_plain_failover = false;
        self.heal();
    }

    /// Cluster time loses nothing while a quorum runs, even if no command records it.
    pub(super) fn probe_time(&mut self) {
        if !self.settle() {
            return;
        }
        let (Some(first), start) = self.confirm_note() else { return };
        self.run_for(ms(6000));
        let (first_board, nodes) = (self.any_board(), self.product.nodes());
        for board in (first_board..first_board + nodes).map(|board| board % nodes) {
            self.restart(board);
            self.settle();
        }
        let (Some(last), end) = self.confirm_note() else { panic!("the cluster time has ended") };
        let (counted, passed) = (last - first, end - start);
        let is_met = counted.0.abs_diff(passed.0) <= self.times.longest_gap.0 + ms(500).0;
        self.require(is_met, "cluster time", format_args!("the cluster has counted {counted:?} of {passed:?}"));
    }

    /// Without a fault, each source of commands and each sensor has its effect.
    pub(super) fn probe_devices(&mut self) {
        if !self.settle() {
            return;
        }
        let (product, board) = (self.product, self.random.below(self.product.boards));
        let has_reply = !self.has_handle(board) || self.call(board, self.times.expiry) == Some(true);
        self.require(has_reply, "call", format_args!("board {board} has not answered without a fault"));
        let button = self.press_button(board);
        if product.sensors.contains(&Sensor::Engine) {
            self.change_address();
        }
        self.run_for(SENSOR_TIMEOUT.times(2));
        let is_applied = !self.oracle().numbered.contains_key(&button);
        self.require(is_applied, "button", format_args!("{button:?} of board {board} has had no effect"));
        let is_followed = self.views.borrow()[..product.boards].iter().all(|it| it.engine_id == Some(self.engine_id));
        let is_followed = is_followed || !product.sensors.contains(&Sensor::Engine);
        self.require(is_followed, "input data", format_args!("a board has missed the engine's new address"));
        if product.sensors.contains(&Sensor::Demand) {
            self.probe_axes();
        }
        if product.sensors.contains(&Sensor::Gauge) && self.random.one_in(2) {
            self.probe_blind_board();
        }
    }

    /// A command takes effect, although another one of its variant never ends.
    fn probe_axes(&mut self) {
        self.demand[1] = 1;
        self.start_sensor(Sensor::Demand);
        self.run_for(ms(150));
        self.demand[2] = self.demand[2].wrapping_add(1);
        self.demand_step();
        let end = self.machine.now() + ms(1000);
        let is_done = |bench: &Self| {
            let pump = bench.pump();
            (pump.steps, pump.axes[1]) == (bench.demand[0], bench.demand[2])
        };
        self.run_until("a second", |bench| is_done(bench) || bench.machine.now() > end);
        self.require(is_done(self), "turns", format_args!("a command waits behind those of the first axis"));
        self.demand[1] = 0;
        self.start_sensor(Sensor::Demand);
    }

    /// The active board yields to one that hears more, although one device is dead.
    fn probe_blind_board(&mut self) {
        let Some(board) = self.machine.active() else { return };
        self.inject(Fault::Silent(Sensor::Gauge));
        self.run_for(ms(500));
        self.inject(Fault::Deaf(board, Sensor::Status));
        // A standby can have a penalty for 60 election timeouts, or lack the horn's timer.
        let end = self.machine.now() + self.times.timeout.times(68) + ms(2000);
        let has_yielded = |bench: &Self| bench.machine.active().is_some_and(|active| active != board);
        self.run_until("the end of a penalty", |bench| has_yielded(bench) || bench.machine.now() > end);
        self.require(has_yielded(self), "blind board", format_args!("board {board} stays active, but hears least"));
    }

    /// The active board loses the bus of the command inputs, maybe beside a dead device. If that is
    /// its only bus, each call of its handle ends in time, even after one that was canceled.
    pub(super) fn probe_isolation(&mut self) {
        let (true, Some(board)) = (self.settle(), self.machine.active()) else { return };
        if self.product.sensors.contains(&Sensor::Gauge) {
            self.inject(Fault::Silent(Sensor::Gauge));
            self.run_for(SENSOR_TIMEOUT);
        }
        let bus = self.product.command_bus;
        let fault = if self.random.one_in(4) { Fault::BusCut(bus) } else { Fault::UnpluggedFrom(board, bus) };
        let has_calls = self.product.buses == 1 && self.has_handle(board);
        if has_calls {
            self.call(board, ms(1));
        }
        self.inject(fault);
        self.operate();
        self.run_for(self.times.timeout.times(6));
        if has_calls {
            let has_ended = self.call(board, self.times.expiry + ms(100)).is_some();
            self.require(has_ended, "expiry", format_args!("a call of board {board} has outlived its expiry"));
        }
        self.heal();
    }

    /// Checks that the horn of a running pump sounds, and waits for its end.
    pub(super) fn probe_horn(&mut self) {
        let Some((horn, _)) = self.product.horn else { return };
        self.run_until("the end of the horn", |bench| !bench.machine.is_on(horn.pin));
        self.run_for(horn.rest);
        self.sound_horn();
        self.run_until("the horn", |bench| bench.machine.is_on(horn.pin));
        self.run_until("the end of the horn", |bench| !bench.machine.is_on(horn.pin));
    }
}
