//! How a new frame enters the ledger, and what a full ledger gives up for it.

use core::cmp::Ordering;
use core::mem::take;

use quoring_core::{Duration, Instant, LogIndex, Raft, Refused, RequestId, Term};

use super::ledger::{CommandLedger, EncodedCommand, NEXT_LEADER, NoCommand, digest, digest_bit, has_caught_up};
use super::queue::{PendingFrame, QueuedFrame};

/// Equal frames share a row if they arrive within this fraction of their expiry. So a repeating
/// panel takes few rows in a failover, and its frames expire only a little early.
const SHARING_DIVISOR: u64 = 8;

impl CommandLedger<'_> {
    /// Takes the new frames from the queue, and then follows the node's leader. Without
    /// `has_state`, the product's state is partly replaced.
    pub(super) fn admit_frames(&mut self, raft: &Raft<'_>, has_state: bool) {
        let refused = self.queue.take_refused();
        self.skip(self.queue.take_skipped());
        // A board that starts has not promised to hear. But it must not keep a START without the
        // STOP after it.
        if take(&mut self.state.is_starting) {
            if self.queue.take_overrun() || refused > 0 {
                self.queue.clear();
            }
        } else if refused > 0 {
            self.forget(raft, refused, 0, self.state.heard_after + self.state.default_expiry);
        }
        while let Some(position) = self.queue.admit_next() {
            self.admit(raft, position, has_state);
            if self.queue.len() > self.queue.ledger_capacity() {
                self.make_space(raft);
            }
        }

        // This comes last, because the frames may have arrived before the leader changed.
        let (leader, leads) = (raft.leader().map(|_| raft.term()), raft.leads());
        if let Some(term) = leader.filter(|_| leader != self.state.leader) {
            self.queue.update_all(&|frame| frame.term = frame.term.min(term));
        }
        if leads != self.state.leads {
            self.queue.update_all(&|frame| frame.appended = 0);
        }
        (self.state.leader, self.state.leads) = (leader, leads);
    }

    /// Writes the command for a frame, if the cluster accepts it.
    pub(super) fn encode(
        &self,
        raft: &Raft<'_>,
        frame: &QueuedFrame,
        command: &mut EncodedCommand,
    ) -> Result<(), NoCommand> {
        self.decoder.encode(raft, frame, command)?;
        raft.check_command(command.as_bytes(), RequestId::SIZE).map_err(|refused| match refused {
            Refused::TooLarge { .. } => NoCommand::TooLarge,
            _ => NoCommand::Refused,
        })
    }

    /// Removes a frame that has no command.
    pub(super) fn discard(&mut self, position: usize, cause: NoCommand) {
        match cause {
            NoCommand::Ignored => {}
            NoCommand::Refused => self.state.dropped = Some(self.queue.input(position)),
            NoCommand::TooLarge => self.state.has_oversized = true,
        }
        self.queue.remove(position);
    }

    #[inline(never)] // Its buffers must not be on the stack while an entry is applied.
    fn admit(&mut self, raft: &Raft<'_>, position: usize, has_state: bool) {
        let (frame, mut command) = (self.queue.frame(position), EncodedCommand::EMPTY);
        let encoded = self.encode(raft, &frame, &mut command);
        let input = match encoded.and_then(|()| self.decoder.command_input(frame.input).ok_or(NoCommand::Ignored)) {
            Ok(input) => input,
            Err(cause) => return self.discard(position, cause),
        };
        let (state, digest) = (&*self.state, digest(raft, command.as_bytes()));
        let expiry = if input.timeout == Duration::ZERO { state.default_expiry } else { input.timeout };
        // A driver that polls two buses can deliver a frame one cycle after its entry.
        let may_be_late = state.late_digests != 0 && state.heard_after <= state.late_at;
        let may_be_lost = input.may_be_lost || may_be_late && state.late_digests & digest_bit(digest) != 0;
        let term = state.leader.unwrap_or(NEXT_LEADER);
        let mut new = PendingFrame {
            deadline: state.heard_after + expiry,
            digest,
            term,
            log_end: self.log_end_in(raft, term),
            count: 1,
            appended: 0,
            may_append: !may_be_late,
            is_out_of_order: false,
            is_early: state.marks_early,
            may_be_lost,
            was_repeat: has_state && self.decoder.is_repeat(&frame),
            is_stop: self.decoder.is_stop(raft, command.as_bytes()),
        };
        if let Some(repeated) = self.repeated_by(&new, position) {
            let old = self.queue.get(repeated);
            new.term = new.term.min(old.term);
            new.log_end = self.log_end_in(raft, new.term);
            new.is_early |= old.is_early;
            self.queue.update(position, &|frame| *frame = new);
            self.queue.remove(repeated);
        } else if let Some(last) =
            position.checked_sub(1).filter(|&last| can_share(&self.queue.get(last), &new, expiry))
        {
            self.queue.update(last, &|frame| (frame.count, frame.log_end) = (frame.count + 1, new.log_end));
            self.queue.remove(position);
        } else {
            self.queue.update(position, &|frame| *frame = new);
        }
    }

    /// Returns up to which index the entries of a term precede a new frame. The entries that a
    /// standby has got in this cycle may be newer, but a leader's own are for older commands.
    fn log_end_in(&self, raft: &Raft<'_>, term: Term) -> LogIndex {
        match self.state.log_end.term.cmp(&term) {
            _ if raft.leads() == Some(term) => raft.last(),
            Ordering::Less => LogIndex::ZERO,
            Ordering::Equal => self.state.log_end.index,
            Ordering::Greater => LogIndex::CEILING,
        }
    }

    /// Returns the frame that a new one replaces, so that an idle keypad does not fill the ledger
    /// behind a waiting command. No key of that keypad has changed since.
    fn repeated_by(&self, new: &PendingFrame, position: usize) -> Option<usize> {
        let input = self.queue.input(position);
        let older = (0..position).rev().filter(|&older| self.queue.input(older) == input);
        let mut repeats = older.map(|older| (older, self.queue.get(older))).take_while(|(_, old)| old.was_repeat);
        let is_same =
            |old: &PendingFrame| (old.digest, old.may_be_lost, old.appended) == (new.digest, new.may_be_lost, 0);
        repeats.find(|(_, old)| new.was_repeat && is_same(old)).map(|(position, _)| position)
    }

    /// Frees a row: one whose loss is harmless, or else the oldest.
    fn make_space(&mut self, raft: &Raft<'_>) {
        if let Some(position) = self.queue.find(&|frame| frame.may_be_lost && frame.appended == 0) {
            self.skip(self.queue.get(position).count.into());
            return self.discard(position, NoCommand::Refused);
        }
        let oldest = self.queue.get(0);
        self.queue.remove(0);
        // Overtaken frames have no order. The filter may yet find them in the state, as it does
        // with an idle keypad after a long outage.
        let is_alike = |frame: &PendingFrame| frame.digest == oldest.digest && !frame.may_append && !frame.may_be_lost;
        match self.queue.find(&is_alike).filter(|_| !oldest.may_append && oldest.appended == 0) {
            Some(position) => {
                self.queue.update(position, &|frame| frame.count = frame.count.saturating_add(oldest.count))
            }
            None => self.forget(raft, oldest.count.into(), oldest.appended.into(), oldest.deadline),
        }
    }

    /// Notes frames that may be lost and have found no space. They may still get entries.
    fn skip(&mut self, count: u32) {
        if count > 0 {
            self.state.skipped = self.state.skipped.saturating_add(count);
            self.state.skipped_until = self.now + self.state.default_expiry;
        }
    }

    /// Only counts some frames, of which the board has appended the first ones.
    fn forget(&mut self, raft: &Raft<'_>, count: u32, appended: u32, deadline: Instant) {
        // No other board appends the others for this leader. Counted, they could hide in a flood.
        let is_lost = appended < count && raft.leads().is_some() && has_caught_up(raft);
        self.state.has_overflowed |= is_lost;
        let deadline = deadline.min(self.now + self.state.default_expiry);
        self.state.forgotten.add(if is_lost { appended } else { count }, deadline);
    }
}

fn can_share(last: &PendingFrame, new: &PendingFrame, expiry: Duration) -> bool {
    let key = |it: &PendingFrame| (it.digest, it.term, it.may_append, it.is_early, it.may_be_lost);
    let distance = new.deadline.0.abs_diff(last.deadline.0);
    key(last) == key(new) && last.count < u8::MAX && distance <= expiry.0 / SHARING_DIVISOR
}
