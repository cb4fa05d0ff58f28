//! The entry for which reads wait.

use core::num::NonZeroU64;

use quoring_core::LogIndex;

use crate::engine::Core;
use crate::engine::clients::Read;

/// The lowest index at which a waiting read can finish.
#[derive(Debug, Default)]
pub(crate) struct ReadTarget {
    index: Option<NonZeroU64>,
}

impl ReadTarget {
    /// Notes the index that a pending read waits for, if that is known.
    pub(crate) fn watch(&mut self, read: &Read, raft: &Core<'_>) {
        let Some(target) = read.target(raft) else { return };
        // No read waits for index 0, which is always applied.
        self.index = NonZeroU64::new(self.index.map_or(target.0, |lowest| lowest.get().min(target.0)));
    }

    /// Returns whether a read waits for an index.
    pub(crate) const fn is_set(&self) -> bool {
        self.index.is_some()
    }

    /// Returns whether the application has reached the target at `index`, and then clears the
    /// target. The reads that must wait longer set it again.
    pub(crate) fn take_reached(&mut self, index: LogIndex) -> bool {
        let is_reached = self.index.is_some_and(|target| target.get() <= index.0);
        if is_reached {
            self.index = None;
        }
        is_reached
    }
}
