//! Membership changes (Raft paper, section 6).

use quoring_core::{Instant, Members, MembersError, Refused};

use crate::engine::Core;

#[derive(Clone, Copy, Debug)]
pub(crate) struct ChangeOfMembers {
    target: Members,
    has_begun: bool,
}

impl ChangeOfMembers {
    pub(crate) const fn new(target: Members) -> Self {
        Self { target, has_begun: false }
    }

    /// Returns the result when the new members are in force, or the change has failed.
    pub(crate) fn poll(&mut self, raft: &mut Core<'_>, now: Instant) -> Option<Result<(), MembersError>> {
        if !self.has_begun {
            match raft.set_members(now, &self.target) {
                Ok(()) => self.has_begun = true,
                Err(MembersError::Refused(Refused::Busy)) => return None,
                Err(error) => return Some(Err(error)),
            }
        }
        raft.poll_members(&self.target)
    }

    pub(crate) const fn target(&self) -> &Members {
        &self.target
    }

    pub(crate) const fn has_begun(&self) -> bool {
        self.has_begun
    }
}
