//! Stubs for `versions.rs` and `version_space.rs` without the feature `versions`: a leader puts no
//! capabilities into the log.

use quoring_ring::{HEADER, Header};

use crate::base::capabilities::Capabilities;
use crate::base::types::NodeId;
use crate::raft::Raft;
use crate::raft::replication::progress::Progress;

#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default)]
pub(super) struct RecentReports {}

impl Raft<'_> {
    pub(crate) const fn tick_capabilities(&mut self) {}

    pub(crate) const fn may_raise_version(_header: &Header) -> bool {
        false
    }

    pub(crate) const fn spares_followers(&self) -> bool {
        true
    }

    pub(crate) fn fits_first_no_op(&self) -> bool {
        self.fits_commands(HEADER)
    }

    pub(crate) fn fits_second_no_op(&self) -> bool {
        self.fits_commands(HEADER)
    }

    pub(crate) const fn tick_full_followers(&mut self) {}

    pub(crate) const fn stays_full(&self, _peer: &Progress) -> bool {
        false
    }

    pub(crate) const fn count_report(&mut self, _peer: NodeId) {}

    pub(crate) const fn must_report_again(&self, _peer: NodeId) -> bool {
        false
    }

    pub(super) const fn with_command_version(&self, capabilities: Capabilities) -> Capabilities {
        capabilities
    }

    pub(super) const fn wanted_capabilities(&self) -> Capabilities {
        Capabilities::NONE
    }
}
