//! Stubs for `time.rs` without the feature `time`: entries have no stamps.

use crate::base::types::Instant;
use crate::raft::Raft;

#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default)]
pub(crate) struct ClusterClock {}

impl ClusterClock {
    pub(crate) const fn start(&mut self, _now: Instant) {}

    pub(crate) const fn hear_leader(&mut self, _now: Instant) {}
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
}
