//! The ledger: the command frames that a board has heard, and has not yet seen applied.
//!
//! Frames have no numbers. So all boards queue each one, and compare the commands with the log.
//! Only the leader appends a frame, and only to its own log.
//!
//! 1. A frame stays until an equal entry is applied, or a failover would lose it. One entry
//!    confirms one frame.
//! 2. That entry is not from before the frame's term, nor was it in the log at the start. Otherwise
//!    the replay of an old STOP would confirm a new one.
//! 3. Only a leader that has applied all inherited entries appends, or a frame is applied twice.
//! 4. Another leader's frame or stop *overtakes* the frames before its match, or all without one.
//!    So do a snapshot, the expiry, and a match that a later one has overtaken. No leader appends
//!    an overtaken frame, or a START could be replayed after a later STOP.
//! 5. A frame is lost if it has expired, and a read that began after that shows no entry. Without
//!    the read, an unplugged standby would stop the machine on its return.
//! 6. A full ledger only counts its oldest frame, and an entry without a match confirms such a
//!    frame. Otherwise a burst would either lose a STOP or stop the machine. Frames that may be
//!    lost are counted apart and confirmed first, or their entries would hide a lost STOP.
//! 7. After a start or a snapshot, a standby drops its frames once it finds that its leader
//!    drives. It may never see their entries.
//! 8. The repeat filter sees the oldest frame before each entry, and when the board has caught up.
//!    Otherwise a keypad's repeat would count as lost, once another command has changed the state.
//! 9. That state includes all entries that the log had when the frame arrived. Otherwise a board
//!    that has missed a START would take the STOP after it for a repeat.
//!
//! This file applies the rules for an entry, `admission` those for a new frame, and `forward` those
//! of each cycle.

use quoring_core::{Duration, EntryId, Instant, LogIndex, Raft, Term};

use super::decisions::is_decision;
use super::queue::{CommandQueue, PendingFrame, QueuedFrame};
use crate::controller::health::Checks;
use crate::controller::inputs::Input;
use crate::engine::clients::Read;
use crate::plain::PlainEntry;

/// The term of a frame that a board has heard without a leader, until it knows one.
pub(super) const NEXT_LEADER: Term = Term(u32::MAX);

/// The most bytes in the command for a frame: all that fit into the largest `FRAME`.
const LONGEST_COMMAND: usize = 176;

/// The command for a frame.
#[derive(Clone, Copy, Debug)]
pub struct EncodedCommand {
    /// Its bytes, and the space after them.
    pub bytes: [u8; LONGEST_COMMAND],
    /// Their number.
    pub size: usize,
}

impl EncodedCommand {
    /// A command without bytes.
    pub const EMPTY: Self = Self { bytes: [0; _], size: 0 };

    /// Returns the bytes of the command.
    pub fn as_bytes(&self) -> &[u8] {
        self.bytes.get(..self.size).unwrap_or_default()
    }
}

/// Why a frame has no command.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum NoCommand {
    /// The product ignores the frame.
    Ignored,
    /// The cluster does not accept the command, as if it needs a newer command version.
    Refused,
    /// The command can never be sent.
    TooLarge,
}

/// What a product makes of its frames.
pub trait FrameDecoder {
    /// Returns the command input with this number, from 0.
    fn command_input(&self, number: usize) -> Option<Input>;

    /// Writes the command for a frame.
    ///
    /// # Errors
    /// Why there is none.
    fn encode(&self, raft: &Raft<'_>, frame: &QueuedFrame, command: &mut EncodedCommand) -> Result<(), NoCommand>;

    /// Returns whether the product has a repeat filter.
    fn has_repeat_filter(&self) -> bool;

    /// Returns whether it has one, and that finds the frame's command in the state.
    fn is_repeat(&self, frame: &QueuedFrame) -> bool;

    /// Returns whether these are the bytes of the stop command.
    fn is_stop(&self, raft: &Raft<'_>, command: &[u8]) -> bool;
}

/// The state of a ledger, besides its queue.
#[derive(Clone, Copy, Debug, Default)]
#[expect(clippy::struct_excessive_bools, reason = "they are independent")]
pub struct LedgerState {
    /// The expiry of a command input that sets none.
    pub(super) default_expiry: Duration,
    commit_time: Duration,
    /// The end of the log when the node started.
    pub(super) replayed: EntryId,
    /// The last snapshot that the node has restored.
    pub(super) restored: LogIndex,
    /// The new frames have arrived after this time.
    pub(super) heard_after: Instant,
    /// The last entry that the board had got from a leader by then.
    pub(super) log_end: EntryId,
    /// When the ports were last found empty.
    pub(super) drained_at: Instant,
    /// The term of the known leader, and the term that this board leads.
    pub(super) leader: Option<Term>,
    pub(super) leads: Option<Term>,
    pub(super) forgotten: ForgottenFrames,
    /// The frames that may be lost and have found no space, and when the newest one expires.
    pub(super) skipped: u32,
    pub(super) skipped_until: Instant,
    /// One bit for the digest of each entry without a match, in and after the cycle at `late_at`.
    pub(super) late_digests: u32,
    pub(super) late_at: Instant,
    /// Until when an overrun may have taken a frame that is still to be appended.
    pub(super) overrun_until: Instant,
    /// The read that shows whether the frames are lost which had expired at this time.
    pub(super) read: Option<(Read, Instant)>,
    /// The command input of a frame that has not become a command, until the cycle warns of it.
    pub(super) dropped: Option<u16>,
    /// Until when the frames count as a flood.
    pub(super) flood_end: Instant,
    pub(super) has_oversized: bool,
    /// Whether the log has refused a frame in this cycle, or since the board has owed the stop.
    pub(super) was_log_full: bool,
    /// Whether a leader has had no space for a frame that it has not appended.
    pub(super) has_overflowed: bool,
    /// Whether the frames so far have arrived while the node started.
    pub(super) is_starting: bool,
    /// Whether the board may never see the entries for its frames.
    pub(super) was_away: bool,
    /// Whether a new frame is early.
    pub(super) marks_early: bool,
    /// Whether frames that must not be lost were waiting after the last poll, and early ones.
    pub(in crate::controller) has_frames: bool,
    pub(in crate::controller) has_early_frames: bool,
    /// Whether one of them has expired, even if its entry is in the log.
    pub(in crate::controller) has_late_frame: bool,
    /// Whether one of them equals the stop command.
    pub(super) has_stop_frame: bool,
}

/// The frames for which there was no space. They are due in batches, so that a lasting backlog is
/// no loss while each frame is applied in time.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct ForgottenFrames {
    pub(super) count: u32,
    /// How many of them are due by `deadline`, and when the newest one expires.
    batch: u32,
    deadline: Instant,
    newest: Instant,
}

impl ForgottenFrames {
    pub(super) const fn add(&mut self, count: u32, deadline: Instant) {
        (self.count, self.newest) = (self.count.saturating_add(count), deadline);
        self.renew_batch();
    }

    const fn confirm(&mut self) {
        (self.count, self.batch) = (self.count.saturating_sub(1), self.batch.saturating_sub(1));
        self.renew_batch();
    }

    const fn renew_batch(&mut self) {
        if self.batch == 0 {
            (self.batch, self.deadline) = (self.count, self.newest);
        }
    }

    pub(super) fn have_expired(&self, time: Instant) -> bool {
        self.count > 0 && self.deadline < time
    }
}

impl LedgerState {
    /// Begins the ledger of a node that has just started.
    pub(in crate::controller) fn start(&mut self, raft: &Raft<'_>, checks: &Checks) {
        (self.default_expiry, self.commit_time) = (checks.command_expiry(), checks.commit_time());
        self.replayed = raft.last_inherited();
        (self.is_starting, self.was_away, self.marks_early) = (true, true, true);
    }

    /// Notes that all frames before `now` have reached the queue.
    pub const fn note_drained(&mut self, now: Instant) {
        self.drained_at = now;
    }
}

/// A ledger with its queue and its product.
#[expect(missing_debug_implementations, reason = "the product has none")]
pub struct CommandLedger<'l> {
    /// Its state.
    pub state: &'l mut LedgerState,
    /// Its frames.
    pub queue: CommandQueue<'l>,
    /// The product, with its present state.
    pub decoder: &'l dyn FrameDecoder,
    /// The start of the cycle, or the end of its poll.
    pub now: Instant,
}

impl CommandLedger<'_> {
    /// Handles an entry that the node is about to apply.
    #[inline(never)]
    pub fn note_entry(&mut self, raft: &Raft<'_>, entry: &PlainEntry<'_>) {
        let term = entry.term();
        let id = EntryId { term, index: entry.context().index() };
        if id <= self.state.replayed {
            return;
        }
        self.admit_frames(raft, true);
        self.drop_repeats(id, entry.request().is_some());
        let is_own = self.state.leads == Some(term);
        match entry.request() {
            None => self.confirm(digest(raft, entry.command()), term, is_own),
            Some(request) if is_decision(&request) || self.queue.len() == 0 => {}
            // A leader's later frames are in order, but those from before its lease may be older.
            Some(_) if self.decoder.is_stop(raft, entry.command()) => {
                self.queue.update_all(&|frame| frame.may_append &= is_own && !frame.is_early);
            }
            Some(_) => {}
        }
    }

    /// Removes the frame for an entry of this term.
    fn confirm(&mut self, digest: u32, term: Term, is_own: bool) {
        let is_equal = |frame: &PendingFrame| frame.digest == digest && frame.term <= term;
        let oldest = self.queue.find(&|frame| is_equal(frame) && (frame.appended > 0 || !is_own));
        if !is_own {
            let in_order = self.queue.find(&|frame| is_equal(frame) && frame.may_append);
            let has_place = |frame: PendingFrame| is_equal(&frame) && !frame.is_out_of_order;
            let newest = || (0..self.queue.len()).rev().find(|&position| has_place(self.queue.get(position)));
            match in_order.or_else(newest) {
                // Frames that may be lost have their own FIFO, and so no place among the others.
                Some(position) if self.queue.get(position).may_be_lost => {
                    self.queue.update_before(position, &|frame| frame.may_append &= !frame.may_be_lost);
                }
                Some(position) => self.queue.update_before(position, &|frame| {
                    frame.is_out_of_order |= frame.may_append && !frame.may_be_lost;
                    frame.may_append = false;
                }),
                None => self.overtake_all(),
            }
            // The entry may be that of the later frame. If so, the older one is lost, and the later
            // one takes its place: its own entry then has time to arrive.
            if let Some((later, older)) = in_order.zip(oldest).filter(|(later, older)| later != older) {
                let older = self.queue.get(older);
                let deadline = older.deadline.max(self.now + self.state.commit_time);
                self.queue.update(later, &|frame| {
                    (frame.may_append, frame.deadline) = (false, frame.deadline.min(deadline));
                    frame.is_early |= older.is_early;
                });
            }
        }
        match oldest {
            Some(position) if self.queue.get(position).count > 1 => self.queue.update(position, &|frame| {
                (frame.count, frame.appended) = (frame.count - 1, frame.appended.saturating_sub(1));
            }),
            Some(position) => self.queue.remove(position),
            None if self.state.skipped > 0 && !is_own => self.state.skipped -= 1,
            None if self.state.forgotten.count > 0 => self.state.forgotten.confirm(),
            None if is_own => {}
            None => {
                let earlier = if self.state.heard_after <= self.state.late_at { self.state.late_digests } else { 0 };
                (self.state.late_digests, self.state.late_at) = (earlier | digest_bit(digest), self.now);
            }
        }
    }

    pub(super) fn overtake_all(&self) {
        self.queue.update_all(&|frame| frame.may_append = false);
    }

    /// Removes the oldest frames while the state reflects them, before the `next` entry. All
    /// boards decide that alike, because they have applied the same frames before. If another
    /// command `is_pending`, that may be a START, so a STOP stays.
    pub(super) fn drop_repeats(&self, next: EntryId, is_pending: bool) {
        if self.state.forgotten.count > 0 || !self.decoder.has_repeat_filter() {
            return;
        }
        for may_be_lost in [false, true] {
            while let Some(position) = self.queue.find(&|frame| frame.may_be_lost == may_be_lost)
                && let frame = self.queue.get(position)
                && frame.appended == 0
                && frame.can_filter_before(next)
                && !(frame.is_stop && is_pending)
                && self.decoder.is_repeat(&self.queue.frame(position))
            {
                self.queue.remove(position);
            }
        }
    }
}

/// Boards compare commands and not frames, which may differ in an alive counter.
pub(super) fn digest(raft: &Raft<'_>, command: &[u8]) -> u32 {
    (raft.config().crc)(0, command)
}

pub(super) const fn digest_bit(digest: u32) -> u32 {
    1 << (digest % u32::BITS)
}

/// Returns the position of the entry that a board applies next, once it has caught up.
pub(super) fn next_entry(raft: &Raft<'_>) -> EntryId {
    EntryId { term: raft.term(), index: raft.applied().next() }
}

/// Returns whether a leader has applied all inherited entries, or a standby all entries that it has
/// got from its leader.
pub(super) fn has_caught_up(raft: &Raft<'_>) -> bool {
    let inherited = raft.last_inherited();
    match raft.leads() {
        Some(_) => raft.applied() > inherited.index,
        None => raft.leader().is_some() && inherited.term == raft.term() && raft.applied() >= inherited.index,
    }
}
