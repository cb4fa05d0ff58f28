//! What all boards have applied, and the checks for lost commands and diverging states.

use std::any::TypeId;
use std::collections::BTreeMap;
use std::vec;
use std::vec::Vec;

use quoring_core::{LogIndex, NodeSet, Role, Status, Term};

use super::state_type::StateType;
use crate::readable::Readable;

/// More entries than fit into the log of a board.
const LOG_ENTRIES: u64 = 2048;

pub(super) struct Ledger {
    /// The encoded state after each entry in each state type.
    states: BTreeMap<LogIndex, Vec<KnownState>>,
    /// The number of entries in `states` at which the old ones are dropped.
    limit: usize,
    /// The last entry that a board has applied in each term.
    applied: BTreeMap<Term, LogIndex>,
    /// `None` for a blank board.
    logs: Vec<Option<StoredLog>>,
}

struct KnownState {
    state_type: StateType,
    /// The first board that had it.
    board: usize,
    bytes: Vec<u8>,
}

#[derive(Clone, Copy)]
struct StoredLog {
    durable: LogIndex,
    /// The last durable entry that the board has known to be committed.
    committed: LogIndex,
    is_only_voter: bool,
    has_restarted: bool,
}

impl Ledger {
    pub(super) fn new(boards: usize) -> Self {
        Self {
            states: BTreeMap::new(),
            limit: LOG_ENTRIES as usize,
            applied: BTreeMap::new(),
            logs: vec![None; boards],
        }
    }

    pub(super) fn note_restart(&mut self, board: usize) {
        self.logs[board].iter_mut().for_each(|log| log.has_restarted = true);
    }

    /// Notes that a board has no log. With the last log, the machine's history ends.
    pub(super) fn note_blank(&mut self, board: usize) {
        if self.logs[board].take().is_some() && self.logs.iter().all(Option::is_none) {
            *self = Self::new(self.logs.len());
        }
    }

    /// Notes what a board has stored.
    pub(super) fn note_log(&mut self, board: usize, status: &Status) {
        if status.last == LogIndex::ZERO {
            return self.note_blank(board);
        }
        let is_only_voter = !status.is_recovering && status.members.voters == NodeSet::EMPTY.with(status.id);
        let before = self.logs[board];
        if let Some(log) = before.filter(|log| log.has_restarted && !log.is_only_voter && is_only_voter) {
            self.note_rescue(log);
        }
        let committed = before.map_or(LogIndex::ZERO, |log| log.committed).max(status.committed).min(status.durable);
        self.logs[board] = Some(StoredLog { durable: status.durable, committed, is_only_voter, has_restarted: false });
    }

    /// Forgets what a rescue may lose. The survivor's entries after the committed ones may be those
    /// of a deposed leader, so only their number is known.
    fn note_rescue(&mut self, survivor: StoredLog) {
        self.states.retain(|index, _| *index <= survivor.committed);
        let kept = self.applied.values().max().map(|applied| (Term::ZERO, survivor.durable.min(*applied)));
        self.applied = kept.into_iter().collect();
    }

    /// Checks the state that a board has after its last applied entry.
    pub(super) fn check_state(&mut self, board: usize, status: &Status, state_type: StateType, state: &[u8]) {
        let applied = self.applied.entry(status.term).or_insert(status.applied);
        *applied = status.applied.max(*applied);
        // A deadline fires before the entry that brings its time, and a cycle can end in between.
        if status.applied < status.committed {
            return;
        }
        let known = self.states.entry(status.applied).or_default();
        let is_comparable = |known: &&KnownState| known.state_type.layout == state_type.layout;
        if let Some(KnownState { board: first, bytes: expected, .. }) = known.iter().find(is_comparable) {
            assert!(
                expected == state,
                "diverging states: after entry {}, board {first} had {}, but board {board} has {}. `apply` may depend \
                 only on the state, the command and its context, in old and new firmware alike, and serde must save \
                 each field that it reads",
                status.applied.0,
                Readable(expected),
                Readable(state)
            );
        }
        if known.iter().all(|known| known.state_type != state_type) {
            known.push(KnownState { state_type, board, bytes: state.to_vec() });
            self.drop_old_states();
        }
    }

    /// Drops the states that no board can reach again from its log.
    fn drop_old_states(&mut self) {
        if self.states.len() > self.limit {
            let logs = self.logs.iter().flatten();
            self.states.retain(|index, _| logs.clone().any(|log| log.durable.0.abs_diff(index.0) <= LOG_ENTRIES));
            self.limit = self.states.len() + LOG_ENTRIES as usize;
        }
    }

    /// Checks that a leader has all that was applied under earlier leaders.
    pub(super) fn check_leader(&self, board: usize, status: &Status) {
        if status.role == Role::Leader {
            self.check_reaches(board, status.term, status.last);
        }
    }

    /// Checks that an active board has also applied it.
    pub(super) fn check_active(&self, board: usize, status: &Status) {
        self.check_reaches(board, status.term, status.applied);
    }

    fn check_reaches(&self, board: usize, term: Term, index: LogIndex) {
        let before = self.applied.range(..term).map(|(_, index)| *index).max().unwrap_or(LogIndex::ZERO);
        assert!(
            index >= before,
            "lost command: board {board} takes over after entry {}, but entry {} was applied before. A flash has lost \
             what it had stored, or this is a bug in Quoring",
            index.0,
            before.0
        );
    }

    /// Returns the newest state of a type that any board has had.
    pub(super) fn state(&self, state_type: TypeId) -> Option<&[u8]> {
        let known = self.states.values().rev().flatten().find(|known| known.state_type.id == state_type)?;
        Some(&known.bytes)
    }
}
