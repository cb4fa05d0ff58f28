//! Sessions: each command takes effect exactly once, however often it is sent (Raft thesis, section
//! 6.3).

use core::fmt;
use core::pin::{Pin, pin};
use core::task::{Context, Poll};

use embassy_futures::select::{Either, select};
use quoring_core::{Duration, Instant, Lost, Planted, Refused, Response};
use quoring_ports::Clock;
use quoring_ring::Expected;

use crate::Platform;
use crate::asynchronous::client::Waiter;
use crate::asynchronous::client::read::ReadBarrier;
#[cfg(feature = "session-guard")]
use crate::asynchronous::shared::session_guard::OpenTurn;
use crate::asynchronous::shared::{Shared, State};
use crate::engine::clients::{ClientSession, Command, Deadline, ProposeError, ResumableSession, SessionId};
use crate::engine::has_fault;

/// The unit of an automatic session's exponential backoff, which ends at about 2.5 s.
const BACKOFF_SLOT_MS: u32 = 10;
const MAX_DOUBLINGS: u8 = 8;

/// A client session. The cluster stores the sequence number and response of the last command, so a
/// retried command does not take effect twice.
///
/// A session sends one command at a time. The cluster keeps a limited number of sessions: a new one
/// evicts the least recently used session if there is no free slot.
///
/// [`Node::auto_session`](crate::Node::auto_session) returns a session that reopens itself then.
/// One from [`Node::session`](crate::Node::session) keeps its id, and fails with
/// [`Lost::SessionExpired`].
pub struct Session<'a, P: Platform> {
    shared: &'a Shared<'a, P>,
    client: ResumableSession,
    /// Whether it opens itself, at first and after it has expired.
    is_automatic: bool,
    /// How many of its commands in a row have found it expired.
    expiries: u8,
}

impl<'a, P: Platform> Session<'a, P> {
    pub(crate) const fn automatic(shared: &'a Shared<'a, P>) -> Self {
        Self { shared, client: ResumableSession::CLOSED, is_automatic: true, expiries: 0 }
    }

    pub(crate) async fn open(shared: &'a Shared<'a, P>) -> Result<Self, ProposeError> {
        let mut session = Self { shared, client: ResumableSession::CLOSED, is_automatic: false, expiries: 0 };
        session.request_opening().await?;
        Ok(session)
    }

    #[cfg(feature = "typed")]
    pub(crate) const fn node(&self) -> crate::Node<'a, P> {
        crate::Node::new(self.shared)
    }

    pub(crate) const fn resume(shared: &'a Shared<'a, P>, id: SessionId, next: u32) -> Self {
        Self { shared, client: ResumableSession::resume(id, next), is_automatic: false, expiries: 0 }
    }

    /// Returns the id of the session. Store it together with
    /// [`next_sequence`](Self::next_sequence) to [resume](crate::Node::resume_session) the session
    /// on another node or after a restart. That needs a session from
    /// [`Node::session`](crate::Node::session), because an automatic one changes its id.
    pub const fn id(&self) -> SessionId {
        self.client.session.id()
    }

    /// Returns the sequence number of the next command. A refused command does not consume a
    /// number.
    pub const fn next_sequence(&self) -> u32 {
        self.client.session.next_sequence()
    }

    /// Tells this node that the client has all its responses, so that a new session need not wait
    /// for this one: see [`Committed::protect_sessions`](crate::Committed::protect_sessions). The
    /// session can be resumed until it expires.
    #[cfg(feature = "session-guard")]
    pub fn release(self) {
        let waiters = self.shared.with(|state| {
            state.session_guard.release(self.id().client);
            state.waiter_list.wake_all()
        });
        waiters.wake();
    }

    /// Sends a command, retries it after each leader change until it is applied, and returns the
    /// application's response. The command takes effect at most once.
    ///
    /// Dropping the future does not withdraw the command: it may take effect until a later command
    /// of this session does. To get its response, [resume](crate::Node::resume_session) the session
    /// at the number of the command and send the same command again.
    ///
    /// # Errors
    /// See [`ProposeError`].
    pub async fn propose(&mut self, command: &[u8]) -> Result<Response, ProposeError> {
        loop {
            if self.must_open(command)? {
                self.reopen().await?;
            }
            let slot = self.begin_command(command)?;
            let outcome = PendingRequest::new(self, slot, Command { bytes: command, deadline: None }).await;
            if !self.must_retry(&outcome) {
                return outcome;
            }
        }
    }

    /// Like [`propose`](Self::propose), but a leader accepts the command before `deadline` on this
    /// node's clock, or never. That also holds if you drop the future. [Commands and
    /// reads](crate::guide::clients) states the exact guarantee.
    ///
    /// On a follower, the command waits until the leader has accepted the node's other commands, so
    /// a stream that never pauses lets it expire. It also needs 20 more bytes of `FORWARD`.
    ///
    /// # Errors
    /// [`Refused::Expired`]: the command will never take effect. For the others, see
    /// [`ProposeError`].
    pub async fn propose_before(&mut self, command: &[u8], deadline: Instant) -> Result<Response, ProposeError> {
        let (clock, deadline) = (self.shared.clock, Deadline::new(deadline));
        loop {
            if self.must_open(command)? {
                self.reopen_unless(clock.sleep_until(deadline.time), Refused::Expired).await?;
            }
            let slot = self.begin_command(command)?;
            let mut request = PendingRequest::new(self, slot, Command { bytes: command, deadline: Some(&deadline) });
            // The timer only makes sure that there is a poll at the deadline.
            let outcome = match select(&mut request, clock.sleep_until(deadline.time)).await {
                Either::First(outcome) => outcome,
                Either::Second(()) => (&mut request).await,
            };
            drop(request);
            if !self.must_retry(&outcome) {
                return outcome;
            }
        }
    }

    /// Like [`propose`](Self::propose), but withdraws the command when `cancel` completes, if it
    /// has not left this node. Otherwise it waits for the outcome. Dropping the future does not
    /// withdraw a command that has left.
    ///
    /// # Errors
    /// [`Refused::Canceled`]: the command will never take effect. For the others, see
    /// [`ProposeError`].
    pub async fn propose_unless(&mut self, command: &[u8], cancel: impl Future) -> Result<Response, ProposeError> {
        let mut cancel = pin!(cancel);
        loop {
            if self.must_open(command)? {
                self.reopen_unless(&mut cancel, Refused::Canceled).await?;
            }
            let slot = self.begin_command(command)?;
            let mut request = PendingRequest::new(self, slot, Command { bytes: command, deadline: None });
            let Either::Second(outcome) = select(&mut cancel, &mut request).await else {
                let outcome = match request.client.withdraw() {
                    Some(error) => Err(error),
                    None => (&mut request).await,
                };
                drop(request);
                return if self.must_retry(&outcome) { Err(Refused::Canceled.into()) } else { outcome };
            };
            drop(request);
            if !self.must_retry(&outcome) {
                return outcome;
            }
        }
    }

    /// Sends the request that opens this session, and waits until it is applied.
    async fn request_opening(&mut self) -> Result<(), ProposeError> {
        let shared = self.shared;
        if shared.sessions == 0 {
            return Err(Refused::Unsupported.into());
        }
        ReadBarrier::recovered(shared).await?;
        #[cfg(feature = "session-guard")]
        let _turn = OpenTurn::take(shared).await?;
        self.client.session.begin_opening(shared.sessions);
        let slot = shared.with(|state| take_slot(state, &mut self.client))?;
        PendingRequest::new(self, slot, Command::NONE).await.map(drop)
    }

    /// Returns whether this is an automatic session that is closed, or has used all its numbers. A
    /// command that is too large is refused first, because opening waits for a quorum.
    fn must_open(&self, command: &[u8]) -> Result<bool, Refused> {
        if !self.is_automatic || self.client.session.can_send() {
            return Ok(false);
        }
        self.shared.with(|state| ResumableSession::check_size(&state.raft, command)).map(|()| true)
    }

    /// Opens this automatic session. Each error is a refusal, because the command was not sent.
    async fn reopen(&mut self) -> Result<(), Refused> {
        self.client.session.renew();
        if self.expiries > 1 {
            self.shared.clock.sleep_until(self.shared.now() + self.backoff()).await;
        }
        loop {
            match self.request_opening().await {
                Ok(()) => return Ok(()),
                Err(ProposeError::Refused(refused)) => return Err(refused),
                Err(ProposeError::Lost(Lost::Halted)) => return Err(Refused::Halted),
                Err(ProposeError::Lost(_)) => {}
            }
        }
    }

    /// Returns the pause for a session that keeps expiring. Many more clients than sessions would
    /// otherwise evict each other before their commands arrive, and wear out the flash.
    fn backoff(&self) -> Duration {
        // The index that opened the last session differs for each client, and serves as jitter.
        let slots = self.id().opened % (1 << self.expiries.min(MAX_DOUBLINGS));
        Duration::from_millis(u64::from(slots * BACKOFF_SLOT_MS))
    }

    /// Like [`reopen`](Self::reopen), but fails for this reason when `stop` completes.
    async fn reopen_unless(&mut self, stop: impl Future, reason: Refused) -> Result<(), Refused> {
        match select(stop, self.reopen()).await {
            Either::First(_) => Err(reason),
            Either::Second(opened) => opened,
        }
    }

    /// Closes an automatic session that has expired. Returns whether its command has had no effect
    /// for certain.
    fn must_retry(&mut self, outcome: &Result<Response, ProposeError>) -> bool {
        let has_expired = self.is_automatic && matches!(outcome, Err(ProposeError::Lost(Lost::SessionExpired)));
        self.expiries = if has_expired { self.expiries.saturating_add(1) } else { 0 };
        has_expired && self.client.session.renew()
    }

    /// Numbers a command, and returns the slot in which its client waits.
    fn begin_command(&mut self, command: &[u8]) -> Result<usize, ProposeError> {
        self.shared.with(|state| {
            self.client.begin_command(&state.raft, command)?;
            take_slot(state, &mut self.client)
        })
    }
}

/// Allocates a slot for the request that has started, or refuses the request.
fn take_slot(state: &mut State<'_>, client: &mut ResumableSession) -> Result<usize, ProposeError> {
    if state.raft.is_halted() {
        return Err(client.refuse(Refused::Halted));
    }
    let free = state.waiter_table.free_slot();
    if free.is_none() && has_fault(&state.raft, Planted::RefusalUsesNumber) {
        return Err(Refused::TooManyPending.into());
    }
    let slot = free.ok_or_else(|| client.refuse(Refused::TooManyPending))?;
    state.wait_for_session(slot, &client.session);
    Ok(slot)
}

/// The request that a session has started, and the slot in which its client waits.
struct PendingRequest<'r, 'a, P: Platform> {
    waiter: Waiter<'a, P>,
    client: &'r mut ResumableSession,
    command: Command<'r>,
    /// How many snapshots had been restored at the last poll.
    restores: u32,
}

impl<'r, 'a, P: Platform> PendingRequest<'r, 'a, P> {
    const fn new(Session { shared, client, .. }: &'r mut Session<'a, P>, slot: usize, command: Command<'r>) -> Self {
        Self { waiter: Waiter { shared, slot }, client, command, restores: 0 }
    }
}

impl<P: Platform> Future for PendingRequest<'_, '_, P> {
    type Output = Result<Response, ProposeError>;

    fn poll(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Self::Output> {
        let Self { waiter, client, command, restores } = self.get_mut();
        // Before the check: a change in between must wake this task.
        waiter.register(cx);
        let now = waiter.shared.now();
        waiter.shared.step(|state| {
            // Before the outcome, which may come from that snapshot.
            if core::mem::replace(restores, state.restores) != state.restores {
                client.session.handle_restored();
            }
            if let Some(outcome) = state.waiter_table.outcome(waiter.slot)
                && let Some(result) = client.handle_outcome(&state.raft, outcome)
            {
                return Poll::Ready(result);
            }
            client.poll(&mut state.raft, now, *command)?;
            state.wait_for_session(waiter.slot, &client.session);
            Poll::Pending
        })
    }
}

impl State<'_> {
    /// Makes the client in `slot` wait for the request that its session has on its way.
    fn wait_for_session(&mut self, slot: usize, session: &ClientSession) {
        if let Some(awaited) = session.awaited().expected() {
            self.waiter_table.wait_for(slot, awaited);
        }
        self.session_awaits_space |= session.awaits_space();
    }
}

impl<P: Platform> fmt::Debug for Session<'_, P> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Session").field("id", &self.id()).field("next", &self.next_sequence()).finish()
    }
}

#[cfg(test)]
mod tests {
    use quoring_core::RequestId;

    use super::ResumableSession;
    use crate::state::ByteState;
    use crate::testing::Cluster;

    #[test]
    fn an_automatic_session_reopens_when_it_has_used_all_its_numbers() {
        let cluster = Cluster::<3>::new(ByteState::new([0], |count, _| {
            count[0] += 1;
            (&*count).into()
        }));
        let mut session = cluster.node(0).auto_session();
        cluster.run(session.propose(b"first")).unwrap();
        let id = session.id();
        session.client = ResumableSession::resume(id, RequestId::PROBE.sequence - 1);
        assert_eq!(*cluster.run(session.propose(b"last")).unwrap(), [2]);
        assert_eq!(session.id(), id);
        assert_eq!(*cluster.run(session.propose(b"next")).unwrap(), [3]);
        assert_ne!(session.id(), id);
    }
}
