//! The members according to the log, in builds without the feature `membership`. The functions are
//! those of `membership.rs`.

use crate::base::members::Members;
use crate::base::types::{LogIndex, NodeId};

/// The cluster members. They never change.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default)]
pub struct FixedMembers(Members);

impl FixedMembers {
    pub(crate) const fn after(_: LogIndex, members: Members) -> Self {
        Self(members)
    }

    pub(crate) const fn or_first(self, first: Members) -> Self {
        if self.0.voters.is_empty() { Self(first) } else { self }
    }

    pub(crate) const fn members(&self) -> &Members {
        &self.0
    }

    pub(crate) const fn index(&self) -> LogIndex {
        LogIndex::ZERO
    }

    pub(crate) const fn previous_index(&self) -> LogIndex {
        LogIndex::ZERO
    }

    pub(crate) const fn ends_change(&self) -> bool {
        false
    }

    pub(crate) const fn has_removed(&self, _: NodeId) -> bool {
        false
    }

    pub(crate) const fn at(&self, _: LogIndex) -> Option<Members> {
        Some(self.0)
    }

    pub(crate) const fn append(&mut self, _: LogIndex, members: Members) {
        self.0 = members;
    }

    pub(crate) const fn truncate(&mut self, _: LogIndex) {}
}
