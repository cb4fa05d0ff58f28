//! Clients that submit commands in a session: one at a time, through any node.
//!
//! ```text
//!   no session --OpenSession--> open --command--> answered, refused, or sent again
//!       ^                        |
//!       '------ expired ---------'
//! ```
//! The client keeps its `Session` after a response or a refusal. It resumes the session if it goes
//! to another node, or repeats a command whose outcome it does not know. If the session expires,
//! the client reads how many of its commands took effect.

use std::rc::Rc;

use quoring::client::SessionId;

use super::{Client, Verdict};
use crate::sim::faults::SECOND;
use crate::sim::node::{Command, Query, Reply, RequestBody, RequestOutcome, Route, SubmitMode};
use crate::{Action, Checker};

/// A client's session, if it is open, and its current command.
#[derive(Default)]
pub(crate) struct ClientSession {
    id: Option<SessionId>,
    /// The number of the current command, or of the next one. It is counted from 1.
    number: u32,
    /// The node that has the client's `Session`, if the next call may use that.
    kept_at: Option<usize>,
    /// The command that has this number, with its ticket.
    current: Option<Rc<[u8]>>,
    /// Whether that is an invalid one, which comes before the command in the window.
    is_invalid: bool,
    /// The reply to it, if it is repeated to check that the reply stays the same.
    first_response: Option<Option<Reply>>,
    /// Whether the client must find out with a read if it took effect.
    is_outcome_unknown: bool,
}

impl ClientSession {
    /// Ends the current command, which uses up its number.
    fn advance(&mut self) {
        (self.number, self.current) = (self.number + 1, None);
    }
}

impl Client {
    /// Sends the command at this position, or the request that must come before it.
    pub(super) fn send_in_session(&mut self, position: usize) {
        let node = self.node;
        let cancel_after = self.draw_cancel().or(self.timeout_at(node));
        if self.session.is_outcome_unknown {
            let read = RequestBody::Read(Query::CommandCount(self.id), self.begin_read());
            return self.send(position, node, read, cancel_after);
        }
        let Some(session) = self.session.id else {
            self.handle += 1;
            return self.send(position, node, RequestBody::OpenSession(self.handle), cancel_after);
        };
        if self.session.kept_at.take() != Some(node) {
            self.handle += 1;
        }
        let command = self.session.current.take().unwrap_or_else(|| self.next_in_session(position));
        self.session.current = Some(Rc::clone(&command));
        let mode = SubmitMode::Session { session, number: self.session.number, handle: self.handle };
        self.send(position, node, RequestBody::Apply(mode, command), cancel_after);
    }

    /// Returns the command for a new number: the one at this position, or an invalid one.
    fn next_in_session(&mut self, position: usize) -> Rc<[u8]> {
        let invalid_command = self.draw_invalid_command();
        self.session.is_invalid = invalid_command.is_some();
        let command = invalid_command.unwrap_or_else(|| Rc::clone(&self.window[position].command));
        // A polled node cannot resume the session. The client repeats the command there with
        // another ticket, so the application must recognize it.
        let route = if self.world.variant.has_plain_nodes() { Route::Ticket } else { Route::Session };
        Command::with_route(&command, route(self.world.new_ticket())).into()
    }

    pub(super) fn receive_in_session(&mut self, position: usize, outcome: RequestOutcome) -> Verdict {
        let (other, pause) = (self.any_node(), self.prng.between(100, 20_000));
        if self.session.is_outcome_unknown {
            let effects = self.end_read(self.reads_begun, outcome);
            self.session.is_outcome_unknown = effects.is_none();
            if effects > Some(self.window[position].sequence.into()) {
                return Verdict::Done(None);
            }
            self.node = other;
            return Verdict::Again(if effects.is_some() { 0 } else { pause });
        }
        let session = &mut self.session;
        match outcome {
            RequestOutcome::SessionOpened(id) => {
                *session = ClientSession { id: Some(id), number: 1, kept_at: Some(self.node), ..Default::default() };
                return Verdict::Again(0);
            }
            RequestOutcome::Applied(_) if session.is_invalid && self.prng.below(2) == 0 => {
                // The client restarts before it has noted the response. A strict node may lead by
                // the time of the repeat.
                self.node = other;
                return Verdict::Again(if self.world.have_faults_ended.get() { 0 } else { self.prng.below(SECOND) });
            }
            RequestOutcome::Applied(_) if session.is_invalid => {
                session.advance();
                session.kept_at = Some(self.node);
            }
            RequestOutcome::Applied(reply) => return self.receive_reply(position, reply, other),
            RequestOutcome::SessionExpired => {
                // A read is necessary even if the client sent the command only once. The node may
                // have submitted it twice, and may have missed that the first one was applied.
                (session.id, session.is_outcome_unknown) = (None, session.first_response.is_none());
                session.current = None;
                return session.first_response.take().map_or(Verdict::Again(0), Verdict::Done);
            }
            RequestOutcome::Busy => session.kept_at = Some(self.node),
            RequestOutcome::Refused => self.receive_refusal(other),
            _ => {
                if session.current.is_some() && session.is_invalid && self.prng.below(2) == 0 {
                    // The client gives the command up. It may take effect until the next one does.
                    session.advance();
                }
                self.node = other;
            }
        }
        Verdict::Again(pause)
    }

    /// Handles the refusal of the current command, which must then never take effect. The client
    /// may continue at node `other`.
    ///
    /// Only a refusal that the client still waits for promises that. A call that it has given up
    /// may run late on an old `Session`, which knows nothing of the resumed one.
    fn receive_refusal(&mut self, other: usize) {
        if let Some(ticket) = self.session.current.take().and_then(|command| Command::ticket(&command)) {
            self.world.check(Checker::Sessions, self.node, |checkers| checkers.submissions.check_refusal(ticket));
        }
        self.session.kept_at = Some(self.node);
        if self.prng.below(4) == 0 {
            self.node = other;
        }
    }

    /// Handles the response to the command at this position. The client may move to node `other`.
    fn receive_reply(&mut self, position: usize, reply: Option<Reply>, other: usize) -> Verdict {
        let (sequence, elections) = (self.window[position].sequence, self.window[position].elections);
        let (world, id, session) = (&self.world, self.id, &mut self.session);
        match session.first_response.take() {
            Some(first) if first == reply => world.count_action(Action::SessionRepeats),
            Some(first) => {
                let what = format_args!("of client {id} was answered with {first:?}, then {reply:?}");
                world.report(Checker::Sessions, None, format_args!("command {sequence} {what}"));
            }
            None if self.prng.chance(world.rates.reopen) => {
                (session.first_response, self.node) = (Some(reply), other);
                return Verdict::Again(0);
            }
            None => {}
        }
        session.advance();
        session.kept_at = Some(self.node);
        if self.prng.chance(world.rates.reopen) {
            (session.id, self.node) = (None, other);
        }
        if elections > 0 && elections != world.checkers.borrow().election.count() {
            world.count_action(Action::SessionRetries);
        }
        Verdict::Done(reply)
    }
}
