//! Sessions: each command takes effect exactly once, however often it is sent (Raft thesis, section
//! 6.3).

use core::fmt;
use core::future::poll_fn;
use core::task::{Context, Poll, ready};

use embassy_futures::select::{Either, select};
use quoring_core::{Instant, Lost, Refused, RequestId, Response};
use quoring_ports::Clock;

use crate::Platform;
use crate::asynchronous::client::Waiter;
use crate::asynchronous::client::read::ReadBarrier;
#[cfg(feature = "session-guard")]
use crate::asynchronous::shared::session_guard::OpenTurn;
use crate::asynchronous::shared::{Shared, State};
use crate::engine::clients::{Expiry, ProposeError, SessionId, Submission};

/// A session of a client with the cluster. The cluster remembers the number of the last command
/// and its response, so a command that is sent again does not take effect again.
///
/// A session sends one command at a time. The cluster keeps a limited number of sessions: when a
/// new one needs space, the session that was used the longest time ago expires.
pub struct Session<'a, P: Platform> {
    shared: &'a Shared<'a, P>,
    id: SessionId,
    next: u32,
    /// Whether the next command may have been sent before, because the session was resumed.
    may_repeat: bool,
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
        Ok(Self { shared, id: SessionId::of(request.client, &response), next: 1, may_repeat: false })
    }

    pub(crate) const fn resume(shared: &'a Shared<'a, P>, id: SessionId, next: u32) -> Self {
        Self { shared, id, next, may_repeat: true }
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
        let request = self.next_request()?;
        submit(self.shared, request, command).await
    }

    /// Does the same as [`propose`](Self::propose), but a leader accepts the command before the
    /// `deadline` on this node's clock or never. That also holds if you drop the future. The guide
    /// has [the exact promise](crate::guide::clients#commands-that-expire).
    ///
    /// On a follower, the command waits until the leader has accepted the node's other commands, so
    /// a stream that never pauses lets it expire. It also takes 20 bytes more of `FORWARD`.
    ///
    /// # Errors
    /// [`Refused::Expired`]: the command will never take effect. [`Refused::Unsupported`]: the
    /// leader has Quoring 0.1.0 or 0.1.1. For the others, see [`ProposeError`].
    pub async fn propose_before(&mut self, command: &[u8], deadline: Instant) -> Result<Response, ProposeError> {
        let expired = self.withdrawal(Refused::Expired);
        let request = self.next_request()?;
        let mut expiry = Expiry::new(deadline);
        let mut awaited = AwaitedRequest::new(self.shared, expiry.next_submission(request))?;
        let mut outcome = poll_fn(|cx| awaited.poll_expiring(cx, command, request, &mut expiry));
        // The timer only makes sure that there is a poll at the deadline.
        let outcome = match select(&mut outcome, self.shared.clock.sleep_until(deadline)).await {
            Either::First(outcome) => outcome,
            Either::Second(()) => outcome.await,
        };
        if outcome == Err(Refused::Expired.into()) { Err(expired) } else { outcome }
    }

    /// Does the same as [`propose`](Self::propose), but takes the command back when `cancel` ends,
    /// if it has not left this node. Otherwise it waits for the outcome. Dropping the future does
    /// not withdraw a command that has left.
    ///
    /// # Errors
    /// [`Refused::Canceled`]: the command will never take effect. For the others, see
    /// [`ProposeError`].
    pub async fn propose_unless(&mut self, command: &[u8], cancel: impl Future) -> Result<Response, ProposeError> {
        let canceled = self.withdrawal(Refused::Canceled);
        let mut awaited = AwaitedRequest::new(self.shared, Submission::new(self.next_request()?))?;
        match select(cancel, poll_fn(|cx| awaited.poll_repeating(cx, command))).await {
            Either::First(_) if awaited.submission.has_left() => {
                poll_fn(|cx| awaited.poll_repeating(cx, command)).await
            }
            Either::First(_) => Err(canceled),
            Either::Second(outcome) => outcome,
        }
    }

    /// Returns the error for the case that the next command expires or is taken back. A repeated
    /// one has an unknown outcome, because the earlier call can still take effect.
    fn withdrawal(&self, reason: Refused) -> ProposeError {
        if self.may_repeat { Lost::LeadershipLost.into() } else { reason.into() }
    }

    fn next_request(&mut self) -> Result<RequestId, Lost> {
        self.may_repeat = false;
        let sequence = self.next;
        // Also if this command fails or is dropped: it may have been stored under its number.
        self.next = sequence.checked_add(1).ok_or(Lost::SessionExpired)?;
        Ok(self.id.request(sequence))
    }
}

/// Submits the request until it is applied, and returns the response.
async fn submit<'a, P: Platform>(
    shared: &'a Shared<'a, P>,
    request: RequestId,
    command: &[u8],
) -> Result<Response, ProposeError> {
    let mut awaited = AwaitedRequest::new(shared, Submission::new(request))?;
    poll_fn(|cx| awaited.poll_repeating(cx, command)).await
}

/// A request, and the slot in which its client waits.
struct AwaitedRequest<'a, P: Platform> {
    waiter: Waiter<'a, P>,
    submission: Submission,
    /// How many snapshots had been restored at the last attempt.
    restores: u32,
}

impl<'a, P: Platform> AwaitedRequest<'a, P> {
    fn new(shared: &'a Shared<'a, P>, submission: Submission) -> Result<Self, Refused> {
        let slot = shared.with(|state| {
            if state.raft.is_halted() {
                return Err(Refused::Halted);
            }
            let slot = state.waiter_table.free_slot().ok_or(Refused::TooManyPending)?;
            state.waiter_table.wait_for_request(slot, submission.key());
            Ok(slot)
        })?;
        Ok(Self { waiter: Waiter { shared, slot }, submission, restores: 0 })
    }

    /// Submits the command again whenever an attempt is lost.
    fn poll_repeating(&mut self, cx: &Context<'_>, command: &[u8]) -> Poll<Result<Response, ProposeError>> {
        self.poll(cx, |submission, state, now| submission.poll(&mut state.raft, now, command))
    }

    /// Lets `expiry` decide what is submitted for the `request`.
    fn poll_expiring(
        &mut self,
        cx: &Context<'_>,
        command: &[u8],
        request: RequestId,
        expiry: &mut Expiry,
    ) -> Poll<Result<Response, ProposeError>> {
        let slot = self.waiter.slot;
        loop {
            let outcome = ready!(self.poll(cx, |submission, state, now| {
                expiry.poll(submission, &mut state.raft, now, command)?;
                state.waiter_table.wait_for_request(slot, submission.key());
                Ok(())
            }));
            if outcome != Err(ProposeError::Lost(Lost::NotStored)) {
                return Poll::Ready(outcome);
            }
            self.submission = expiry.next_submission(request);
            self.waiter.shared.with(|state| state.waiter_table.wait_for_request(slot, self.submission.key()));
        }
    }

    /// Returns the outcome, or calls `advance` under the node's lock.
    fn poll(
        &mut self,
        cx: &Context<'_>,
        advance: impl FnOnce(&mut Submission, &mut State<'a>, Instant) -> Result<(), ProposeError>,
    ) -> Poll<Result<Response, ProposeError>> {
        // Before the check: a change in between must wake this task.
        self.waiter.register(cx);
        let shared = self.waiter.shared;
        let now = shared.now();
        shared.step(|state| {
            if let Some(outcome) = state.waiter_table.outcome(self.waiter.slot) {
                return Poll::Ready(outcome.map_err(ProposeError::Lost));
            }
            if core::mem::replace(&mut self.restores, state.restores) != state.restores {
                self.submission.discard_attempt();
            }
            advance(&mut self.submission, state, now)?;
            state.session_awaits_space |= self.submission.awaits_space();
            Poll::Pending
        })
    }
}

impl<P: Platform> fmt::Debug for Session<'_, P> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Session").field("id", &self.id).field("next", &self.next).finish()
    }
}
