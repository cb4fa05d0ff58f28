//! A leader's state about the capabilities of its peers.

use core::num::NonZeroU64;

#[cfg(feature = "versions")]
use crate::{Duration, Instant, LogIndex, NodeSet};

/// A leader's state about the reports of its peers.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default)]
pub(crate) struct Reports {
    /// The read round in which the peers report their features, once a client needs them.
    pub(super) round: Option<NonZeroU64>,
    /// The entry with the capabilities of all members that this leader has appended.
    #[cfg(feature = "versions")]
    pub(super) entry: LogIndex,
    /// The peers whose reports are recent enough for such an entry.
    #[cfg(feature = "versions")]
    pub(super) recent: NodeSet,
    /// When the recent reports become too old.
    #[cfg(feature = "versions")]
    expire_at: Instant,
}

#[cfg(feature = "versions")]
impl Reports {
    /// Forgets the recent reports if they are too old or `are_useless`. The next ones count for
    /// `timeout`.
    pub(super) fn expire(&mut self, now: Instant, timeout: Duration, are_useless: bool) {
        if are_useless || now > self.expire_at {
            self.recent = NodeSet::EMPTY;
            self.expire_at = now + timeout;
        }
    }
}
