//! Obeyed or stopped, and no start after a STOP. The oracle does not know which commands switch
//! something off, so each frame counts as a STOP.
//!
//! **Limit:** a frame is lost if every board that has heard it loses power before it commits, or
//! restarts or catches up from a snapshot while another board drives. So a board stops being a
//! frame's keeper when its program ends, and when another board is active while it is *away*: from
//! a start or a snapshot until it has caught up.

use quoring::testing::NodeView;
use quoring::{Duration, Instant, Status};
use quoring_kit::ms;

use super::super::control::View;
use super::super::plant::Command;
use super::ledger::{Fate, Frame};
use super::{CYCLE, Oracle};

/// The guide's limit for a leader that waits for the full logs of other boards.
const LONG_WAIT: Duration = ms(10_000);
const FOREVER: Instant = Instant(u64::MAX);

impl Oracle {
    /// Follows whether a board is away.
    pub(super) fn follow_absence(&mut self, board: usize, before: Option<&NodeView>, status: &Status) {
        let (now, record) = (self.now, &mut self.boards[board]);
        let without_leader = record.led_at.map_or(Duration(u64::MAX), |time| now - time);
        if before.is_none_or(|it| status.snapshot > it.status.last) {
            record.away_until = FOREVER;
        }
        record.is_after_outage |= without_leader > self.times.expiry + self.times.timeout;
        record.led_at = status.leader.map(|_| now).or(record.led_at);
    }

    /// Applies what follows from an active board.
    pub(super) fn follow_active(&mut self, active: usize) {
        let deadline = self.boards[active].cycled_at.saturating_sub(self.times.expiry + CYCLE);
        if let Some(frame) = self.unsettled(active, |frame| frame.keepers.contains(active) && frame.time < deadline) {
            self.fail("late stop", format_args!("board {active} is active after the expiry of {frame:?}"));
        }
        let unanswered = self.boards[active].unanswered.filter(|(call, _)| self.numbered.contains_key(call));
        if let Some((call, _)) = unanswered.filter(|_| self.boards[active].cycled_at == self.now) {
            self.fail("unanswered call", format_args!("board {active} is active, although {call:?} has failed"));
        }
        for (board, record) in self.boards.iter_mut().enumerate() {
            record.is_after_outage = false;
            record.unanswered.take_if(|_| board != active);
            if board == active {
                record.away_until = Instant(0);
            } else if self.now < record.away_until {
                self.ledger.release(board);
                // It learns of the active board with that board's next messages.
                if record.following_since.is_some() {
                    record.away_until = record.away_until.min(self.now + self.times.timeout);
                }
            }
        }
    }

    /// Notes a call of a handle that has failed. It began at `start`.
    pub(in super::super) fn note_unanswered(&mut self, board: usize, call: Command, start: Instant) {
        // The stop can be applied before the caller has its result.
        if self.stopped_at < start && self.boards[board].node.is_some() {
            self.boards[board].unanswered = Some((call, start));
        }
    }

    /// Checks a board that has just become active.
    pub(super) fn check_gate(&mut self, board: usize, view: &View) {
        let start = self.boards[board].lease_start.unwrap_or(self.now);
        if let Some(frame) = self.unsettled(board, |frame| frame.keepers.contains(board) && frame.time < start) {
            self.fail("gate", format_args!("board {board} is active before {frame:?}"));
        }
        if self.ledger.rescue.take().is_some() {
            self.fail("gate after a rescue", format_args!("board {board} is active before a stop"));
        }
        let is_connected = |other: usize| {
            let ([own, its], all) = ([board, other].map(|it| &self.places[it]), (1 << self.product.buses) - 1);
            // The program of a hung board has ended, although the watchdog has yet to reset it.
            let runs = self.boards[other].cycled_at > its.disturbed_at;
            own.lost_buses | its.lost_buses != all && its.disturbed_at < start && runs
        };
        let is_known = |frame: &Frame| frame.time < start && frame.keepers.iter().any(is_connected);
        if let Some(frame) = self.unsettled(board, is_known).filter(|_| self.boards[board].is_after_outage) {
            self.fail("gate after an outage", format_args!("board {board} is active before {frame:?}"));
        }
        if view.pump.is_on && view.selector == Some(false) && self.places[board].selected_at[1] < start {
            self.fail("first decision", format_args!("board {board} starts the pump against its selector"));
        }
        self.follow_active(board);
    }

    /// Returns one of these frames that the state of a board does not reflect.
    fn unsettled(&self, board: usize, is_due: impl Fn(&Frame) -> bool) -> Option<Frame> {
        let applied = self.status(board)?.applied;
        self.ledger.open_frames().find(|frame| !frame.is_settled_at(applied) && is_due(frame)).copied()
    }

    /// Returns since when a board has been able to get a command applied. With full logs, it is
    /// not, and then no board may stay active.
    pub(super) fn quorum_since(&self, board: usize) -> Option<Instant> {
        let since = self.boards[board].following_since?.max(self.disturbed_at);
        Some(if self.can_commit { since } else { since.max(self.idle_at) + LONG_WAIT })
    }

    /// **Limit:** while the leader runs another command version, only the leader finds a lost
    /// frame. A standby still keeps its recent frames, for a failover.
    pub(super) fn follow_versions(&mut self) {
        let old = self.now.saturating_sub(Duration(self.times.expiry.0 / 2));
        for board in 0..self.product.boards {
            let leader = self.status(board).and_then(|status| status.leader).map(|id| usize::from(id.get()));
            if leader.is_some_and(|leader| self.places[leader].command_version != self.places[board].command_version) {
                self.ledger.release_before(board, old);
            }
        }
    }

    /// Checks that no frame waits for longer than it takes to find it lost.
    pub(super) fn check_deadlines(&mut self) {
        let mut open = std::mem::take(&mut self.ledger.open);
        open.retain(|at| {
            let frame = &self.ledger.frames[*at];
            let awaits = |board: usize| self.status(board).is_some_and(|it| !frame.is_settled_at(it.applied));
            frame.keepers.iter().any(awaits)
        });
        self.ledger.open = open;
        let is_overdue = |frame: &&Frame| {
            let since = || frame.keepers.iter().filter_map(|board| self.quorum_since(board)).min();
            frame.fate == Fate::Pending
                && since().is_some_and(|it| self.now > it.max(frame.time) + self.times.verdict())
        };
        let overdue = self.ledger.open_frames().find(is_overdue).copied();
        if let Some(frame) = overdue {
            self.fail("obeyed or stopped", format_args!("nothing has become of {frame:?}"));
            frame.keepers.iter().for_each(|board| self.ledger.release(board));
        }
    }
}
