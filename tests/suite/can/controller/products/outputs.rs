//! The rules for the pins and the output frames, which hold at every moment of a run.

use quoring::controller::{Handle, Reason};
use quoring::testing::SentFrame;
use quoring::{Duration, Instant};
use quoring_kit::ms;

use super::super::HEALTH;
use super::bench::{Bench, Fault};
use super::oracle::{CYCLE, ERASE_STALL, Run};
use super::plant::{OldMeter, Plant};
use super::product::{COUNTER, DISPLAY, DRIVE, Load, PLACES, PULSE};

/// How long a frame can wait for the bus: behind a burst of all sensors, at 250 kbit/s.
pub(super) const BUS_DELAY: Duration = ms(8);
/// The watchdog resets a board that calls `control` no more.
const WATCHDOG: Duration = ms(1100);
/// The start of a reason frame with `QUORING_E_FLASH`.
const FLASH_FAILED: [u8; 4] = [1, 5, 0, 40];

#[derive(Default)]
pub(super) struct OutputRules {
    checked_at: Instant,
    /// The calls of each control function, and when that number last changed.
    calls: [(u64, Instant); PLACES],
    /// Whether each board has been halted at the last check.
    was_halted: [bool; PLACES],
    /// The board on which each pin is on, and when it last went off on any board.
    on_at: [Option<usize>; 8],
    pub(super) off_at: [Option<Instant>; 8],
    /// When the pump's pin of each board last went off.
    pump_off_at: [Option<Instant>; PLACES],
    /// The longest time for which a steady pin was off, beyond its minimum off time.
    pub(super) longest_pin_gap: Duration,
    /// Whether the only disturbance of a calm machine is the loss of its active board.
    pub(super) is_plain_failover: bool,
    /// When all boards last lost power.
    pub(super) blackout_at: Instant,
    /// Since when only a standby's timer for the horn has been running.
    early_end_since: Option<Instant>,
    last_count: Option<SentFrame>,
    last_display: Option<SentFrame>,
    /// Since when the active board has had a note that the display lacks.
    display_stale_since: Option<Instant>,
    last_pulses: [Option<SentFrame>; PLACES],
}

fn value(frame: &SentFrame) -> u32 {
    u32::from_le_bytes(frame.data().try_into().expect("these outputs have four bytes"))
}

impl Bench {
    pub(super) fn check_outputs(&mut self) {
        let (now, product) = (self.machine.now(), self.product);
        product.loads().for_each(|load| self.check_pin(load, now));
        if product.horn.is_some() {
            self.expect_timer_handover(now);
        }
        self.check_second_load(now);
        self.check_drive();
        self.check_counter();
        product.display.into_iter().for_each(|interval| self.check_display(now, interval));
        self.check_pulses();
        self.check_halts();
        self.outputs.checked_at = now;
    }

    fn new_frames(&self, id: u32, is_sent: bool) -> Vec<SentFrame> {
        if is_sent { self.machine.frames_after(id, self.outputs.checked_at) } else { Vec::new() }
    }

    /// Returns the last time before `time` in which a board was active, and its state said "on".
    fn run_at(&self, board: usize, time: Instant) -> Option<Run> {
        self.oracle().places[board].runs.iter().rfind(|run| run.start <= time).copied()
    }

    fn check_pin(&mut self, load: Load, now: Instant) {
        let number = usize::from(load.number);
        for (time, board, is_on) in self.machine.take_edges(load.pin) {
            self.log(format_args!("pin {number} of board {board} is on: {is_on}, since {} us", time.0));
            self.check_level(load, board, time);
            self.outputs.on_at[number] = is_on.then_some(board);
            if is_on { self.check_rest(load, board, time) } else { self.check_drop(load, board, time) }
        }
        self.outputs.on_at[number].into_iter().for_each(|board| self.check_level(load, board, now));
    }

    /// A pin is on only while its board is active and its state says so. A timer is never late.
    fn check_level(&self, load: Load, board: usize, time: Instant) {
        if self.run_at(board, time).is_none_or(|run| time > run.end) {
            self.oracle().fail("pin", format_args!("pin {} of board {board} is on at {time:?}", load.number));
        }
        let Some((_, tenths)) = self.product.horn.filter(|(horn, _)| horn.number == load.number) else { return };
        // The time starts before any board applies the command. A clock can be 200 ppm slow.
        let start = self.oracle().horn_applied_at;
        let is_void = start < self.outputs.blackout_at && self.outputs.blackout_at < time;
        if is_void || time + load.release > start + Duration(u64::from(tenths) * 100_020) {
            self.oracle().fail("late timer", format_args!("the horn of {start:?} is on at {time:?}"));
        }
    }

    /// A pin keeps its minimum off time. `control` sees every drop, so it can keep one of its own.
    fn check_rest(&mut self, load: Load, board: usize, time: Instant) {
        let Some(off) = self.outputs.off_at[usize::from(load.number)] else { return };
        let own_rest = if load.number == 0 { self.product.rest } else { Duration::ZERO };
        // The clocks of the boards are not exact.
        let own_end = self.outputs.pump_off_at[board].map_or(Instant(0), |off| off + own_rest);
        if time < off + load.rest || load.number == 0 && time + ms(1) < own_end {
            self.oracle().fail("minimum off time", format_args!("pin {} has rested {:?}", load.number, time - off));
        }
        if self.product.steady_loads().any(|it| it.number == load.number) {
            self.outputs.longest_pin_gap = self.outputs.longest_pin_gap.max(time - (off + load.rest.max(own_rest)));
        }
    }

    /// Without a fault, only a command or the end of its time switches a pin off.
    fn check_drop(&mut self, load: Load, board: usize, time: Instant) {
        self.outputs.off_at[usize::from(load.number)] = Some(time);
        if load.number == 0 {
            self.outputs.pump_off_at[board] = Some(time);
        }
        let cycle = CYCLE + ERASE_STALL.times(2);
        let is_commanded = self.run_at(board, time).is_some_and(|run| run.is_switched_off && run.end < time + cycle);
        if is_commanded || !self.is_calm_since(time) {
            return;
        }
        let Some((_, tenths)) = self.product.horn.filter(|(horn, _)| horn.number == load.number) else {
            return self.oracle().fail("drop", format_args!("pin {} has dropped without a fault", load.number));
        };
        // The guide allows a heartbeat interval and a round trip, and a stall can delay each.
        let start = self.oracle().horn_applied_at;
        let early = start + ms(100).times(tenths.into()) - (time + load.release);
        if start < time && self.is_calm_since(start) && early > Duration(self.times.timeout.0 / 2) + ERASE_STALL {
            self.oracle().fail("short timer", format_args!("the horn has ended {early:?} early"));
        }
    }

    /// A fault can leave the active board with a timer that ends early. If a standby's timer runs
    /// for an election timeout longer, a handover follows, long after that fault.
    fn expect_timer_handover(&mut self, now: Instant) {
        let left = self.views.borrow().each_ref().map(|view| view.horn_left);
        let is_early = self.machine.active().is_some_and(|board| left[board] == Duration::ZERO)
            && left.iter().any(|left| *left > Duration::ZERO);
        let since = &mut self.outputs.early_end_since;
        *since = since.or(Some(now)).filter(|_| is_early);
        if since.is_some_and(|since| now + CYCLE.times(2) >= since + self.times.timeout) {
            self.calm_since = None;
        }
    }

    /// A board that stops calling `control` leaves its GPIO as it is.
    fn check_second_load(&mut self, now: Instant) {
        for (board, view) in self.views.borrow().iter().enumerate() {
            let (calls, called_at) = &mut self.outputs.calls[board];
            if std::mem::replace(calls, view.calls) != view.calls {
                *called_at = now;
            }
            assert!(!view.heats || now - *called_at < WATCHDOG, "board {board} has left its load on\n{}", self.machine);
        }
    }

    /// A frame that says "on" was queued while that was true, and arrives within that lease.
    fn check_drive(&self) {
        for frame in self.new_frames(DRIVE, self.product.drive.is_some()).iter().filter(|it| it.data() == [1]) {
            if self.run_at(frame.board, frame.time).is_none_or(|run| frame.time > run.end + self.times.timeout) {
                self.oracle().fail("output frame", format_args!("the drive gets {frame:?}"));
            }
        }
    }

    /// Returns what the last frame has told the drive, if the product has one.
    pub(super) fn is_drive_on(&self) -> Option<bool> {
        self.product.outputs()[0].map(|output| self.machine.output(output).is_some_and(|data| data == [1]))
    }

    /// Waits for the pump, the fan and the drive.
    pub(super) fn await_steady_loads(&mut self) {
        self.run_until("a start of the loads", |bench| {
            bench.product.steady_loads().all(|load| bench.machine.is_on(load.pin)) && bench.is_drive_on() != Some(false)
        });
    }

    /// A live counter neither repeats nor jumps, also in a plain failover.
    fn check_counter(&mut self) {
        for frame in self.new_frames(COUNTER, self.product.counter.is_some()) {
            let Some(last) = self.outputs.last_count.replace(frame) else { continue };
            if value(&frame) != value(&last) + 1 && (self.is_calm_since(last.time) || self.outputs.is_plain_failover) {
                self.oracle().fail("live value", format_args!("{last:?}, {frame:?}"));
            }
        }
    }

    /// A change is sent as soon as the minimum interval allows, and no sooner.
    fn check_display(&mut self, now: Instant, interval: Duration) {
        for frame in self.new_frames(DISPLAY, true) {
            self.outputs.display_stale_since = None;
            let last = self.outputs.last_display.replace(frame).filter(|it| self.is_calm_since(it.time));
            if let Some(last) = last.filter(|last| frame.time + BUS_DELAY < last.time + interval) {
                self.oracle().fail("change", format_args!("two changes were sent within {:?}", frame.time - last.time));
            }
        }
        let note = self.machine.active().map(|board| u32::from(self.views.borrow()[board].pump.note));
        let Some(last) = self.outputs.last_display.filter(|it| self.is_calm_since(it.time)) else { return };
        let since = &mut self.outputs.display_stale_since;
        *since = since.or(Some(now)).filter(|_| note.is_some_and(|note| note != value(&last)));
        // An erase can stall the cycle in which the frame is due.
        if since.is_some_and(|since| now > since.max(last.time + interval) + ERASE_STALL + CYCLE + BUS_DELAY) {
            self.oracle().fail("change", format_args!("a change is late"));
        }
    }

    /// A one-time frame is never repeated, and is lost only in a fault. The machine itself checks
    /// that none arrives after a failover.
    fn check_pulses(&mut self) {
        for frame in self.new_frames(PULSE, self.product.has_pulses) {
            let Some(last) = self.outputs.last_pulses[frame.board].replace(frame) else { continue };
            let most = if self.is_calm_since(last.time) { value(&last) + 1 } else { u32::MAX };
            if !(value(&last) + 1..=most).contains(&value(&frame)) {
                self.oracle().fail("one-time frame", format_args!("{last:?}, {frame:?}"));
            }
        }
    }

    /// A halted board blames its flash only if that has failed, and its handle shows the halt.
    fn check_halts(&mut self) {
        for board in 0..self.product.boards {
            let halt = self.machine.report(board).and_then(|it| it.reason).filter(|it| matches!(it, Reason::Halted(_)));
            let was_halted = std::mem::replace(&mut self.outputs.was_halted[board], halt.is_some());
            let reasons = self.new_frames(HEALTH + 8 + board as u32, halt.is_some());
            let is_blamed = reasons.iter().any(|it| it.data().starts_with(&FLASH_FAILED));
            assert!(!is_blamed || self.faults.contains(&Fault::BrokenFlash(board)), "the flash is blamed for {halt:?}");
            if halt.is_some() && !was_halted && self.has_handle(board) {
                let view = self.machine.run_task(board, async |handle: &Handle<Plant<OldMeter>>| handle.view().await);
                assert!(!view.is_active && view.report.reason.is_some(), "board {board} shows {:?}", view.report);
            }
        }
    }
}
