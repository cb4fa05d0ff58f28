//! Enabling session protection.

use quoring_core::Duration;

use super::Committed;
use crate::asynchronous::Platform;

impl<P: Platform> Committed<'_, P> {
    /// Protects each session for `grace` after it was opened or used.
    /// [`Node::session`](crate::Node::session) waits while a new session would evict a protected
    /// one, so a burst of clients cannot evict each other's sessions.
    ///
    /// 1. Call it on all nodes before the first step. Choose two election timeouts plus the longest
    ///    pause of a client, so that a session outlasts a leader change.
    /// 2. Make each client back off for a random time before it retries, so that they do not all
    ///    retry together. Double the range after each failure, for example from 20 to 640 ms.
    /// 3. Have a client call [`Session::release`](crate::Session::release) when it is done.
    ///    Otherwise only about `SESSIONS` new clients are admitted per `grace` period.
    ///
    /// At most `CLIENTS` calls wait on a node, and further ones get `Refused::TooManyPending`. The
    /// oldest sessions can still be evicted early if there are fewer than four for each member, or
    /// if the future of `Node::session` is dropped while its request is on the way.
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
