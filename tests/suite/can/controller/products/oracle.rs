//! The oracle of the command path. It sees the frames on the bus, the applied entries, and each
//! board's status and lease, but nothing of the controller's queue or gate.
//!
//! | guarantee | its rules |
//! |---|---|
//! | once | `entries.rs` |
//! | obeyed or stopped, and no start after a STOP | `obligations.rs` |
//! | no false stop | `doubts.rs` |
//! | on only while it can be stopped | `inputs.rs` |
//!
//! These rules ask whether a board is active. `outputs.rs` ties the pins and frames to that.

mod doubts;
mod entries;
mod inputs;
mod ledger;
mod obligations;
mod origins;

use std::collections::BTreeMap;

use quoring::controller::{Report, StopCause};
use quoring::status::LogIndex;
use quoring::testing::{BoardObserver, NodeView};
use quoring::{Duration, Instant, Role, Status};
use quoring_flash_log::mock::MockFlash;
use quoring_kit::ms;

pub(super) use self::doubts::Doubt;
use self::ledger::Ledger;
use self::origins::Origins;
use super::control::Views;
use super::plant::{APPLIED, Command, Pump};
use super::product::{KEYPAD, PLACES, Product, TOOL, TOOL_BITS, decode};
use super::sensors::SENSORS;
use super::tally::Tally;

/// The longest time between two cycles, and the longest erase that stalls a board.
pub(super) const CYCLE: Duration = ms(20);
pub(super) const ERASE_STALL: Duration = ms(40);

/// The time between two checks of the rules that depend on the time.
const TICK: Duration = ms(10);

/// The times that the guide promises.
#[derive(Clone, Copy, Default, Debug)]
pub(super) struct Times {
    pub(super) timeout: Duration,
    pub(super) longest_gap: Duration,
    pub(super) expiry: Duration,
}

impl Times {
    /// Returns the time in which a board that follows a leader finds a frame lost, and has its stop
    /// applied, even across a failover.
    const fn verdict(&self) -> Duration {
        Duration(self.expiry.0 + self.longest_gap.0 + self.timeout.0)
    }
}

/// What the oracle knows of a board since its last start.
#[derive(Default)]
struct BoardRecord {
    /// Its node after the last cycle, unless that has halted, and when that cycle began.
    node: Option<NodeView>,
    cycled_at: Instant,
    /// The start of the cycle in which its lease began.
    lease_start: Option<Instant>,
    is_active: bool,
    /// When it last knew a leader, and since when it has known one and has been up to date.
    led_at: Option<Instant>,
    following_since: Option<Instant>,
    /// Whether no board has been active since its start, or since a long time without a leader.
    is_after_outage: bool,
    /// Until when it counts as away: see `obligations.rs`.
    away_until: Instant,
    /// Why it may owe a stop, and when that last happened.
    doubt: Option<(Doubt, Instant)>,
    /// The cause of a stop in its last report, and when that has changed.
    reported_stop: Option<StopCause>,
    reported_at: Option<Instant>,
    /// A call of its handle that has ended without a reply, and when that began.
    unanswered: Option<(Command, Instant)>,
    /// The newest command frame that it has heard.
    last_frame: Option<usize>,
    /// When it last heard each sensor.
    heard_at: [Option<Instant>; SENSORS],
}

/// A time in which the product on a board was active, and its state said "on".
#[derive(Clone, Copy, Debug)]
pub(super) struct Run {
    pub(super) start: Instant,
    pub(super) end: Instant,
    /// Whether the state said "off" at the end.
    pub(super) is_switched_off: bool,
}

/// What the oracle knows of a board's place, across its restarts.
#[derive(Default)]
pub(super) struct Place {
    /// One bit for each bus that does not reach it.
    pub(super) lost_buses: u8,
    /// When it last lost the bus of the command inputs, if that is still so.
    pub(super) deaf_since: Option<Instant>,
    pub(super) command_version: u8,
    pub(super) runs: Vec<Run>,
    /// Whether it has a fault, and when the test last did something to it.
    pub(super) has_fault: bool,
    disturbed_at: Instant,
    /// When it was up to date again after that; `None` until then.
    recovered_at: Option<Instant>,
    /// The calls of `control`, and when it last saw the selector off and on.
    calls: u64,
    selected_at: [Instant; 2],
}

pub(super) struct Oracle {
    product: &'static Product,
    views: Views,
    pub(super) times: Times,
    is_verbose: bool,
    now: Instant,
    ticked_at: Instant,
    boards: [BoardRecord; PLACES],
    pub(super) places: [Place; PLACES],
    ledger: Ledger,
    origins: Origins,
    /// The last entry that any board has applied, and the newest state that `control` has seen.
    applied: LogIndex,
    pub(super) newest: (LogIndex, Pump),
    /// The numbered commands that may still take effect, each with the end of its expiry.
    pub(super) numbered: BTreeMap<Command, Instant>,
    /// The steps that the sensor has demanded, and those that were applied.
    pub(super) demanded_steps: u8,
    steps: u8,
    /// The position of the key after the last entry.
    key: bool,
    /// When the last command for the horn was first applied.
    pub(super) horn_applied_at: Instant,
    /// When the last stop was appended.
    stopped_at: Instant,
    /// Whether the logs have room, because all firmware can save the state.
    pub(super) can_commit: bool,
    /// How many faults the machine has besides those of its boards, and the most of late.
    pub(super) shared_faults: usize,
    past_shared_faults: (usize, Instant),
    /// When a board last had a reason for a stop, and which.
    last_doubt: Option<(Doubt, Instant)>,
    /// When the test last did something to any board, and when no board was last active.
    pub(super) disturbed_at: Instant,
    idle_at: Instant,
    pub(super) tally: Tally,
    /// The first violation of each rule.
    pub(super) violations: BTreeMap<&'static str, String>,
}

impl Oracle {
    pub(super) fn new(product: &'static Product, views: &Views, is_verbose: bool) -> Self {
        APPLIED.take();
        Self {
            product,
            views: views.clone(),
            times: Times::default(),
            is_verbose,
            now: Instant(0),
            ticked_at: Instant(0),
            boards: Default::default(),
            places: Default::default(),
            ledger: Ledger::default(),
            origins: Origins::default(),
            applied: LogIndex::ZERO,
            newest: Default::default(),
            numbered: BTreeMap::new(),
            demanded_steps: 0,
            steps: 0,
            key: false,
            horn_applied_at: Instant(0),
            stopped_at: Instant(0),
            can_commit: true,
            shared_faults: 0,
            past_shared_faults: (0, Instant(0)),
            last_doubt: None,
            disturbed_at: Instant(0),
            idle_at: Instant(0),
            tally: Tally::default(),
            violations: BTreeMap::new(),
        }
    }

    pub(super) fn log(&self, text: std::fmt::Arguments<'_>) {
        if self.is_verbose {
            println!("{:9.4} s    {text}", self.now.0 as f64 / 1e6);
        }
    }

    /// Records a violation. The run continues, so that one fault does not hide the next.
    pub(super) fn fail(&mut self, rule: &'static str, text: std::fmt::Arguments<'_>) {
        if !self.violations.contains_key(rule) {
            self.log(format_args!("VIOLATION of `{rule}`: {text}"));
            self.violations.insert(rule, format!("at {:.4} s, {text}", self.now.0 as f64 / 1e6));
        }
    }

    /// Notes a fault, a repair or a restart of a board, or with `None` of something else.
    pub(super) fn note_disturbance(&mut self, now: Instant, board: Option<usize>) {
        self.disturbed_at = now;
        if let Some(place) = board.map(|board| &mut self.places[board]) {
            (place.disturbed_at, place.recovered_at) = (now, None);
        }
    }

    /// Checks the rules that depend on the time.
    fn tick(&mut self) {
        self.ticked_at = self.now;
        match self.active() {
            Some(active) => self.follow_active(active),
            None => self.idle_at = self.now,
        }
        self.follow_versions();
        self.check_deadlines();
        self.update_doubts();
    }

    fn active(&self) -> Option<usize> {
        self.boards.iter().position(|it| it.is_active && it.node.as_ref().is_some_and(|node| self.now < node.lease_end))
    }

    fn status(&self, board: usize) -> Option<&Status> {
        self.boards[board].node.as_ref().map(|node| &node.status)
    }

    /// Follows a board's leader, log and lease.
    fn follow_node(&mut self, board: usize, node: &NodeView) {
        let (now, status) = (self.now, &node.status);
        let before = self.boards[board].node.replace(*node);
        let summary = |it: &NodeView| {
            let Status { role, term, leader, last, applied, snapshot, .. } = it.status;
            (role, term.0, leader.map(|id| id.get()), last.0, applied.0, snapshot.0)
        };
        if self.is_verbose && before.as_ref().map(summary) != Some(summary(node)) {
            self.log(format_args!("board {board}: role, term, leader, last, applied, snapshot: {:?}", summary(node)));
        }
        if status.role == Role::Leader && self.origins.note_leader(board, now, node) {
            self.note_election(board);
        }
        for (index, command) in APPLIED.take() {
            self.note_entry(board, status.term, index, command);
        }
        self.applied = self.applied.max(status.applied);
        self.follow_absence(board, before.as_ref(), status);

        let record = &mut self.boards[board];
        let has_lapsed = record.is_active && before.is_some_and(|before| before.lease_end <= now);
        record.lease_start = record.lease_start.filter(|_| !has_lapsed).or(Some(now)).filter(|_| node.could_drive);
        let is_current = status.applied >= self.applied;
        record.following_since =
            record.following_since.or(is_current.then_some(now)).filter(|_| status.leader.is_some());
        record.cycled_at = now;
    }

    /// Follows what `control` has seen and done, in a cycle that ends at `end`.
    fn follow_control(&mut self, board: usize, end: Instant) {
        let views = self.views.clone();
        let (view, place) = (&views.borrow()[board], &mut self.places[board]);
        let was_called = std::mem::replace(&mut place.calls, view.calls) != view.calls;
        let is_active = was_called && view.is_active;
        match place.runs.last_mut().filter(|run| run.end == Instant(u64::MAX)) {
            Some(run) if !is_active || !view.pump.is_on => (run.end, run.is_switched_off) = (end, !view.pump.is_on),
            None if is_active && view.pump.is_on => {
                place.runs.push(Run { start: self.now, end: Instant(u64::MAX), is_switched_off: false });
            }
            _ => {}
        }
        if was_called {
            view.selector.into_iter().for_each(|is_on| place.selected_at[usize::from(is_on)] = self.now);
            self.check_inputs(board, view);
            self.doubt(Doubt::UnansweredCall, view.is_unanswered.then_some(board).into_iter());
        }
        if was_called && view.applied > self.newest.0 {
            if view.pump.notes < self.newest.1.notes {
                self.fail("data", format_args!("the machine has lost its notes"));
            }
            self.newest = (view.applied, view.pump.clone());
            self.ledger.settle_repeats(view.pump.key);
        }
        if is_active && self.boards[board].reported_at.is_some_and(|time| self.stopped_at < time && time < self.now) {
            self.fail("owed stop", format_args!("board {board} is active before the stop that it reports"));
        }
        if std::mem::replace(&mut self.boards[board].is_active, is_active) != is_active {
            self.log(format_args!("board {board} is active: {is_active}"));
            if is_active {
                self.check_gate(board, view);
            }
        }
    }
}

impl BoardObserver for Oracle {
    fn note_cycle(&mut self, board: usize, now: Instant, report: &Report, node: Option<&NodeView>) {
        self.now = now;
        self.follow_report(board, report);
        match node.filter(|node| node.status.role != Role::Halted) {
            Some(node) => self.follow_node(board, node),
            None => {
                self.ledger.release(board);
                self.boards[board].node = None;
            }
        }
        self.follow_control(board, node.map_or(now, |node| node.cycle_end));
        if now >= self.ticked_at + TICK {
            self.tick();
        }
    }

    fn note_frame(&mut self, now: Instant, id: u32, data: &[u8], boards: &[usize]) {
        self.now = now;
        for sensor in self.product.sensors.iter().filter(|sensor| sensor.has_sent(id, data)) {
            boards.iter().for_each(|board| self.boards[*board].heard_at[*sensor as usize] = Some(now));
        }
        if let Some(command) = (id & !TOOL_BITS == TOOL || id == KEYPAD).then(|| decode(data)).flatten() {
            self.note_command_frame(command, boards);
        }
    }

    fn note_reset(&mut self, _: usize, _: Instant, _: &MockFlash) {}

    fn note_stop(&mut self, board: usize) {
        self.log(format_args!("board {board} stops"));
        self.ledger.forget(board);
        self.boards[board] = BoardRecord::default();
        // The last call of `control` may have had no end of its cycle.
        (self.places[board].calls, self.places[board].recovered_at) = (self.views.borrow()[board].calls, None);
    }

    fn history_of(&self, _: usize) -> Option<u32> {
        Some(0)
    }
}
