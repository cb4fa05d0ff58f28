//! The commands of `control`, which are its *decisions*.
//!
//! Only the leader decides, when it has applied the entries of all earlier leaders. It appends the
//! command to its own log in its own term, and never forwards it. So a successor has either applied
//! the command or never will, and decides again from its own state.
//!
//! The entry is one of a stream without a client, so that no ledger takes it for that of a frame.

use core::cmp::Ordering;
use core::mem::take;

use quoring_core::{ClientId, EntryId, Gate, LogIndex, Raft, Refused, RequestId};
use quoring_ports::{Clock, Link, PolledStore};

use super::ledger::has_caught_up;
use crate::controller::cycle::ControllerState;
use crate::engine::clients::is_final;
use crate::plain::PlainNode;

const DECISION: RequestId = RequestId { client: ClientId::NONE, sequence: 0, session: 0 };

pub(super) fn is_decision(request: &RequestId) -> bool {
    request.client == DECISION.client
}

/// What `control` has decided.
#[derive(Clone, Copy, Debug, Default)]
pub(in crate::controller) struct Decisions {
    /// The last entry that it has appended in this term.
    pub(in crate::controller) newest: LogIndex,
    /// Its submissions in this call, and how many of them have to wait.
    calls: u16,
    pub(in crate::controller) waiting: u16,
    /// Whether one of them has had its turn.
    pub(in crate::controller) has_served: bool,
    /// Whether the log has had no space for one.
    pub(super) was_blocked: bool,
}

impl Decisions {
    pub(in crate::controller) fn begin_control(&mut self) {
        *self = Self { newest: self.newest, ..Self::default() };
    }
}

/// Lets the commands that share a slot take turns, in the order in which `control` submits them.
/// Otherwise the first one would always get the slot again. It starts as zeros.
#[derive(Clone, Copy, Debug, Default)]
pub struct SlotTurn {
    /// The place of the slot's last command among the submissions of its cycle.
    place: u16,
    /// Which submissions have waited for the slot in this cycle, and in the last one.
    waiting: Waiters,
    kept_for: Waiters,
}

/// The submissions that come next, relative to the one that has had the slot.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Default)]
#[repr(u8)]
enum Waiters {
    #[default]
    None = 0,
    Earlier,
    Later,
}

impl SlotTurn {
    /// Prepares a call of `control`.
    pub fn begin_cycle(&mut self) {
        self.kept_for = take(&mut self.waiting);
    }

    /// Returns whether the slot is kept for another submission.
    pub fn is_kept(&self) -> bool {
        self.kept_for != Waiters::None
    }

    /// Returns whether the submission at this place may have the slot, if that is free.
    pub fn admits(&self, place: u16) -> bool {
        !self.is_kept() || self.side_of(place) == self.kept_for
    }

    /// Notes that this submission has not got the slot.
    pub fn refuse(&mut self, place: u16) {
        self.waiting = self.waiting.max(self.side_of(place));
    }

    fn side_of(&self, place: u16) -> Waiters {
        match place.cmp(&self.place) {
            Ordering::Less => Waiters::Earlier,
            Ordering::Equal => Waiters::None,
            Ordering::Greater => Waiters::Later,
        }
    }
}

impl ControllerState {
    /// Counts a submission of `control`, and returns its place in this cycle.
    pub const fn next_place(&mut self) -> u16 {
        self.decisions.calls = self.decisions.calls.saturating_add(1);
        self.decisions.calls
    }

    /// Notes that the submission at this place has got a slot.
    pub fn grant_turn(&mut self, turn: &mut SlotTurn, place: u16) {
        *turn = SlotTurn { place, ..SlotTurn::default() };
        self.decisions.has_served = true;
    }

    /// Notes a submission that has to wait. If its slot is only `kept` for another one, the next
    /// cycle follows at once.
    pub const fn note_waiting(&mut self, is_kept: bool) {
        self.decisions.waiting = self.decisions.waiting.saturating_add(1);
        self.has_work |= is_kept;
    }

    /// Returns whether a decision may be made now, and otherwise notes that it waits. It needs the
    /// state after the early frames, and after any stop.
    pub fn may_decide(&mut self, raft: &Raft<'_>) -> bool {
        let is_draining = self.ledger.has_early_frames && raft.gate() != Gate::Open;
        let is_stopping = self.stop.is_owed() || self.ledger.has_stop_frame;
        let may_decide = raft.is_current_leader(self.now()) && !is_stopping && !is_draining;
        if !may_decide {
            self.note_waiting(false);
        }
        may_decide
    }

    /// Appends a decision. Returns `None` if it has to wait for space.
    ///
    /// # Errors
    /// Waiting would not help.
    pub fn decide(
        &mut self,
        node: &mut PlainNode<'_, impl PolledStore, impl Link + ?Sized, impl Clock>,
        command: &[u8],
    ) -> Option<Result<EntryId, Refused>> {
        let result = node.try_propose_in_stream(&DECISION, command);
        match result {
            Ok(entry) => (self.decisions.newest, self.has_work) = (entry.index, true),
            Err(refused) if is_final(refused) => {}
            Err(_) => {
                self.decisions.was_blocked = true;
                self.note_waiting(false);
                return None;
            }
        }
        Some(result)
    }
}

/// Returns whether the node will not apply the entry of a decision, unless it has already.
pub fn is_decision_over(raft: &Raft<'_>, entry: EntryId) -> bool {
    raft.applied() >= entry.index || raft.is_halted() || raft.term() > entry.term && has_caught_up(raft)
}
