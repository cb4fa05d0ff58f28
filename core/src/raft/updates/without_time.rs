//! Stubs for `time.rs` and `time_refresh.rs` without the feature `time`: entries have no stamps.

use crate::base::node_set::NodeSet;
use crate::base::types::{Instant, NodeId};
use crate::raft::Raft;
use crate::wire::ReadIndexRequest;

#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default)]
pub(crate) struct ClusterClock {}

impl ClusterClock {
    pub(crate) const fn start(&mut self, _now: Instant) {}

    pub(crate) const fn note_entries(&mut self, _now: Instant) {}
}

impl Raft<'_> {
    #[cfg(feature = "versions")]
    pub(super) const fn wanted_time(&self) -> crate::Capabilities {
        crate::Capabilities::NONE
    }

    pub(super) const fn update_clock(&mut self) {}

    pub(crate) const fn reset_stamps(&mut self) {}

    pub(crate) const fn stamp(&mut self) {}

    pub(crate) const fn pass_stamp(&mut self) {}

    pub(crate) const fn timer_deadline(&self) -> Option<Instant> {
        None
    }

    pub(crate) const fn tick_timer(&mut self) {}

    pub(crate) const fn tick_refresh(&mut self) {}

    pub(crate) const fn refresh_time(&mut self, _peers: NodeSet) {}

    pub(crate) const fn note_incarnation(&mut self, _from: NodeId, _read: &ReadIndexRequest) {}

    pub(crate) const fn ask_for_refresh(&mut self) {}

    pub(crate) const fn lacks_time(&self, _waits_since: Instant) -> bool {
        false
    }
}
