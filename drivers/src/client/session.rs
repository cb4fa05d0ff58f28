//! Sessions: each command takes effect exactly once, however often it is sent (Raft thesis, section
//! 6.3).

use core::fmt;
use core::future::poll_fn;
use core::task::Poll;

use quoring_core::{Lost, Refused, RequestId, Response};

use crate::Platform;
use crate::client::Waiter;
use crate::client::read::ReadBarrier;
#[cfg(feature = "session-guard")]
use crate::client::session_guard::OpenTurn;
use crate::engine::clients::{ProposeError, SessionId, Submission};
use crate::shared::Shared;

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

impl<'a, P: Platform> Session<'a, P> {
    pub(crate) async fn open(shared: &'a Shared<'a, P>) -> Result<Self, ProposeError> {
        let session_limit = shared.sessions;
        if session_limit == 0 {
            return Err(Refused::Unsupported.into());
        }
        ReadBarrier::recovered(shared).await?;
        #[cfg(feature = "session-guard")]
        let _turn = OpenTurn::take(shared).await?;
        let request = shared.step(|state| Submission::opening(&mut state.raft, session_limit));
        let response = submit(shared, request, &[]).await?;
        Ok(Self { shared, id: SessionId::of(request.client, &response), next: 1 })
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
        submit(self.shared, self.id.request(sequence), command).await
    }
}

/// Submits the request until it is applied, and returns the response.
async fn submit<'a, P: Platform>(
    shared: &'a Shared<'a, P>,
    request: RequestId,
    command: &[u8],
) -> Result<Response, ProposeError> {
    let mut submission = Submission::new(request);
    let slot = shared.with(|state| {
        if state.raft.is_halted() {
            return Err(Refused::Halted);
        }
        let slot = state.waiter_table.free_slot().ok_or(Refused::TooManyPending)?;
        state.waiter_table.wait_for_request(slot, submission.key());
        Ok(slot)
    })?;
    let waiter = Waiter { shared, slot };
    // How many snapshots had been restored at the last attempt.
    let mut restores = 0;
    let outcome = poll_fn(|cx| {
        // Before the check: a change in between must wake this task.
        waiter.register(cx);
        let now = shared.now();
        shared.step(|state| {
            if let Some(outcome) = state.waiter_table.outcome(waiter.slot) {
                return Poll::Ready(outcome.map_err(ProposeError::Lost));
            }
            if core::mem::replace(&mut restores, state.restores) != state.restores {
                submission.discard_attempt();
            }
            submission.poll(&mut state.raft, now, command)?;
            state.session_awaits_space |= submission.awaits_space();
            Poll::Pending
        })
    });
    outcome.await
}

impl<P: Platform> fmt::Debug for Session<'_, P> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Session").field("id", &self.id).field("next", &self.next).finish()
    }
}
