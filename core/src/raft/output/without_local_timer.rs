//! Stubs for `local_timer.rs` without the feature `time`. No node lacks its timer.

use crate::base::capabilities::Capabilities;
use crate::raft::Raft;
use crate::raft::replication::progress::Progress;

#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default)]
pub(super) struct FirstTimer {}

impl Raft<'_> {
    pub(super) const fn lacks_timer(&self) -> bool {
        false
    }

    pub(super) const fn has_timer(&self, _peer: &Progress) -> bool {
        true
    }

    pub(super) const fn with_timer(&self, reported: Capabilities) -> Capabilities {
        reported
    }

    pub(super) const fn count_election_for_timer(&mut self) {}

    pub(super) const fn seeks_timer(&self) -> bool {
        false
    }

    pub(super) fn is_better_active_node(&self, peer: &Progress) -> bool {
        peer.has_no_penalty()
    }
}
