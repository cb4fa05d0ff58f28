//! The rules for the pins and the added outputs, which hold at every moment of a run.

use quoring::testing::SentFrame;
use quoring::{Duration, Instant, Timestamp};
use quoring_kit::ms;

use super::super::bench::Bench;
use super::{COUNTER, DISPLAY, Load, PULSE};

/// The longest time between two cycles.
const CYCLE: Duration = ms(20);
/// The longest erase that stalls a board.
const ERASE_STALL: Duration = ms(40);
/// How long a frame can wait for the bus: behind a burst of all sensors, at 250 kbit/s.
const BUS_DELAY: Duration = ms(6);

#[derive(Default)]
pub(crate) struct AddedRules {
    /// Since when the machine has had no fault and no handover, if it has settled.
    pub(crate) calm_since: Option<Instant>,
    /// Whether the only disturbance since then is the loss of the active board, or a handover.
    pub(super) is_plain_failover: bool,
    /// When each pin last went off, on any board.
    off_at: [Option<Instant>; 8],
    /// The last deadline of the horn, and when it has passed in real time.
    horn: (Option<Timestamp>, Instant),
    /// When the last command for the horn was sent, and whether a blackout has followed.
    pub(super) horn_sent_at: Instant,
    is_horn_void: bool,
    /// Since when only a standby's timer for the horn has been running.
    early_end_since: Option<Instant>,
    last_count: Option<SentFrame>,
    last_display: Option<SentFrame>,
    /// Since when the active board has had a note that the display lacks.
    display_stale_since: Option<Instant>,
    last_pulses: [Option<SentFrame>; 3],
    /// Whether the handle of each board was asked since the board has halted.
    pub(super) has_shown_halt: [bool; 3],
}

impl AddedRules {
    pub(crate) fn note_blackout(&mut self, now: Instant) {
        // A frame that is still on its way reaches the boards after their start.
        self.is_horn_void = now > self.horn_sent_at + BUS_DELAY;
    }

    pub(super) const fn note_horn(&mut self, now: Instant) {
        (self.horn_sent_at, self.is_horn_void) = (now, false);
    }
}

fn value(frame: &SentFrame) -> u32 {
    u32::from_le_bytes(frame.data().try_into().expect("the added outputs have four bytes"))
}

impl Bench {
    /// Returns whether the machine has been calm since this time.
    fn is_calm_since(&self, time: Instant) -> bool {
        self.rules.added.calm_since.is_some_and(|since| since <= time) && self.is_firmware_sound()
    }

    /// Checks an edge of a pin.
    pub(crate) fn check_edge(&mut self, load: Load, time: Instant, is_on: bool) {
        let (number, is_horn) = (load.number, self.product.added.horn.is_some_and(|it| it.0.number == load.number));
        let off_at = &mut self.rules.added.off_at[usize::from(number)];
        if is_on {
            let rest = off_at.map(|off| time - off);
            let has_rested = rest.is_none_or(|rest| rest >= load.rest(self.product.release));
            return assert!(has_rested, "pin {number} has rested only {rest:?}\n{}", self.machine);
        }
        *off_at = Some(time);
        if is_horn {
            return self.check_horn_at(time);
        }
        // A selector or a repeated STOP can act late, but not after a fault-free second.
        let is_wanted = self.wish && time > self.rules.wished_at + ms(1000);
        assert!(!is_wanted || !self.is_calm_since(time), "pin {number} has dropped without a fault\n{}", self.machine);
    }

    /// The horn's time starts when its command is committed, which is before any board shows it.
    pub(crate) fn check_horn(&mut self, now: Instant) {
        let Some((load, tenths)) = self.product.added.horn else { return };
        if self.pump().horn_end > self.rules.added.horn.0 {
            // A clock can be 200 ppm slow.
            self.rules.added.horn = (self.pump().horn_end, now + Duration(u64::from(tenths) * 100_020));
        }
        self.expect_timer_handover(now);
        if self.machine.is_on(load.pin()) {
            assert!(!self.rules.added.is_horn_void, "the horn is on after a blackout\n{}", self.machine);
            self.check_horn_at(now);
        }
    }

    /// A fault can leave the active board with a timer that ends early. If a standby's timer runs
    /// for an election timeout longer, a handover follows, long after that fault.
    fn expect_timer_handover(&mut self, now: Instant) {
        let left = self.views.borrow().each_ref().map(|view| view.horn_left);
        let is_early = self.machine.active().is_some_and(|board| left[board] == Duration::ZERO)
            && left.iter().any(|left| *left > Duration::ZERO);
        let rules = &mut self.rules.added;
        rules.early_end_since = rules.early_end_since.or(Some(now)).filter(|_| is_early);
        if rules.early_end_since.is_some_and(|since| now + CYCLE >= since + self.rules.times.timeout) {
            rules.calm_since = None;
        }
    }

    fn check_horn_at(&self, time: Instant) {
        let release = self.product.added.horn.and_then(|(load, _)| load.release).unwrap_or(self.product.release);
        let late = time + release - self.rules.added.horn.1;
        assert_eq!(late, Duration::ZERO, "the horn is on after its time\n{}", self.machine);
    }

    pub(crate) fn check_added_outputs(&mut self, now: Instant) {
        let added = self.product.added;
        if added.counter.is_some() {
            self.check_counter();
        }
        if let Some(interval) = added.display {
            self.check_display(now, interval);
        }
        if added.has_pulses {
            self.check_pulses();
        }
    }

    /// A live counter neither repeats nor jumps, also in a plain failover.
    fn check_counter(&mut self) {
        for frame in self.machine.frames_after(COUNTER, self.rules.checked_at) {
            let Some(last) = self.rules.added.last_count.replace(frame) else { continue };
            if self.is_calm_since(last.time) || self.rules.added.is_plain_failover {
                assert_eq!(value(&frame), value(&last) + 1, "the counter: {last:?}, {frame:?}\n{}", self.machine);
            }
        }
    }

    /// A change is sent as soon as the minimum interval allows, and no sooner.
    fn check_display(&mut self, now: Instant, interval: Duration) {
        for frame in self.machine.frames_after(DISPLAY, self.rules.checked_at) {
            self.rules.added.display_stale_since = None;
            if let Some(last) = self.rules.added.last_display.replace(frame).filter(|it| self.is_calm_since(it.time)) {
                let gap = frame.time - last.time;
                assert!(gap + BUS_DELAY >= interval, "two changes were sent within {gap:?}\n{}", self.machine);
            }
        }
        let note = self.machine.active().map(|board| u32::from(self.views.borrow()[board].pump.note));
        let Some(last) = self.rules.added.last_display.filter(|it| self.is_calm_since(it.time)) else { return };
        let since = &mut self.rules.added.display_stale_since;
        *since = since.or(Some(now)).filter(|_| note.is_some_and(|note| note != value(&last)));
        // An erase can stall the cycle in which the frame is due.
        let limit = since.map(|since| since.max(last.time + interval) + ERASE_STALL + CYCLE + BUS_DELAY);
        assert!(limit.is_none_or(|limit| now <= limit), "a change is late since {since:?}\n{}", self.machine);
    }

    /// A one-time frame is never repeated, and is lost only in a fault. The machine itself checks
    /// that none arrives after a failover.
    fn check_pulses(&mut self) {
        for frame in self.machine.frames_after(PULSE, self.rules.checked_at) {
            let Some(last) = self.rules.added.last_pulses[frame.board].replace(frame) else { continue };
            let most = if self.is_calm_since(last.time) { value(&last) + 1 } else { u32::MAX };
            assert!((value(&last) + 1..=most).contains(&value(&frame)), "one-time frames: {last:?}, {frame:?}");
        }
    }
}
