//! The protection of sessions, as the application switches it on.

use quoring_core::Duration;

use super::Committed;
use crate::asynchronous::Platform;

impl<P: Platform> Committed<'_, P> {
    /// Protects each session for the time `grace` after it was opened or used. While a new session
    /// would end a protected one, [`Node::session`](crate::Node::session) waits. So a crowd of
    /// clients cannot take each other's sessions away.
    ///
    /// 1. Call it on all nodes before the first step. Choose two election timeouts plus the longest
    ///    pause of a client, so that a session outlasts a change of leader.
    /// 2. Let each client pause for a random time before a new attempt, so that they do not all
    ///    return together. Double the range after each failure, for instance from 20 to 640 ms.
    /// 3. Let a client that has finished call [`Session::release`](crate::Session::release).
    ///    Otherwise only about `SESSIONS` new clients are admitted within the time `grace`.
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
