//! The commit index in the log, which lets a follower with a full log free it after a restart.
//!
//! Raft keeps the commit index in RAM, so after a restart of all nodes, only the entries in a
//! snapshot are known to be committed. The new leader commits the others together with its no-op
//! (Raft paper, figure 8). A follower without space for all of them would never get that no-op, and
//! could save no snapshot either.
//!
//! ```text
//!                              stored commit index
//!   leader     snapshot | 1 1 1 1 1 1 1 1 1 | 1 1 2
//!   follower   snapshot | 1 1 1 1 1 full
//! ```
//!
//! So a node writes its commit index to a vote record whenever its log has grown by a *step*. A
//! follower then needs space only for one step, and for the entries that were not committed.
//!
//! # Why this is safe
//! Only a leader uses the index. Its term is no earlier than that of the record, so it has the
//! committed entries (leader completeness). If the record is lost, the node merely knows less, so
//! nothing waits for it.
//!
//! After a rescue, the same index can stand for another entry. So the record names only entries
//! that are durable on this node, and the node writes the index 0 before it empties its log.

use quoring_ring::HEADER;

use crate::base::types::LogIndex;
use crate::raft::Raft;

/// The bytes of a step with a small ring. Shorter steps would add to the wear of the flash.
const STEP: usize = 4096;

/// The commit index that the log has.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default)]
pub(crate) struct StoredCommit {
    /// The index in the newest vote record that has one; 0 for none.
    index: LogIndex,
    /// The bytes by which the log has grown since. After a start, the whole log counts.
    growth: usize,
}

impl StoredCommit {
    pub(crate) const fn index(&self) -> LogIndex {
        self.index
    }
}

impl Raft<'_> {
    /// Takes over the commit index that the log records, at startup.
    pub(crate) fn restore_commit(&mut self, index: LogIndex) {
        self.state.stored_commit.index = index.min(self.last());
    }

    /// Records that the log has grown by `bytes`.
    pub(crate) fn count_growth(&mut self, bytes: usize) {
        let growth = self.state.stored_commit.growth.saturating_add(bytes);
        self.state.stored_commit.growth = growth.min(self.state.store.used());
        if self.state.stored_commit.growth >= self.step() {
            self.write_commit();
        }
    }

    /// Returns the bytes of a step. A whole ring of entries may be uncommitted anyway, so only a
    /// small log needs shorter steps than that.
    fn step(&self) -> usize {
        self.ring.capacity().max(STEP).min(self.state.store.capacity() / 4)
    }

    /// Writes the commit index, if the store lacks it and has space for it.
    #[cold]
    fn write_commit(&mut self) {
        let index = self.committed().min(self.state.durable);
        let is_new = index > self.state.stored_commit.index && index > self.covered().index;
        if is_new && self.fits_commands(2 * HEADER) {
            self.store_commit(index);
        }
    }

    /// Makes sure that the log has no commit index. Returns `false` if the ring has no space for
    /// that record.
    pub(crate) fn cancel_stored_commit(&mut self) -> bool {
        self.state.stored_commit.index == LogIndex::ZERO || self.store_commit(LogIndex::ZERO)
    }

    /// Appends a vote record with this commit index, and returns whether there was space.
    fn store_commit(&mut self, index: LogIndex) -> bool {
        let is_appended = self.append_vote(Some(index));
        if is_appended {
            self.state.stored_commit.index = index;
            self.state.stored_commit.growth = 0;
        }
        is_appended
    }

    /// Lets a leader commit what it knew to be committed before its restart.
    ///
    /// A node does not do so at startup. If a command resets each node that applies it, a board
    /// would then not even run by itself, for instance to receive corrected firmware.
    pub(super) fn commit_stored(&mut self) {
        if self.state.stored_commit.index > self.committed() {
            self.commit_as_leader(self.state.stored_commit.index);
        }
    }
}
