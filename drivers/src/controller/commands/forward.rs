//! The ledger's part of a cycle: the leader appends its frames, and each board finds its lost ones.

use core::mem::take;

use quoring_core::{Duration, EntryId, Gate, Instant, LogIndex, Raft};
use quoring_ports::{Clock, Link, PolledStore};

use super::ledger::{CommandLedger, EncodedCommand, ForgottenFrames, has_caught_up, next_entry};
use super::queue::{CommandQueue, PendingFrame};
use super::report_oversized_command;
use super::stop::StopCause;
use crate::controller::binding::CommandBinding;
use crate::controller::gate::EarlyCommands;
use crate::controller::warning::WarningKind;
use crate::engine::clients::Read;
use crate::plain::PlainNode;

/// How many entries frames may be ahead of the state if they may be lost, or while another command
/// waits. The log absorbs a burst of frames, but a flood would leave no space for a trip or a stop.
const FRAMES_AHEAD: u64 = 3;
/// More frames than this behind a busy log are a flood. Those that cause no stop then go one at a
/// time, because a saturated bus would delay the renewal of the lease.
const FLOOD_BACKLOG: usize = 4;
/// A flood has ended if there has been no such backlog for this long.
const FLOOD_HOLD: Duration = Duration::from_millis(2000);

/// Runs the ledger after a poll of the node. A board whose node does not run keeps no frames.
#[inline(never)] // Its buffers must not be on the stack during a poll.
pub fn forward_commands<'a>(binding: &mut impl CommandBinding<'a>, queue: CommandQueue<'_>) {
    let state = binding.state();
    if !state.runs() {
        queue.clear();
        _ = (queue.take_refused(), queue.take_skipped(), queue.take_overrun());
        state.ledger.heard_after = state.now();
        return;
    }
    let (early, has_active_leader) = (state.gate.early, state.gate.has_active_leader);
    let (has_stop_command, owes_stop) = (state.checks.settings.has_stop_command, state.stop.is_owed());
    let must_yield = owes_stop || state.decisions.was_blocked;
    let outcome = binding.with_ledger(|node, ledger| {
        ledger.follow_node(node, early, has_active_leader);
        // In a full log, frames would take each free place before the stop.
        ledger.state.was_log_full &= owes_stop;
        let has_appended = !ledger.state.was_log_full && ledger.append_frames(node, must_yield, has_stop_command);
        let was_reading = ledger.state.read.is_some();
        let cause = ledger.find_loss(node).or(ledger.find_overrun(has_stop_command));
        ledger.end_cycle(node.raft());
        let dropped = ledger.state.dropped.take().and_then(|number| ledger.decoder.command_input(number.into()));
        (has_appended || ledger.state.read.is_some() && !was_reading, cause, dropped)
    });
    let Some((has_work, cause, dropped)) = outcome else { return };
    let state = binding.state();
    state.has_work |= has_work;
    if let Some(input) = dropped {
        state.checks.note(input.address.warning(WarningKind::DROPPED_COMMAND, 0));
    }
    if let Some(cause) = cause {
        state.owe_stop(cause);
    }
    if take(&mut state.ledger.has_oversized) {
        report_oversized_command(binding);
    }
}

impl CommandLedger<'_> {
    /// Updates the frames after a poll.
    fn follow_node(
        &mut self,
        node: &PlainNode<'_, impl PolledStore, impl Link + ?Sized, impl Clock>,
        early: EarlyCommands,
        has_active_leader: bool,
    ) {
        let raft = node.raft();
        self.admit_frames(raft, !node.is_restoring());
        if node.last_restored() > self.state.restored.max(self.state.replayed.index) {
            (self.state.restored, self.state.was_away) = (node.last_restored(), true);
            self.overtake_all();
        }
        if has_active_leader && take(&mut self.state.was_away) {
            self.queue.clear();
            self.state.forgotten = ForgottenFrames::default();
        }
        // After an outage, nobody else may have heard these frames.
        let is_settling = raft.leader_report().is_some_and(|leader| leader.gate == Gate::Settling);
        self.state.was_away &= !is_settling && raft.leads().is_none();

        self.state.marks_early = early == EarlyCommands::All;
        // The gate does not wait longer than usual for a frame with a long expiry.
        let limit =
            if early == EarlyCommands::Present { self.now + self.state.default_expiry } else { Instant(u64::MAX) };
        self.queue.update_all(&|frame| {
            frame.is_early |= early != EarlyCommands::Unchanged;
            frame.deadline = frame.deadline.min(limit);
            frame.may_append &= self.now <= frame.deadline;
        });
        if has_caught_up(raft) && !node.is_restoring() {
            self.drop_repeats(next_entry(raft), raft.applied() < raft.last());
            if self.now > self.state.skipped_until {
                self.state.skipped = 0;
            }
        }
    }

    /// Lets a leader append its frames in order. Returns whether there was one.
    fn append_frames(
        &mut self,
        node: &mut PlainNode<'_, impl PolledStore, impl Link + ?Sized, impl Clock>,
        must_yield: bool,
        has_stop_command: bool,
    ) -> bool {
        let (mut command, mut has_appended) = (EncodedCommand::EMPTY, false);
        while let Some(position) = self.queue.find(&PendingFrame::is_due)
            && let Some(term) = node.raft().leads().filter(|_| has_caught_up(node.raft()))
        {
            // The filter needs the state after all earlier frames, or for a STOP all commands.
            let ahead = node.raft().last().since(node.raft().applied());
            let has_forgotten = self.state.forgotten.count > 0 && ahead > 0;
            let has_one = has_forgotten || self.queue.find(&|frame| frame.appended > 0).is_some();
            let next = self.queue.get(position);
            let is_repeat = self.decoder.is_repeat(&self.queue.frame(position));
            let awaits_state = self.decoder.has_repeat_filter() && (has_one || next.is_stop && ahead > 0)
                || is_repeat && !next.can_filter_before(next_entry(node.raft()));
            let is_flood = self.now < self.state.flood_end && (next.may_be_lost || !has_stop_command);
            if awaits_state || is_flood && ahead > 0 || (must_yield || next.may_be_lost) && ahead >= FRAMES_AHEAD {
                self.note_backlog(position);
                break;
            }
            // Behind a frame that waits for its loss, a repeat has not yet met the filter.
            if is_repeat {
                self.queue.remove(position);
                continue;
            }
            match self.encode(node.raft(), &self.queue.frame(position), &mut command) {
                Ok(()) if node.try_propose_in_term(term, command.as_bytes()).is_ok() => {
                    self.queue.update(position, &|frame| frame.appended += 1);
                    has_appended = true;
                }
                Ok(()) => {
                    self.state.was_log_full = true;
                    self.note_backlog(position);
                    break;
                }
                Err(cause) => self.discard(position, cause),
            }
        }
        has_appended
    }

    /// Finds a flood from this position on. Its frames that may be lost make way for a frame that
    /// may not, which would otherwise expire behind them.
    fn note_backlog(&mut self, position: usize) {
        if self.queue.len() - position > FLOOD_BACKLOG {
            self.state.flood_end = self.now + FLOOD_HOLD;
        }
        let is_urgent = |frame: &PendingFrame| frame.is_due() && !frame.may_be_lost && !frame.was_repeat;
        if let Some(urgent) = self.queue.find(&is_urgent).filter(|urgent| urgent - position > FLOOD_BACKLOG) {
            self.queue.update_before(urgent, &|frame| frame.may_append &= !frame.may_be_lost);
        }
    }

    /// Gives up the frames that have expired, once a read has shown that they have no entry.
    fn find_loss(
        &mut self,
        node: &mut PlainNode<'_, impl PolledStore, impl Link + ?Sized, impl Clock>,
    ) -> Option<StopCause> {
        let awaits_leader =
            self.state.was_away && node.raft().leader_report().is_none_or(|leader| leader.gate == Gate::Open);
        if awaits_leader || self.find_expired(self.now).is_none() && !self.state.forgotten.have_expired(self.now) {
            self.state.read = None;
            return None;
        }
        let (read, begin) = self.state.read.get_or_insert((Read::Begin, self.now));
        let (result, begin) = (node.poll_read(read)?, *begin);
        self.state.read = None;
        result.ok()?;

        self.drop_repeats(EntryId { term: node.raft().term(), index: LogIndex::CEILING }, false);
        let mut is_lost = self.state.forgotten.have_expired(begin);
        if is_lost {
            (self.state.forgotten, self.state.dropped) = (ForgottenFrames::default(), Some(0));
        }
        while let Some(position) = self.find_expired(begin) {
            let frame = self.queue.get(position);
            self.state.dropped = Some(self.queue.input(position));
            self.queue.remove(position);
            if !frame.may_be_lost {
                is_lost = true;
                // An older frame with a longer expiry must not follow the stop.
                self.queue.update_before(position, &|older| (older.deadline, older.may_append) = (Instant(0), false));
            }
        }
        // During an update, the leader may have made another command of the frame, or none.
        let has_same_firmware = node.raft().leader_report().is_none_or(|leader| leader.has_same_firmware);
        (is_lost && has_same_firmware).then_some(StopCause::LostFrame)
    }

    fn find_expired(&self, time: Instant) -> Option<usize> {
        self.queue.find(&|frame| frame.appended == 0 && frame.deadline < time)
    }

    /// Finds a frame for which the leader's ledger or its CAN controller has had no space. A
    /// standby's overrun does not matter, unless it takes over before the frame has expired.
    fn find_overrun(&mut self, has_stop_command: bool) -> Option<StopCause> {
        if self.queue.take_overrun() {
            self.state.overrun_until = self.now + self.state.default_expiry;
            self.state.dropped = Some(0);
        }
        let has_overrun = self.state.leads.is_some() && self.now < take(&mut self.state.overrun_until);
        if !take(&mut self.state.has_overflowed) && !has_overrun {
            return None;
        }
        self.state.dropped = Some(0);
        if !has_stop_command {
            return None;
        }
        // The waiting frames may be older than the lost one, so they must not follow the stop.
        self.queue.update_all(&|frame| frame.count = frame.appended);
        while let Some(position) = self.queue.find(&|frame| frame.count == 0) {
            self.queue.remove(position);
        }
        Some(if has_overrun { StopCause::Overrun } else { StopCause::LostFrame })
    }

    fn end_cycle(&mut self, raft: &Raft<'_>) {
        let has_any = |is_wanted: &dyn Fn(&PendingFrame) -> bool| {
            self.state.forgotten.count > 0 || self.queue.find(&|frame| !frame.may_be_lost && is_wanted(frame)).is_some()
        };
        (self.state.has_frames, self.state.has_early_frames) = (has_any(&|_| true), has_any(&|frame| frame.is_early));
        self.state.has_late_frame = self.state.forgotten.have_expired(self.now)
            || self.queue.find(&|frame| !frame.may_be_lost && frame.deadline < self.now).is_some();
        self.state.has_stop_frame =
            self.queue.find(&|frame| frame.is_stop && (!frame.was_repeat || raft.leads().is_some())).is_some();
        // A board that may not see its entries must not hold back a leader that has been there.
        self.state.has_early_frames &= !self.state.was_away || raft.leader_report().is_none();
        if self.state.drained_at > self.state.heard_after {
            (self.state.heard_after, self.state.log_end) = (self.state.drained_at, raft.last_inherited());
        }
    }
}
