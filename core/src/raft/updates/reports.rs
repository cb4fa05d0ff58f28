//! A leader's state about the capabilities of its peers. `capabilities.rs` writes it, after
//! `become_leader` has reset it.

use core::num::NonZeroU64;

#[cfg(feature = "versions")]
use crate::{Duration, Instant, LogIndex, NodeId, NodeSet};

/// A leader's state about the reports of its peers.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default)]
pub(crate) struct Reports {
    round: Option<NonZeroU64>,
    #[cfg(feature = "versions")]
    entry: LogIndex,
    #[cfg(feature = "versions")]
    recent: NodeSet,
    /// When the recent reports become too old.
    #[cfg(feature = "versions")]
    expire_at: Instant,
}

impl Reports {
    /// Lets the peers report their features in this read round, unless an earlier one serves.
    pub(crate) fn expect_in(&mut self, round: u64) {
        self.round = self.round.or(NonZeroU64::new(round));
    }

    pub(crate) const fn forget_round(&mut self) {
        self.round = None;
    }

    /// Returns the read round in which the peers report their features, once a client needs them.
    pub(crate) fn round(&self) -> Option<u64> {
        self.round.map(NonZeroU64::get)
    }
}

#[cfg(feature = "versions")]
impl Reports {
    pub(crate) const fn count(&mut self, peer: NodeId) {
        self.recent.insert(peer);
    }

    /// Forgets the recent reports if they are too old or `are_useless`. The next ones count for
    /// `timeout`.
    pub(crate) fn expire(&mut self, now: Instant, timeout: Duration, are_useless: bool) {
        if are_useless || now > self.expire_at {
            (self.recent, self.expire_at) = (NodeSet::EMPTY, now + timeout);
        }
    }

    pub(crate) const fn record_in(&mut self, entry: LogIndex) {
        self.entry = entry;
    }

    /// Returns the entry with the capabilities of all members that this leader has appended.
    pub(crate) const fn entry(&self) -> LogIndex {
        self.entry
    }

    /// Returns the peers whose reports are recent enough for such an entry.
    pub(crate) const fn recent(&self) -> NodeSet {
        self.recent
    }
}
