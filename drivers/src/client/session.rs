//! Sessions: each command takes effect exactly once, however often it is sent (Raft thesis, section
//! 6.3).

use core::fmt;
use core::future::poll_fn;
use core::str::FromStr;
use core::task::{Context, Poll};

use quoring_core::{
    ClientId, CloseReason, CommandStatus, ForwarderState, Instant, Lost, Refused, RequestId, Response, Term,
};
use quoring_ring::Kind;

use crate::client::read::ReadBarrier;
#[cfg(feature = "session-guard")]
use crate::client::session_guard::OpenTurn;
use crate::client::{ProposeError, Waiter};
use crate::shared::waiter_table::RequestKey;
use crate::shared::{Shared, State};
use crate::{Clock, Platform};

/// A session of a client with the cluster. The cluster remembers the number of the last command
/// and its response, so a command that is sent again does not take effect again.
///
/// A session sends one command at a time. The cluster keeps a limited number of sessions: when a
/// new one needs space, the session that was used the longest time ago expires.
pub struct Session<'a, P: Platform> {
    shared: &'a Shared<'a, P>,
    id: SessionId,
    next: u32,
}

/// The id of a session in the cluster. Store its 12 bytes, or its text form `CLIENT-OPENED`: the
/// client in hexadecimal digits and the index in decimal digits.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
pub struct SessionId {
    /// The client that opened the session.
    pub client: ClientId,
    /// The index of the entry that opened the session, lower 32 bits.
    pub opened: u32,
}

/// The error for a text that is not a [`SessionId`].
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
pub struct ParseSessionIdError;

/// The last attempt to submit a request.
#[derive(Clone, Copy, Debug)]
enum Attempt {
    /// There is none, or it was lost.
    None,
    /// The request waits until this forwarder is open and has space.
    Opening(ClientId),
    /// This node appended the request to its log as the leader of this term.
    Direct(Term),
    /// This forwarder took the request, under this number.
    Forwarded(ClientId, u32),
}

/// A request that is submitted again and again until it is applied.
struct Submission<'c> {
    request: RequestId,
    command: &'c [u8],
    attempt: Attempt,
    /// Whether an earlier attempt may have stored the request.
    may_be_stored: bool,
    /// How many snapshots had been restored at the last attempt. A newer one may cover the entry,
    /// which the application then never sees.
    restores: u32,
}

impl<'a, P: Platform> Session<'a, P> {
    pub(crate) async fn open(shared: &'a Shared<'a, P>) -> Result<Self, ProposeError> {
        let session_limit = shared.sessions;
        if session_limit == 0 {
            return Err(Refused::Unsupported.into());
        }
        // A node gets a new incarnation when it has recovered. A client id from before could be one
        // that was used already.
        ReadBarrier::recovered(shared).await?;
        #[cfg(feature = "session-guard")]
        let _turn = OpenTurn::take(shared).await?;
        let client = shared.step(|state| state.raft.new_client_id());
        let response = submit(shared, RequestId { client, sequence: 0, session: session_limit }, &[]).await?;
        let opened = response.first_chunk().map_or(0, |low| u32::from_le_bytes(*low));
        Ok(Self { shared, id: SessionId { client, opened }, next: 1 })
    }

    pub(crate) const fn resume(shared: &'a Shared<'a, P>, id: SessionId, next: u32) -> Self {
        Self { shared, id, next }
    }

    /// Returns the id of the session. Store it together with
    /// [`next_sequence`](Self::next_sequence) to [resume](crate::Node::resume_session) the session
    /// on another node or after a restart.
    pub const fn id(&self) -> SessionId {
        self.id
    }

    /// Returns the number of the next command.
    pub const fn next_sequence(&self) -> u32 {
        self.next
    }

    /// Tells this node that the client has all its responses, so that a new session need not wait
    /// for this one: see [`Committed::protect_sessions`](crate::Committed::protect_sessions). The
    /// session can be resumed until it expires.
    #[cfg(feature = "session-guard")]
    pub fn release(self) {
        let waiters = self.shared.with(|state| {
            state.session_guard.release(self.id.client);
            state.waiter_list.wake_all()
        });
        waiters.wake();
    }

    /// Sends a command, again after each change of leader, until it is applied, and returns the
    /// application's response. The command takes effect at most once.
    ///
    /// Dropping the future does not withdraw the command: it may take effect until a later command
    /// of this session does. To get its response, [resume](crate::Node::resume_session) the session
    /// at the number of the command and send the same command again.
    ///
    /// # Errors
    /// See [`ProposeError`].
    pub async fn propose(&mut self, command: &[u8]) -> Result<Response, ProposeError> {
        let sequence = self.next;
        // Also if this command fails or is dropped: it may have been stored under its number.
        self.next = sequence.checked_add(1).ok_or(ProposeError::Lost(Lost::SessionExpired))?;
        let SessionId { client, opened } = self.id;
        submit(self.shared, RequestId { client, sequence, session: opened }, command).await
    }
}

/// Submits the request until it is applied, and returns the response.
async fn submit<'a, P: Platform>(
    shared: &'a Shared<'a, P>,
    request: RequestId,
    command: &[u8],
) -> Result<Response, ProposeError> {
    let slot = shared.with(|state| {
        if state.raft.is_halted() {
            return Err(Refused::Halted);
        }
        let slot = state.waiter_table.free_slot().ok_or(Refused::TooManyPending)?;
        state.waiter_table.wait_for_request(slot, RequestKey { kind: Kind::Session, request });
        Ok(slot)
    })?;
    let waiter = Waiter { shared, slot };
    let mut submission = Submission { request, command, attempt: Attempt::None, may_be_stored: false, restores: 0 };
    poll_fn(|cx| submission.poll(cx, &waiter)).await
}

impl Submission<'_> {
    fn poll<P: Platform>(&mut self, cx: &Context<'_>, waiter: &Waiter<'_, P>) -> Poll<Result<Response, ProposeError>> {
        // Register before the check: a change in between must wake this task.
        waiter.register(cx);
        let now = waiter.shared.clock.now();
        waiter.shared.step(|state| match state.waiter_table.outcome(waiter.slot) {
            Some(outcome) => Poll::Ready(outcome.map_err(ProposeError::Lost)),
            None => match self.submit(state, now) {
                Ok(()) => Poll::Pending,
                Err(refused) => Poll::Ready(Err(self.error(refused))),
            },
        })
    }

    /// Submits the request, unless the last attempt can still succeed. Returns `Ok` also if the
    /// request must wait: the client is woken when it can try again.
    fn submit(&mut self, state: &mut State<'_>, now: Instant) -> Result<(), Refused> {
        if core::mem::replace(&mut self.restores, state.restores) != state.restores {
            self.discard_attempt();
        }
        if self.is_submitted(state)? {
            return Ok(());
        }
        let Self { request, command, .. } = *self;
        if let Some(term) = state.raft.leads() {
            match state.raft.propose_request(now, Kind::Session, &request, command) {
                Ok(_) => self.attempt = Attempt::Direct(term),
                Err(Refused::Busy) => state.session_awaits_space = true,
                Err(refused) => return Err(refused),
            }
            return Ok(());
        }
        let client = match state.open_forwarder(now) {
            Ok(client) => client,
            // A node that was removed may be added again.
            Err(Refused::NoLeader | Refused::NotMember) => return Ok(()),
            Err(refused) => return Err(refused),
        };
        state.raft.check_command(command, RequestId::SIZE)?;
        match state.raft.forward(now, Kind::Session, core::iter::once((request, command))) {
            Ok(number) => self.attempt = Attempt::Forwarded(client, number),
            Err(refused @ Refused::TooLarge { .. }) => return Err(refused),
            // The forwarder is full or still opening.
            Err(_) => self.attempt = Attempt::Opening(client),
        }
        Ok(())
    }

    /// Returns whether the last attempt can still succeed.
    fn is_submitted(&mut self, state: &State<'_>) -> Result<bool, Refused> {
        let forwarder = state.raft.forwarder();
        let is_submitted = match self.attempt {
            Attempt::None => false,
            Attempt::Opening(client) => {
                if forwarder.client == client && forwarder.state == ForwarderState::Closed(CloseReason::Unsupported) {
                    // The same leader would refuse the next forwarder too.
                    return Err(Refused::Unsupported);
                }
                false
            }
            Attempt::Direct(term) => state.raft.leads() == Some(term),
            Attempt::Forwarded(client, number) => match forwarder.command_status(client, number) {
                Some(CommandStatus::Pending) => true,
                Some(CommandStatus::Refused(CloseReason::Rejected(rejection))) => {
                    return Err(Refused::Rejected(rejection));
                }
                Some(CommandStatus::Refused(CloseReason::TooLarge)) => {
                    return Err(Refused::TooLarge { limit: self.command.len().saturating_sub(1) });
                }
                Some(CommandStatus::Refused(_)) => return Err(Refused::Unsupported),
                Some(CommandStatus::NotStored) => {
                    self.attempt = Attempt::None;
                    false
                }
                Some(CommandStatus::Unknown(_)) | None => false,
            },
        };
        if !is_submitted {
            self.discard_attempt();
        }
        Ok(is_submitted)
    }

    /// Gives up the last attempt, which may have stored the request.
    fn discard_attempt(&mut self) {
        self.may_be_stored |= matches!(self.attempt, Attempt::Direct(_) | Attempt::Forwarded(..));
        self.attempt = Attempt::None;
    }

    /// Returns the error for a request that is refused now, and may have been stored before.
    const fn error(&self, refused: Refused) -> ProposeError {
        match refused {
            // All nodes refuse the same commands for these reasons, so no attempt stored it.
            Refused::Rejected(_) | Refused::TooLarge { .. } => ProposeError::Refused(refused),
            Refused::Halted if self.may_be_stored => ProposeError::Lost(Lost::Halted),
            _ if self.may_be_stored => ProposeError::Lost(Lost::LeadershipLost),
            _ => ProposeError::Refused(refused),
        }
    }
}

impl<P: Platform> fmt::Debug for Session<'_, P> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Session").field("id", &self.id).field("next", &self.next).finish()
    }
}

impl fmt::Display for SessionId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:x}-{}", self.client.0, self.opened)
    }
}

impl FromStr for SessionId {
    type Err = ParseSessionIdError;

    fn from_str(text: &str) -> Result<Self, ParseSessionIdError> {
        let (client, opened) = text.split_once('-').ok_or(ParseSessionIdError)?;
        let client = u64::from_str_radix(client, 16).map(ClientId).map_err(|_| ParseSessionIdError)?;
        Ok(Self { client, opened: opened.parse().map_err(|_| ParseSessionIdError)? })
    }
}

impl fmt::Display for ParseSessionIdError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a session id is a client in hexadecimal digits, a hyphen, and a decimal number")
    }
}

impl core::error::Error for ParseSessionIdError {}

#[cfg(test)]
mod tests {
    use std::string::ToString;

    use super::*;

    #[test]
    fn a_session_id_survives_formatting_and_parsing_and_other_texts_are_errors() {
        let ids = [(0, 0), (0x0200_0000_0700_0001, 9), (u64::MAX, u32::MAX)];
        for id in ids.map(|(client, opened)| SessionId { client: ClientId(client), opened }) {
            assert_eq!(id.to_string().parse(), Ok(id));
        }
        assert_eq!("200000007000001-9".parse(), Ok(SessionId { client: ClientId(0x0200_0000_0700_0001), opened: 9 }));
        let too_large = ["10000000000000000-1", "1-4294967296"];
        for text in ["", "-", "1", "1-", "-1", "g-1", "1-a", "1--1", "1-1-1", "1 -1"].into_iter().chain(too_large) {
            assert_eq!(text.parse::<SessionId>(), Err(ParseSessionIdError), "{text}");
        }
    }
}
