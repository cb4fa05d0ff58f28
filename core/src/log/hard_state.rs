//! The hard state of a node: the state that must survive a crash. A vote record of the log stores
//! it.
//!
//! ```text
//!   bit    7       6       5        4 .. 0
//!        +-------+-------+--------+-----------+
//!        | voted | voter | leases | candidate |      the flags of a vote record
//!        +-------+-------+--------+-----------+
//! ```
//! `voted` distinguishes a vote for node 0 from no vote.
//!
//! A record has a payload when one of two numbers changes: the promise of the node in microseconds
//! (`raft/output/promise.rs`), or its stored commit index (`raft/replication/stored_commit.rs`).
//! Both are little-endian, and an index of 0 is left out.
//!
//! ```text
//!   0         4                12
//!   +---------+----------------+
//!   | promise | commit index   |
//!   +---------+----------------+
//! ```

use crate::base::types::{NodeId, Term};

const VOTED: u8 = 0x80;
pub(crate) const VOTER: u8 = 0x40;
const LEASES: u8 = 0x20;
const CANDIDATE: u8 = 0x1F;

/// The lowest incarnation of a board that has voted or recovered. A factory-provisioned board
/// counts only its starts, and stays below it: see `raft/rejoin/factory.rs`.
pub(crate) const USED_INCARNATION: u32 = 1 << 16;

/// The lowest incarnation of a board that has taken a seat: see `raft/rejoin/seat.rs`. A log of
/// 0.1.0 or 0.1.1 gets there only after three recoveries on one medium, its first start included.
pub(crate) const SEATED_INCARNATION: u32 = 3 << 30;

/// The persistent state of a node: its term, its vote in that term, and its incarnation (Raft
/// paper, figure 2).
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
#[cfg_attr(feature = "recording", derive(serde::Serialize, serde::Deserialize))]
pub struct HardState {
    /// The highest term that the node has seen.
    pub term: Term,
    /// The candidate that received the node's vote in this term. It never changes within a term
    /// once it is set.
    pub vote: Option<NodeId>,
    /// Whether the node may vote. It may not while it recovers, and on a blank medium.
    pub is_voter: bool,
    /// Whether the node grants leases or has granted some. A leader may then rely on the node to
    /// elect no other leader for an election timeout.
    pub grants_leases: bool,
    /// A number that the node increases after a restart, before it first uses it. Responses to
    /// requests of an earlier incarnation are ignored. 0 before the first use.
    pub incarnation: u32,
}

impl HardState {
    /// The state of a blank medium.
    pub const BLANK: Self = Self::decode(Term::ZERO, 0, 0);

    /// Decodes the contents of a vote record.
    pub const fn decode(term: Term, flags: u8, incarnation: u32) -> Self {
        let vote = if flags & VOTED == 0 { None } else { NodeId::new(flags & CANDIDATE) };
        Self { term, vote, is_voter: flags & VOTER != 0, grants_leases: flags & LEASES != 0, incarnation }
    }

    /// Returns the flags of the vote record.
    pub const fn flags(&self) -> u8 {
        let vote = match self.vote {
            Some(candidate) => VOTED | candidate.get(),
            None => 0,
        };
        vote | if self.is_voter { VOTER } else { 0 } | if self.grants_leases { LEASES } else { 0 }
    }

    /// Enters `term` if it is later than the current one, without a vote.
    #[inline(never)]
    pub fn enter(&mut self, term: Term) {
        if term > self.term {
            self.term = term;
            self.vote = None;
        }
    }

    /// Applies a later vote record of the log. If its term is older, only its incarnation and its
    /// lease flag count. A record without a vote does not withdraw an earlier vote in its term.
    pub fn apply(&mut self, later: &Self) {
        self.incarnation = self.incarnation.max(later.incarnation);
        self.grants_leases |= later.grants_leases;
        if later.term >= self.term {
            self.enter(later.term);
            self.vote = later.vote.or(self.vote);
            self.is_voter = later.is_voter;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn hard_state_survives_encoding() {
        for vote in [None, NodeId::new(0), NodeId::new(31)] {
            for (is_voter, grants_leases) in [(false, false), (false, true), (true, false), (true, true)] {
                let state = HardState { term: Term(7), vote, is_voter, grants_leases, incarnation: 9 };
                assert_eq!(HardState::decode(state.term, state.flags(), state.incarnation), state);
            }
        }
    }

    #[test]
    fn later_records_keep_vote_lease_and_incarnation() {
        let mut state =
            HardState { term: Term(7), vote: NodeId::new(3), is_voter: true, grants_leases: true, incarnation: 9 };
        let voted = state;
        state.apply(&HardState { term: Term(7), is_voter: true, ..HardState::default() });
        assert_eq!(state, voted);
        state.apply(&HardState { term: Term(6), vote: NodeId::new(4), incarnation: 10, ..HardState::default() });
        assert_eq!(state, HardState { incarnation: 10, ..voted });
        state.apply(&HardState { term: Term(8), ..HardState::default() });
        assert_eq!(state, HardState { term: Term(8), vote: None, is_voter: false, incarnation: 10, ..voted });
    }
}
