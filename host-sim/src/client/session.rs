//! Clients that submit commands in a session: one at a time, through any node. The client repeats a
//! command under the same number until it is answered, and the cluster applies it once.
//!
//! ```text
//!   no session --OpenSession--> open --command--> answered, or sent again
//!       ^                        |
//!       '------ expired ---------'
//! ```
//! If the session expires, the client reads how many of its commands took effect.

use quoring::SessionId;

use super::{Client, REQUEST_TIMEOUT, Verdict};
use crate::node::{Command, Query, Reply, RequestBody, RequestOutcome, Route, SubmitMode};
use crate::{Action, Checker};

/// A client's session, if it is open, and its current command.
#[derive(Default)]
pub(crate) struct ClientSession {
    id: Option<SessionId>,
    /// The number of the newest command, counted from 1.
    number: u32,
    /// Whether that command is not complete yet.
    is_pending: bool,
    /// The reply to it, if it is repeated to check that the reply stays the same.
    first_response: Option<Option<Reply>>,
    /// Whether the client must find out with a read if it took effect.
    is_outcome_unknown: bool,
}

impl Client {
    /// Sends the command at this position, or the request that must come before it.
    pub(super) fn send_in_session(&mut self, position: usize) {
        let (node, cancel_after) = (self.node, self.draw_cancel().or(Some(REQUEST_TIMEOUT)));
        if self.session.is_outcome_unknown {
            let read = RequestBody::Read(Query::CommandCount(self.id), self.begin_read());
            return self.send(position, node, read, cancel_after);
        }
        let invalid_command = self.draw_invalid_command(Route::Session);
        let Some(session) = self.session.id else {
            return self.send(position, node, RequestBody::OpenSession, cancel_after);
        };
        let apply = |number, command| RequestBody::Apply(SubmitMode::Session { session, number }, command);
        if !std::mem::replace(&mut self.session.is_pending, true) {
            self.session.number += 1;
            if let Some(command) = invalid_command {
                self.send_unawaited(node, apply(self.session.number, command));
                self.session.number += 1;
            }
        }
        // If the client may repeat the command at a plain node, the application must recognize it.
        let route = if self.world.variant.has_plain_nodes() { Route::Proposal } else { Route::Session };
        let command = Command::with_route(&self.window[position].command, route).into();
        self.send(position, node, apply(self.session.number, command), cancel_after);
    }

    pub(super) fn receive_in_session(&mut self, position: usize, outcome: RequestOutcome) -> Verdict {
        let (sequence, elections) = (self.window[position].sequence, self.window[position].elections);
        let reopens = self.prng.chance(self.world.rates.reopen);
        let (other, pause) = (self.any_node(), self.prng.between(100, 20_000));
        let repeats = self.prng.chance(self.world.rates.reopen);
        if self.session.is_outcome_unknown {
            let effects = self.end_read(self.reads_begun, outcome);
            self.session.is_outcome_unknown = effects.is_none();
            if effects > Some(sequence.into()) {
                return Verdict::Done(None);
            }
            self.node = other;
            return Verdict::Again(if effects.is_some() { 0 } else { pause });
        }
        let (world, id, session) = (&self.world, self.id, &mut self.session);
        match outcome {
            RequestOutcome::SessionOpened(id) => {
                *session = ClientSession { id: Some(id), ..ClientSession::default() };
                return Verdict::Again(0);
            }
            RequestOutcome::Applied(reply) => {
                match session.first_response.take() {
                    Some(first) if first == reply => world.count_action(Action::SessionRepeats),
                    Some(first) => {
                        let what = format_args!("of client {id} was answered with {first:?}, then {reply:?}");
                        world.report(Checker::Sessions, None, format_args!("command {sequence} {what}"));
                    }
                    None if repeats => {
                        (session.first_response, self.node) = (Some(reply), other);
                        return Verdict::Again(0);
                    }
                    None => {}
                }
                session.is_pending = false;
                if reopens {
                    (session.id, self.node) = (None, other);
                }
                if elections > 0 && elections != world.checkers.borrow().election.count() {
                    world.count_action(Action::SessionRetries);
                }
                return Verdict::Done(reply);
            }
            RequestOutcome::SessionExpired => {
                // A read is necessary even if the client sent the command only once. The node may
                // have submitted it twice, and may have missed that the first one was applied.
                (session.id, session.is_outcome_unknown) = (None, session.first_response.is_none());
                return session.first_response.take().map_or(Verdict::Again(0), Verdict::Done);
            }
            RequestOutcome::Busy | RequestOutcome::Refused => {}
            _ => self.node = other,
        }
        Verdict::Again(pause)
    }
}
