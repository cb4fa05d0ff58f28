//! The entries of sessions: each request reaches the application at most once.

#[cfg(feature = "session-guard")]
use quoring_core::Duration;
use quoring_core::sessions::RequestAction;
use quoring_core::{Planted, RequestId, Response};
use quoring_ring::Kind;

use super::{Committed, Outcome};
#[cfg(feature = "session-guard")]
use crate::clock::Clock;
use crate::engine::Halt;
use crate::node::Platform;
use crate::shared::waiter_table::RequestKey;

impl<P: Platform> Committed<'_, P> {
    /// Returns what the request in the current entry leads to.
    pub(super) fn request_outcome(&mut self, request: &RequestId) -> Outcome {
        #[cfg(feature = "session-guard")]
        if request.sequence == 0 {
            self.note_session_use(request);
        }
        match self.sessions.process(self.entry.index, request) {
            RequestAction::Apply => Outcome::Apply,
            RequestAction::Respond(Ok(_)) if request.sequence > 0 && self.shared.has_fault(Planted::ApplyTwice) => {
                Outcome::Apply
            }
            RequestAction::Respond(outcome) => Outcome::Done(outcome),
            RequestAction::TooManySessions(needed) => Outcome::Halt(Halt::Sessions { needed }),
        }
    }

    /// Keeps the application's response for a repeated request, if the entry is one of a session.
    pub(super) fn record_response(&mut self, response: &Response) {
        if let Some(RequestKey { kind: Kind::Session, request }) = &self.request {
            self.sessions.record_response(self.entry.index, request, response);
            #[cfg(feature = "session-guard")]
            self.note_session_use(request);
        }
    }
}

#[cfg(feature = "session-guard")]
impl<P: Platform> Committed<'_, P> {
    /// Protects each session for the time `grace` after it was opened or used. While a new session
    /// would end a protected one, [`Node::session`](crate::Node::session) waits. So a crowd of
    /// clients cannot take each other's sessions away.
    ///
    /// Call it on all nodes before the first step. Choose a time within which a client repeats a
    /// command after its node has failed. [Clients](crate::guide::clients) has the limits.
    pub fn protect_sessions(&mut self, grace: Duration) {
        self.protects_sessions = grace > Duration::ZERO;
        self.shared.with(|state| state.session_guard.grace = grace);
    }

    /// Notes that the current entry has opened or used a session.
    fn note_session_use(&self, request: &RequestId) {
        if self.protects_sessions {
            let now = self.shared.clock.now();
            let position = self.sessions.position(request.client).unwrap_or(0);
            self.shared.with(|state| state.session_guard.note_request(now, self.entry.index, request, position));
        }
    }

    /// Notes that a snapshot has replaced the sessions.
    pub(super) fn note_restored_sessions(&self) {
        if self.protects_sessions {
            let now = self.shared.clock.now();
            self.shared.with(|state| state.session_guard.restore(now, &self.sessions));
        }
    }
}
