//! State machine safety (Raft section 5.4.3): every application gets the committed commands, each
//! once and in order, and only when they are durable on its own node.

// P5

use std::collections::BTreeMap;

use super::{CheckResult, CommitChecker, DurableLog, EntryDigest, SessionChecker};
use crate::sim::node::digest;

/// The digest of a restored state, if it could be decoded, and its bytes.
type Restored<'b> = (Option<u64>, &'b [u8]);
/// The durable log of a node, the committed entries and the sessions.
type Seen<'c> = (&'c DurableLog, &'c CommitChecker, &'c SessionChecker);

/// The progress of each node's application, and the states that applications had.
#[derive(Clone, Default)]
pub(crate) struct StateMachineChecker {
    last_applied: Vec<u64>,
    /// The digest of the state after each command, as the first application had it.
    states: BTreeMap<u64, u64>,
    /// The digest of the saved bytes of each state, as the first application saved it.
    saved_bytes: BTreeMap<u64, u64>,
}

impl StateMachineChecker {
    /// Returns a checker for this number of nodes. `state` is the digest of the initial state.
    pub(super) fn new(nodes: usize, state: u64) -> Self {
        let mut states = BTreeMap::new();
        states.insert(0, state);
        Self { last_applied: vec![0; nodes], states, saved_bytes: BTreeMap::new() }
    }

    pub(super) fn restart(&mut self, node: usize) {
        self.last_applied[node] = 0;
    }

    pub(super) fn check_apply(&mut self, node: usize, index: u64, entry: &EntryDigest, seen: Seen<'_>) -> CheckResult {
        let (log, commit, sessions) = seen;
        let (before, last) = (std::mem::replace(&mut self.last_applied[node], index), commit.last());
        require!(index > before, "applied entry {index} after entry {before}")?;
        for skipped in before + 1..index.min(last + 1) {
            require!(!sessions.is_for_application(skipped), "applied entry {index} and skipped entry {skipped}")?;
        }
        require!(index <= last, "applied entry {index}; only entries up to {last} are committed")?;
        let is_committed = commit.get(index) == Some(entry);
        require!(is_committed, "applied a command at index {index} that differs from the committed one")?;
        require!(sessions.is_for_application(index), "applied entry {index}, which is not for the application")?;
        // The entry may have become part of a snapshot since the application got it.
        require!(log.holds(index, Some(entry)), "applied entry {index}, which is not durable on this node")
    }

    /// Checks the state of an application that has applied entry `index`.
    pub(crate) fn check_state(&mut self, index: u64, state: u64) -> CheckResult {
        let first = *self.states.entry(index).or_insert(state);
        require!(first == state, "differs from the other nodes after entry {index}")
    }

    pub(crate) fn check_save(&mut self, index: u64, state: u64, bytes: &[u8]) -> CheckResult {
        let image = digest(0, bytes);
        let is_same = self.state_after(index) == state && *self.saved_bytes.entry(index).or_insert(image) == image;
        require!(is_same, "saved a state that differs from the one after entry {index}")
    }

    /// Checks a restored state on a node whose snapshot ends at entry `end`.
    pub(crate) fn check_restore(&mut self, node: usize, index: u64, (state, bytes): Restored, end: u64) -> CheckResult {
        let before = std::mem::replace(&mut self.last_applied[node], index);
        require!(index > before, "restored the state after entry {index}, although it had applied entry {before}")?;
        require!(index <= end, "restored the state after entry {index}; its newest snapshot ends at entry {end}")?;
        let is_same = state == Some(self.state_after(index)) && self.saved_bytes.get(&index) == Some(&digest(0, bytes));
        require!(is_same, "restored a state that differs from the saved one after entry {index}")
    }

    fn state_after(&self, index: u64) -> u64 {
        self.states.range(..=index).next_back().map_or(0, |(_, &state)| state)
    }
}
