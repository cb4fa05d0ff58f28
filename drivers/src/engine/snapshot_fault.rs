//! Why the last snapshot was not stored. The node reports it while its log still has space for
//! commands.

use core::sync::atomic::{AtomicU8, Ordering};

use quoring_core::Wait;

/// The outcome of the last snapshot, which all tasks may read and set.
pub(crate) struct SnapshotFault(AtomicU8);

const NONE: u8 = 0;
const TOO_LARGE: u8 = 1;
const NOT_WRITTEN: u8 = 2;

impl SnapshotFault {
    pub(crate) const fn new() -> Self {
        Self(AtomicU8::new(NONE))
    }

    pub(crate) fn note_too_large(&self) {
        self.0.store(TOO_LARGE, Ordering::Relaxed);
    }

    pub(crate) fn note_not_written(&self) {
        self.0.store(NOT_WRITTEN, Ordering::Relaxed);
    }

    pub(crate) fn clear(&self) {
        self.0.store(NONE, Ordering::Relaxed);
    }

    /// Returns whether the last state fitted. If not, the logs of all nodes are filling up.
    pub(crate) fn state_fits(&self) -> bool {
        self.0.load(Ordering::Relaxed) != TOO_LARGE
    }

    /// Returns what the node waits for: this fault, unless the core has a more urgent `wait`.
    pub(crate) fn or_wait(&self, wait: Option<Wait>) -> Option<Wait> {
        match (self.0.load(Ordering::Relaxed), wait) {
            (TOO_LARGE, None | Some(Wait::Log | Wait::Members { .. } | Wait::Followers { .. })) => {
                Some(Wait::SmallerState)
            }
            (NOT_WRITTEN, None) => Some(Wait::SnapshotRetry),
            _ => wait,
        }
    }
}
