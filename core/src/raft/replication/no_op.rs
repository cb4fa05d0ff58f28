//! The no-op entry with which a leader starts its term (Raft paper, section 8), in bounded space.
//!
//! Only a snapshot frees space, and it needs entries that are committed and applied. If elections
//! follow each other without that, for instance because a command resets every node that applies
//! it, their no-ops would fill the log, and no leader could commit anything again.
//!
//! So after many such terms, or if the log is full, a leader appends a *provisional* no-op. The
//! next leader replaces it with its own, and the log does not grow.
//!
//! ```text
//!   leader of term 8    ... 7 7 (8)       on a quorum: all entries before it are committed
//!   leader of term 9    ... 7 7 (9)       the same
//!   they are applied    ... 7 7 (9) 9     an ordinary no-op commits the provisional one
//! ```
//!
//! # Why a leader may replace it
//! Suppose that the logs kept the replaced no-ops, so that the second line is `7 7 (8) (9)`. These
//! logs follow the rules of Raft: the leader only appends, and a quorum with `(9)` commits all of
//! it. The real logs are a shorter form of them, without each provisional no-op that another one
//! follows. Both forms give the same result in an election, because they end with the same term,
//! and two logs that end with the same term are prefixes of the same leader's log.
//!
//! One condition remains: no node may consider an entry committed that is replaced later. So the
//! commit index reaches a provisional no-op only together with an entry after it. Every later
//! leader has that entry or its replacement, so its log does not end with this no-op.
//!
//! Followers need no rule: they replace an entry that is not committed, as always.

use quoring_ring::{AppendError, HEADER, Kind};

use crate::base::types::{EntryId, LogIndex};
use crate::log::term_cache::PROVISIONAL;
use crate::planted::Planted;
use crate::raft::Raft;
use crate::raft::clients::admission::Fill;
use crate::report::event::Role;

/// No-ops are provisional if the log has entries of this many terms that are not committed.
const TERMS: usize = 8;

/// The heartbeat ticks for which a leader with a half-full log waits for a snapshot. Some stores
/// have none.
const SNAPSHOT_TICKS: u32 = 16;

impl Raft<'_> {
    /// Returns whether the log ends with a no-op that the next leader may replace.
    pub(crate) fn ends_provisionally(&self) -> bool {
        self.last() > self.committed() && self.state.terms.is_provisional(self.last()).unwrap_or(false)
    }

    /// Returns the last entry that this node keeps when it becomes the leader.
    pub(super) fn last_to_keep(&self) -> LogIndex {
        if self.ends_provisionally() { self.last().previous() } else { self.last() }
    }

    /// Appends the no-op of a new leader.
    pub(super) fn append_first_no_op(&mut self) -> Result<EntryId, AppendError> {
        if self.has_fault(Planted::FillLogWithNoOps) {
            return self.append_in_term(Kind::NoOp, &[]);
        }
        let id = EntryId { term: self.state.hard.term, index: self.state.leading.first_index() };
        let grows_in_vain = self.state.store.is_limited() && self.state.terms.has_terms_after(self.committed(), TERMS);
        let may_grow = id.index > self.last() && self.fits_first_no_op() && !grows_in_vain;
        if may_grow {
            return self.append_in_term(Kind::NoOp, &[]);
        }
        self.append_entry(Kind::NoOp, id, &PROVISIONAL)?;
        self.state.terms.mark_provisional();
        self.state.durable = self.state.durable.min(id.index.previous());
        Ok(id)
    }

    /// Returns how many bytes to send from entry `first` on to a peer that accepts `sendable`
    /// bytes. A follower with a full log reports the space of an ordinary no-op, and accepts any
    /// no-op, or a new command version.
    pub(super) fn allow_no_op(&self, first: LogIndex, sendable: usize) -> usize {
        let is_control = || {
            self.state.terms.is_provisional(first).unwrap_or(false)
                || self.ring.header(first.0).is_some_and(|header| Self::may_raise_version(&header))
        };
        if (HEADER..2 * HEADER).contains(&sendable) && is_control() { 2 * HEADER } else { sendable }
    }

    /// Returns `index`, or the entry before it if that may be a provisional no-op.
    pub(super) fn without_provisional_no_op(&self, index: LogIndex) -> LogIndex {
        if self.state.terms.is_provisional(index) == Some(false) { index } else { index.previous() }
    }

    /// Appends an ordinary no-op after the provisional one of this leader, once the application has
    /// shown that it can free the log. Reads, leases and membership changes wait for it.
    pub(crate) fn confirm_no_op(&mut self) {
        if self.state.role == Role::Leader
            && self.ends_provisionally()
            && self.applied().next() == self.last()
            && self.fits_second_no_op()
            && !self.needs_snapshot_first()
        {
            // If the ring is full, the next tick tries again.
            let _ = self.append_in_term(Kind::NoOp, &[]);
        }
    }

    /// Returns whether the log must not grow before the next snapshot, because a board may reset
    /// right after it has applied a command. That begins with a half-full log: stores free whole
    /// pages, so the log of a follower may be much fuller than this one.
    fn needs_snapshot_first(&self) -> bool {
        let is_short_of_space = match self.state.store.fill() {
            Fill::Low => false,
            Fill::Half => self.state.leading.ticks_as_leader < SNAPSHOT_TICKS,
            Fill::AlmostFull => true,
        };
        is_short_of_space && self.entries_since_snapshot() > 0
    }
}
