//! Recurring background work of a node, which the program enables.

use quoring_core::Instant;

use crate::engine::Core;

/// A request that never ends.
pub(crate) trait Routine {
    /// Does what is possible now. It must not be polled before the time that it has last returned.
    fn poll(&mut self, raft: &mut Core<'_>, now: Instant) -> NextPoll;
}

/// When a routine is polled again.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum NextPoll {
    At(Instant),
    /// When its read or its transfer may get further.
    AfterProgress,
    /// When the role of the node or its leader has changed.
    AfterElection,
}
