//! The protection of sessions, as the application switches it on.

use quoring_core::Duration;

use super::Committed;
use crate::asynchronous::Platform;

impl<P: Platform> Committed<'_, P> {
    /// Protects each session for the time `grace` after it was opened or used. While a new session
    /// would end a protected one, [`Node::session`](crate::Node::session) waits. So a crowd of
    /// clients cannot take each other's sessions away.
    ///
    /// Call it on all nodes before the first step. Choose a time within which a client repeats a
    /// command after its node has failed. [Clients](crate::guide::clients) has the steps.
    ///
    /// At most `CLIENTS` calls wait on a node, and further ones get `Refused::TooManyPending`. The
    /// oldest sessions can still end early if there are fewer than four for each member, or if the
    /// future of `Node::session` is dropped while its request is on the way.
    pub fn protect_sessions(&mut self, grace: Duration) {
        self.applier.protects_sessions = grace > Duration::ZERO;
        self.shared.with(|state| state.session_guard.grace = grace);
    }

    /// Notes that a snapshot has replaced the sessions.
    pub(super) fn note_restored_sessions(&self) {
        if self.applier.protects_sessions {
            let now = self.shared.now();
            self.shared.with(|state| state.session_guard.restore(now, self.applier.sessions()));
        }
    }
}
