//! A lock-free view of a node's progress.

use quoring_core::{LogIndex, Term};
use quoring_ring::{Position, Reader};

/// A lock-free view of a node's progress, from [`Node::watermarks`](crate::Node::watermarks). Each
/// method costs one atomic 32-bit load.
///
/// Any interrupt may use it, even one that critical sections do not mask. Such an interrupt must
/// not use the [`Node`](crate::Node) itself, and must not wake tasks.
///
/// Except for [`leading`](Self::leading), no value ever decreases: if the log is truncated, the new
/// entries take new space. Always `applied <= committed` and `flushed <= accepted`. To
/// see that in two readings, read the smaller one first: the other may grow in between.
#[derive(Clone, Debug)]
pub struct Watermarks<'a> {
    ring: Reader<'a>,
    // The last readings. The ring has only the lower 32 bits of an index.
    committed: u64,
    applied: u64,
}

impl<'a> Watermarks<'a> {
    pub(crate) const fn new(ring: Reader<'a>, committed: LogIndex, applied: LogIndex) -> Self {
        Self { ring, committed: committed.0, applied: applied.0 }
    }

    /// Returns the end of the accepted records in the log buffer.
    #[must_use]
    pub fn accepted(&self) -> Position {
        self.ring.accepted()
    }

    /// Returns the end of the durable records in the log buffer.
    #[must_use]
    pub fn flushed(&self) -> Position {
        self.ring.flushed()
    }

    /// Returns the index of the last entry that is known to be committed. Call this at least once
    /// in 2^31 entries.
    pub fn committed(&mut self) -> LogIndex {
        self.committed = self.ring.committed(self.committed);
        LogIndex(self.committed)
    }

    /// Returns the index of the last entry that the application has applied. Call this at least
    /// once in 2^31 entries.
    pub fn applied(&mut self) -> LogIndex {
        self.applied = self.ring.applied(self.applied);
        LogIndex(self.applied)
    }

    /// Returns the term in which this node is the leader; `None` if it is not.
    ///
    /// Another node may already be the leader of a later term. If an action must not happen twice,
    /// propose it as a command.
    #[must_use]
    pub fn leading(&self) -> Option<Term> {
        Some(Term(self.ring.leading())).filter(|term| *term != Term::ZERO)
    }
}
