//! Which leader has appended each entry, and when.

use std::collections::BTreeMap;

use quoring::Instant;
use quoring::status::{EntryId, LogIndex, Term};
use quoring::testing::NodeView;

#[derive(Clone, Copy, Debug)]
pub(super) struct Origin {
    pub(super) board: usize,
    pub(super) term: Term,
    /// The start of the cycle that has appended the entry.
    pub(super) time: Instant,
}

/// The leader of a term, its log at the election, and the times of its own entries.
struct Reign {
    board: usize,
    inherited: EntryId,
    times: Vec<Instant>,
}

#[derive(Default)]
pub(super) struct Origins(BTreeMap<Term, Reign>);

impl Origins {
    /// Notes a cycle of a leader. Returns whether its term is new.
    pub(super) fn note_leader(&mut self, board: usize, now: Instant, node: &NodeView) -> bool {
        let is_new = !self.0.contains_key(&node.status.term);
        let reign = self.0.entry(node.status.term).or_insert(Reign { board, inherited: node.inherited, times: vec![] });
        reign.times.resize((node.status.last.0 - reign.inherited.index.0) as usize, now);
        is_new
    }

    /// Returns the term of the newest leader.
    pub(super) fn last_term(&self) -> Term {
        self.0.keys().next_back().copied().unwrap_or_default()
    }

    /// Returns the origin of an entry that is committed in `term`; `None` if its leader has lost
    /// power before the end of that cycle.
    pub(super) fn of(&self, index: LogIndex, term: Term) -> Option<Origin> {
        let (mut term, mut reign) = self.0.range(..=term).next_back()?;
        while index <= reign.inherited.index {
            (term, reign) = self.0.get_key_value(&reign.inherited.term)?;
        }
        let time = *reign.times.get((index.0 - reign.inherited.index.0 - 1) as usize)?;
        Some(Origin { board: reign.board, term: *term, time })
    }
}
