//! The safety checks (Raft paper, figure 3), what they must remember of a schedule, and logs as
//! numbers, so that a state can contain them.

use std::ops::Index;

use quoring_core::{Members, NodeSet, Role};
use rustc_hash::FxHashMap;

use super::IDS;
use super::change::Change;
use super::table::Facts;
use crate::Id;
use crate::log::LogEntry;

/// The number of terms that are told apart.
pub(super) const TERMS: usize = 16;

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Default)]
pub(super) struct History {
    /// The id of the leader of each term plus one; 0 if there was none.
    pub(super) leaders: [Id; TERMS],
    /// The longest log that any node knew to be committed, and the term in which that happened.
    pub(super) committed: LogId,
    commit_term: u8,
}

impl History {
    /// Returns the history of a cluster that has committed this log in term 1.
    pub(super) fn after(committed: LogId) -> Self {
        Self { committed, commit_term: 1, ..Self::default() }
    }

    /// Checks election safety, leader completeness and state machine safety.
    pub(super) fn check(&mut self, change: &Change<'_>) {
        let Change { id, before, after, logs, .. } = *change;
        let term = after.term.0 as u8;
        if change.is_elected() {
            let other = std::mem::replace(&mut self.leaders[usize::from(term)], id + 1);
            assert_eq!(other, 0, "node {id} is the second leader of term {term}");
            let is_complete = term <= self.commit_term || logs.has_prefix(after.log, self.committed);
            assert!(is_complete, "node {id} leads term {term} without all committed entries");
        }
        if after.committed != before.committed && !logs.has_prefix(self.committed, after.committed) {
            let is_longer = logs.has_prefix(after.committed, self.committed);
            assert!(is_longer, "node {id} commits another entry than an earlier node");
            (self.committed, self.commit_term) = (after.committed, term);
            let is_later = |other: &&Facts| other.role == Role::Leader && other.term > after.term;
            let have_it =
                change.nodes.iter().filter(is_later).all(|leader| logs.has_prefix(leader.log, after.committed));
            assert!(have_it, "node {id} commits an entry that a later leader lacks");
        }
    }
}

/// The number of a log. 0 is the empty log.
pub(super) type LogId = u32;

/// All logs that any node had, and the number of each by its hash.
pub(super) struct Logs(Vec<KnownLog>, FxHashMap<u64, LogId>);

#[derive(Clone, Copy, Default)]
pub(super) struct KnownLog {
    /// The term and the index of the last entry, by which voters compare logs.
    pub(super) last: (u8, u8),
    /// The log without that entry.
    before: LogId,
    /// The latest configuration, without learners, and the log up to it.
    pub(super) members: Members,
    pub(super) up_to_members: LogId,
    /// The id whose generation the last entry raises.
    pub(super) raises: Option<Id>,
    generations: [u8; IDS],
}

impl KnownLog {
    /// Returns the number of entries that raise the generation of this id, as in `Boards.lean`.
    pub(super) fn generation(&self, id: Id) -> u8 {
        self.generations[usize::from(id)]
    }
}

impl Logs {
    pub(super) fn new(voters: NodeSet) -> Self {
        Self(vec![KnownLog { members: Members::voters(voters), ..KnownLog::default() }], FxHashMap::default())
    }

    pub(super) fn id(&mut self, entries: &[LogEntry]) -> LogId {
        let Some((entry, earlier)) = entries.split_last() else { return 0 };
        if let Some(id) = self.1.get(&entry.state.chain) {
            return *id;
        }
        let before = self.id(earlier);
        let (id, old, last) =
            (self.0.len() as LogId, self[before], (entry.state.after.term.0 as u8, entries.len() as u8));
        let members = entry.members.map_or(old.members, |members| Members { learners: NodeSet::EMPTY, ..members });
        let up_to_members = if members == old.members { old.up_to_members } else { id };
        let raises = entry.generation.map(|entry| entry.node.get());
        let generations = std::array::from_fn(|id| old.generations[id] + u8::from(raises == Some(id as Id)));
        self.0.push(KnownLog { last, before, members, up_to_members, raises, generations });
        self.1.insert(entry.state.chain, id);
        id
    }

    /// Returns the log and all its beginnings, the longest first.
    pub(super) fn prefixes(&self, log: LogId) -> impl Iterator<Item = LogId> {
        std::iter::successors(Some(log), |&log| (log != 0).then(|| self[log].before))
    }

    pub(super) fn has_prefix(&self, log: LogId, prefix: LogId) -> bool {
        self.prefixes(log).any(|log| log == prefix)
    }

    /// Returns the longest log with which both logs begin.
    pub(super) fn common(&self, one: LogId, other: LogId) -> LogId {
        self.prefixes(one).find(|&prefix| self.has_prefix(other, prefix)).unwrap_or(0)
    }
}

impl Index<LogId> for Logs {
    type Output = KnownLog;

    fn index(&self, log: LogId) -> &KnownLog {
        &self.0[log as usize]
    }
}
