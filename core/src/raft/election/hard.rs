//! The hard state of a running node.

use quoring_ring::Position;

use crate::base::types::{NodeId, Term};
use crate::log::hard_state::{HardState, USED_INCARNATION};

/// The hard state, and how far it is written.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub(crate) struct Hard {
    record: HardState,
    /// The progress of writing the term and the vote.
    pub(super) vote_write: WriteState,
    /// The progress of writing the incarnation.
    pub(super) incarnation_write: WriteState,
    /// The length of the node's promise in microseconds; 0 if it is unknown.
    pub(super) promise: u32,
    /// Whether the next vote record must contain that length.
    pub(super) has_new_promise: bool,
    /// Whether this node has taken a new incarnation since it started.
    pub(super) has_new_incarnation: bool,
}

/// The progress of writing a vote record.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub(crate) enum WriteState {
    /// The record is not in the ring yet. It is added at the end of this step, or when the ring has
    /// space.
    Pending,
    /// The record is in the ring and ends at this position.
    Accepted(Position),
    /// The record is durable.
    Durable,
}

impl Hard {
    /// Returns the state that a durable record has.
    pub(crate) const fn new(record: HardState) -> Self {
        let write = WriteState::Durable;
        Self {
            record,
            vote_write: write,
            incarnation_write: write,
            promise: 0,
            has_new_promise: false,
            has_new_incarnation: false,
        }
    }

    /// Enters a later term, without a vote. It is not written yet.
    pub(crate) const fn enter_term(&mut self, term: Term) {
        self.record.term = term;
        self.record.vote = None;
        self.vote_write = WriteState::Pending;
    }

    /// Votes in the current term. The vote is not written yet.
    pub(crate) const fn vote_for(&mut self, candidate: NodeId) {
        self.record.vote = Some(candidate);
        self.vote_write = WriteState::Pending;
    }

    /// Makes sure that no other node gets a vote in the current term. This triggers no write: after
    /// a restart, the node would still be recovering.
    pub(super) fn spend_vote(&mut self, own: NodeId) {
        self.record.vote = self.record.vote.or(Some(own));
    }

    /// Stops or resumes voting, at the start or the end of a recovery.
    pub(crate) const fn set_voter(&mut self, is_voter: bool) {
        self.record.is_voter = is_voter;
    }

    /// Grants leases for the first time, with a promise of this length.
    pub(super) const fn grant_leases(&mut self, promise: u32) {
        self.record.grants_leases = true;
        self.promise = promise;
        self.has_new_promise = true;
    }

    /// Sets the promise that a durable record has.
    pub(crate) const fn restore_promise(&mut self, promise: u32) {
        self.promise = promise;
    }

    /// Sets the promise. If it is another one, it is not written yet.
    pub(crate) const fn set_promise(&mut self, promise: u32) {
        if promise != self.promise {
            self.promise = promise;
            self.has_new_promise = true;
            self.vote_write = WriteState::Pending;
        }
    }

    pub(crate) const fn advance_incarnation(&mut self, by: u32) {
        // At one a second, the numbers last for 136 years.
        self.record.incarnation = self.record.incarnation.saturating_add(by);
    }

    /// Skips up to half of the remaining incarnations, and at least those of an unused board.
    pub(super) fn skip_incarnations(&mut self, random: u32) {
        let left = u64::from(u32::MAX - self.record.incarnation);
        let share = ((u64::from(random) * left) >> 33) as u32;
        self.advance_incarnation(share.max(USED_INCARNATION));
    }

    /// Returns this state with positions that count from `flushed`, for the explorer.
    #[cfg(feature = "planted-faults")]
    pub(crate) fn relative_to(&self, flushed: Position) -> Self {
        let [vote_write, incarnation_write] = [self.vote_write, self.incarnation_write].map(|write| match write {
            WriteState::Accepted(end) => WriteState::Accepted(Position::new(end.since(flushed))),
            WriteState::Pending | WriteState::Durable => write,
        });
        Self { vote_write, incarnation_write, ..*self }
    }

    pub(crate) const fn record(&self) -> &HardState {
        &self.record
    }

    pub(crate) const fn promise(&self) -> u32 {
        self.promise
    }

    /// Returns whether the term and the vote are not in the ring yet.
    pub(crate) const fn is_pending(&self) -> bool {
        matches!(self.vote_write, WriteState::Pending)
    }

    /// Returns whether the term and the vote are durable.
    pub(crate) const fn is_durable(&self) -> bool {
        matches!(self.vote_write, WriteState::Durable)
    }

    pub(crate) const fn is_incarnation_durable(&self) -> bool {
        matches!(self.incarnation_write, WriteState::Durable)
    }
}

/// All rules read the fields of the record. Only the functions above change them.
impl core::ops::Deref for Hard {
    type Target = HardState;

    fn deref(&self) -> &HardState {
        &self.record
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::log::hard_state::SEATED_INCARNATION;

    #[test]
    fn a_board_that_has_skipped_incarnations_is_neither_unused_nor_seated() {
        for random in [0, 1000, u32::MAX] {
            let mut hard = Hard::new(HardState::BLANK);
            hard.skip_incarnations(random);
            assert!((USED_INCARNATION..SEATED_INCARNATION).contains(&hard.incarnation), "{random}");
        }
    }
}
