//! A session that its client can resume, after a restart or on another node.
//!
//! # Guarantee
//! The first command of a resumed session is a *repeat*: an attempt before the resumption may have
//! stored it. A refusal covers that attempt, too. Only [`Refused::TooManyPending`] does not, and
//! keeps the number for the same command.
//!
//! # Protocol
//! A repeat that this node refuses or withdraws is lost. But a client that resumes its session for
//! each command should still learn that the application rejects one:
//!
//! ```text
//!   Expected --> Sending --(1)--> Probing --(2)--> Inquiring --(3)--> None
//!      ^-----------'
//!      the node has no place
//! ```
//!
//! 1. The leader rejects the repeat. So it also rejects an earlier attempt that is still on its
//!    way, and no other leader takes a message of its term. This node is not asked, because its
//!    firmware may be another one.
//! 2. A probe is applied. No inquiry from before the resumption can be taken for the next one then.
//! 3. An inquiry has the response, if the command was in the log. Otherwise the command is refused,
//!    or lost if the term has changed meanwhile.

use core::mem;

use quoring_core::{Inquiry, Instant, Lost, Planted, Refused, Rejection, Response, Term};
use quoring_ring::continue_crc32c;

use super::error::lost;
use super::submission::{Submission, has_passed};
use super::{ClientSession, Command, ProposeError, SessionId, SessionStep};
use crate::engine::{Core, has_fault};

/// A session whose first command may be a repeat.
pub(crate) struct ResumableSession {
    pub(crate) session: ClientSession,
    repeat: Repeat,
}

/// The progress of the repeat.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Repeat {
    /// The session was opened here, or the repeat has ended.
    None,
    /// The next command is the repeat, if it has this checksum or none is known yet.
    Expected(Option<u32>),
    /// The repeat is in flight. This is its checksum.
    Sending(u32),
    /// The leader of this term has rejected the repeat.
    Probing(Term, Rejection),
    /// The probe after that rejection was applied.
    Inquiring(Term, Rejection),
}

impl ResumableSession {
    pub(crate) const CLOSED: Self = Self { session: ClientSession::CLOSED, repeat: Repeat::None };

    pub(crate) const fn resume(id: SessionId, next: u32) -> Self {
        // Request 0 would open a session, and its response would be taken for that of the command.
        let next = if next == 0 { 1 } else { next };
        Self { session: ClientSession::open(id, next), repeat: Repeat::Expected(None) }
    }

    /// Refuses a command that is too large for any log of the cluster.
    pub(crate) fn check_size(raft: &Core<'_>, command: &[u8]) -> Result<(), Refused> {
        let limit = raft.request_limit();
        if command.len() > limit { Err(Refused::TooLarge { limit }) } else { Ok(()) }
    }

    /// Begins the next command of an open session, and gives up the one before.
    ///
    /// # Errors
    /// The command is too large for any log of the cluster, or the session has no more numbers.
    pub(crate) fn begin_command(&mut self, raft: &Core<'_>, command: &[u8]) -> Result<(), ProposeError> {
        Self::check_size(raft, command)?;
        self.session.begin_command()?;
        let Repeat::Expected(expected) = mem::replace(&mut self.repeat, Repeat::None) else { return Ok(()) };
        let checksum = continue_crc32c(raft.config().crc, 0, command);
        if expected.is_some_and(|expected| expected != checksum) {
            // The client has given the repeat up. With its number, this command could get its
            // response.
            return Ok(self.session.begin_command()?);
        }
        self.repeat = Repeat::Sending(checksum);
        self.session.skip_check();
        Ok(())
    }

    /// Sends the request as far as is possible now. `command` is the same in each call.
    ///
    /// # Errors
    /// The request has ended.
    pub(crate) fn poll(&mut self, raft: &mut Core<'_>, now: Instant, command: Command<'_>) -> Result<(), ProposeError> {
        let sent = if self.is_settling() { Command::NONE } else { command };
        let Err(error) = self.session.poll(raft, now, sent) else { return Ok(()) };
        let ProposeError::Refused(refused) = error else { return Err(error) };
        let (Refused::Rejected(rejection), Repeat::Sending(_)) = (refused, self.repeat) else {
            return Err(self.refuse(refused));
        };
        if has_fault(raft, Planted::RejectStored) {
            return Err(error);
        }
        self.repeat = Repeat::Probing(raft.term(), rejection);
        self.session.begin_settling(Submission::PROBE);
        self.poll(raft, now, command)
    }

    /// Handles the outcome of the awaited request. Returns the result of the call, if it has ended.
    pub(crate) fn handle_outcome(
        &mut self,
        raft: &Core<'_>,
        outcome: Result<Response, Lost>,
    ) -> Option<Result<Response, ProposeError>> {
        let reported = outcome.as_ref().map_err(|lost| *lost);
        if self.session.handle_outcome(reported) == SessionStep::Unsent {
            return None;
        }
        match (self.repeat, outcome) {
            (Repeat::Probing(term, rejection), _) if has_passed(reported) => {
                self.repeat = Repeat::Inquiring(term, rejection);
                self.session.begin_settling(Submission::new(Inquiry::Odd.about(self.session.request)));
                None
            }
            (Repeat::Inquiring(term, rejection), Err(Lost::NotStored)) if term == raft.term() => {
                self.repeat = Repeat::None;
                Some(Err(self.refuse(Refused::Rejected(rejection))))
            }
            (Repeat::Inquiring(..), Err(Lost::NotStored)) => Some(Err(Lost::LeadershipLost.into())),
            _ => Some(outcome.map_err(ProposeError::Lost)),
        }
    }

    /// Withdraws the command, and returns its error; `None` if it has left this node.
    pub(crate) fn withdraw(&mut self) -> Option<ProposeError> {
        let is_withdrawn = self.session.withdraw(Refused::Canceled);
        is_withdrawn.then(|| self.refuse(Refused::Canceled))
    }

    /// Ends a request that no attempt of this call has stored, and returns its error.
    pub(crate) fn refuse(&mut self, refused: Refused) -> ProposeError {
        let error = match (self.repeat, refused) {
            (Repeat::None, _) => refused.into(),
            (Repeat::Sending(checksum), Refused::TooManyPending) => {
                self.repeat = Repeat::Expected(Some(checksum));
                refused.into()
            }
            _ => lost(refused).into(),
        };
        self.session.fail(error);
        error
    }

    /// Returns whether a probe or an inquiry has taken the place of a rejected repeat.
    const fn is_settling(&self) -> bool {
        matches!(self.repeat, Repeat::Probing(..) | Repeat::Inquiring(..))
    }
}
