//! Linearizable reads on any node (Raft thesis, section 6.4).

use quoring_core::{Instant, LogIndex, ReadRound, Refused};

use crate::engine::Core;

/// The progress of a read.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Read {
    /// It was not polled yet.
    Begin,
    /// The leader confirms its leadership with a quorum.
    Round(ReadRound),
    /// The application must reach this index.
    Index(LogIndex),
}

impl Read {
    /// A read that only waits until the node has recovered and restored its newest snapshot.
    pub(crate) const RECOVERED: Self = Self::Index(LogIndex::ZERO);

    /// Returns the read index when the application has reached it, or the reason for a failure.
    pub(crate) fn poll(&mut self, raft: &mut Core<'_>, now: Instant) -> Option<Result<LogIndex, Refused>> {
        if let Self::Begin = self {
            match raft.begin_read(now) {
                Ok(round) => *self = Self::Round(round),
                Err(error) => return Some(Err(error)),
            }
        }
        if let Self::Round(round) = *self {
            match raft.poll_read(round)? {
                Ok(index) => *self = Self::Index(index),
                Err(error) => return Some(Err(error)),
            }
        }
        let Self::Index(index) = *self else { return None };
        if self.is_applied(raft) {
            return Some(Ok(index));
        }
        if raft.is_halted() {
            return Some(Err(Refused::Halted));
        }
        // A node that was removed gets no more entries. Nor can others tell when they will get one.
        (index > LogIndex::ZERO && raft.leader().is_none()).then_some(Err(Refused::NoLeader))
    }

    /// Returns whether the application has reached the [target](Self::target).
    pub(crate) fn is_applied(&self, raft: &Core<'_>) -> bool {
        self.target(raft).is_some_and(|target| raft.applied() >= target)
    }

    /// Returns the entry that the application must reach, once that is known. While it restores a
    /// snapshot, its state is incomplete, so the read waits for that, too.
    pub(crate) fn target(&self, raft: &Core<'_>) -> Option<LogIndex> {
        let Self::Index(index) = *self else { return None };
        Some(raft.consistent_at().max(index))
    }
}
