//! The state of a node's stream: its route to the leader, and the commands that await a response.

pub(crate) mod status;

use core::sync::atomic::Ordering;

use quoring_core::{
    Capabilities, ClientId, CloseReason, CommandStatus, Duration, ForwarderState, Instant, Lost, Refused, RequestId,
    Term,
};
use quoring_ring::Kind;

use self::status::{read_status, status_word};
use crate::asynchronous::shared::waiter_table::WakeSet;
use crate::asynchronous::shared::{Shared, State};
use crate::engine::clients::{Awaited, RequestKey, open_forwarder};
use crate::{Clock, Platform};

/// How the commands of a stream get to the leader.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Route {
    /// This node leads in this term and appends them to its own log.
    Direct(Term),
    /// This node forwards them to the leader.
    Forwarded,
}

/// The state of a node's stream.
#[derive(Debug, Default)]
pub(crate) struct StreamState {
    /// The number of the open stream, and its route and client id once they are known.
    pub(crate) open: Option<(u16, Option<(Route, ClientId)>)>,
    /// The number of the newest stream.
    number: u16,
    /// How many commands of the newest stream were applied.
    pub(crate) applied: u32,
    /// The client waits until as many are applied. 0 as long as it does not rely on this count.
    pub(crate) wanted: u32,
    /// How long the next stream must wait after `failed_at` before it opens.
    pub(crate) backoff: Duration,
    failed_at: Instant,
}

/// The reason why no command was sent.
pub(crate) enum SendFailure {
    /// There is no space now.
    NotReady,
    /// The stream must close for this reason.
    Refused(CloseReason),
}

impl<P: Platform> Shared<'_, P> {
    /// Closes the stream for this reason, unless it is closed already, and wakes the tasks that
    /// wait for it. Returns the first reason.
    pub(crate) fn close_stream(&self, number: u16, closed: CloseReason) -> CloseReason {
        let now = self.clock.now();
        let first = self.with(|state| {
            let before = read_status(self.stream_status.load(Ordering::Relaxed), number);
            if before.is_none() {
                self.stream_status.store(status_word(number, Some(closed)), Ordering::Release);
                if closed != CloseReason::ByClient {
                    state.back_off(now);
                }
            }
            before
        });
        self.wakers.stream_closed.notify();
        self.wakers.stream.notify();
        first.unwrap_or(closed)
    }
}

impl State<'_> {
    /// Reserves the node's stream. Returns its number and the earliest time to open it; `None` if
    /// the node has a stream already.
    pub(crate) fn claim_stream(&mut self, now: Instant) -> Option<(u16, Instant)> {
        let stream = &mut self.stream;
        if stream.open.is_some() {
            return None;
        }
        stream.number = stream.number.wrapping_add(1);
        stream.open = Some((stream.number, None));
        (stream.applied, stream.wanted) = (0, 0);
        let wait = stream.failed_at + stream.backoff;
        Some((stream.number, if stream.backoff == Duration::ZERO { now } else { wait }))
    }

    /// Returns the stream that must close after a snapshot was restored, because it is unknown how
    /// many of its commands the snapshot covers.
    pub(crate) fn uncounted_stream(&self) -> Option<u16> {
        self.stream.open.filter(|_| self.stream.wanted > 0).map(|(number, _)| number)
    }

    /// Doubles the backoff time for the next stream, up to an election timeout. After a stream that
    /// worked, the next one opens at once: a planned handover must not pause its clients.
    pub(crate) fn back_off(&mut self, now: Instant) {
        if self.stream.applied > 0 {
            self.stream.backoff = Duration::ZERO;
            return;
        }
        let config = self.raft.config();
        let next = self.stream.backoff.0.saturating_mul(2).max(config.heartbeat_interval.0);
        self.stream.backoff = Duration(next).min(config.election_timeout);
        self.stream.failed_at = now;
    }

    /// Returns the route for a new stream, and the client id of its commands.
    pub(crate) fn find_route(&mut self, now: Instant) -> Result<(Route, ClientId), Refused> {
        if let Some(term) = self.raft.leads() {
            return Ok((Route::Direct(term), self.raft.new_client_id()));
        }
        open_forwarder(&mut self.raft, now).map(|client| (Route::Forwarded, client))
    }

    /// Returns `Ok` if this node still leads and all peers support streams; `None` until a quorum
    /// has confirmed it.
    pub(crate) fn check_leadership(&mut self, now: Instant, term: Term) -> Option<Result<(), Refused>> {
        if self.raft.leads() != Some(term) {
            return Some(Err(if self.raft.is_halted() { Refused::Halted } else { Refused::NoLeader }));
        }
        match self.raft.check_support(now, Capabilities::CLIENTS) {
            Ok(()) => Some(Ok(())),
            Err(Refused::Busy) => None,
            Err(_) => Some(Err(Refused::Unsupported)),
        }
    }

    /// Returns the client id of the forwarder if it is open; `None` until the leader has answered.
    pub(crate) fn check_forwarder(&self) -> Option<Result<ClientId, Refused>> {
        let forwarder = self.raft.forwarder();
        match forwarder.state {
            ForwarderState::Open => Some(Ok(forwarder.client)),
            ForwarderState::Opening => None,
            ForwarderState::Closed(CloseReason::NoResponse) => Some(Err(Refused::NoResponse)),
            ForwarderState::Closed(CloseReason::Unsupported) => Some(Err(Refused::Unsupported)),
            ForwarderState::Closed(CloseReason::Halted) => Some(Err(Refused::Halted)),
            ForwarderState::Unused | ForwarderState::Closed(_) => Some(Err(Refused::NoLeader)),
        }
    }

    /// Sends all commands or none, and returns their slots in the waiter table. `next` is the
    /// number of the first command on the leader; a forwarder counts by itself.
    pub(crate) fn send<const N: usize>(
        &mut self,
        now: Instant,
        route: Route,
        client: ClientId,
        next: u32,
        commands: &[&[u8]; N],
    ) -> Result<[usize; N], SendFailure> {
        if N > self.waiter_table.capacity() {
            return Err(SendFailure::Refused(CloseReason::TooLarge));
        }
        let slots = self.waiter_table.free_slots().ok_or(SendFailure::NotReady)?;
        let first = self.push(now, route, client, next, commands)?;
        for (slot, sequence) in slots.into_iter().zip((0..).map(|more| first.wrapping_add(more))) {
            let request = RequestId { client, sequence, session: 0 };
            self.waiter_table.wait_for(slot, Awaited::Request(RequestKey { kind: Kind::Stream, request }));
        }
        Ok(slots)
    }

    /// Sends all commands or none, and returns the number of the first one.
    pub(crate) fn push(
        &mut self,
        now: Instant,
        route: Route,
        client: ClientId,
        next: u32,
        commands: &[&[u8]],
    ) -> Result<u32, SendFailure> {
        if commands.is_empty() {
            return Ok(next);
        }
        let forwarder = self.raft.forwarder();
        let (first, is_open) = match route {
            Route::Direct(term) => (next, self.raft.leads() == Some(term)),
            Route::Forwarded => (forwarder.next, forwarder.client == client),
        };
        if !is_open {
            return Err(SendFailure::Refused(CloseReason::LeaderLost));
        }
        if !self.raft.fits_batch(commands.iter().map(|command| command.len())) {
            return Err(SendFailure::Refused(CloseReason::TooLarge));
        }
        let sequences = (0..).map(|more| first.wrapping_add(more));
        let requests =
            sequences.zip(commands).map(|(sequence, command)| (RequestId { client, sequence, session: 0 }, *command));
        match route {
            Route::Direct(_) => {
                self.raft.propose_batch(now, Kind::Stream, requests)?;
            }
            Route::Forwarded => {
                if let ForwarderState::Closed(closed) = forwarder.state {
                    return Err(SendFailure::Refused(closed));
                }
                // The leader would reject the same commands. Checking here saves a round trip.
                commands.iter().try_for_each(|command| self.raft.check_command(command, RequestId::SIZE))?;
                self.raft.forward(now, Kind::Stream, requests)?;
            }
        }
        Ok(first)
    }

    /// Counts an applied command of the open stream. Returns whether the client waits for it.
    pub(crate) fn count_streamed(&mut self, request: Option<&RequestKey>) -> bool {
        let Some(RequestKey { kind: Kind::Stream, request }) = request else { return false };
        match self.stream.open {
            Some((_, Some((_, client)))) if client == request.client => {
                self.stream.applied = self.stream.applied.wrapping_add(1);
                self.stream.applied == self.stream.wanted
            }
            _ => false,
        }
    }

    /// Completes the commands of streams that have no response to wait for after a change of the
    /// leader or the forwarder. Returns their clients, and the stream that must close.
    pub(crate) fn update_stream(&mut self, leader_lost: bool) -> (WakeSet, Option<(u16, CloseReason)>) {
        let forwarder = self.raft.forwarder();
        let lost = if self.raft.is_halted() { Lost::Halted } else { Lost::LeadershipLost };
        let finished = self.waiter_table.end_waits(|awaited| match awaited {
            Awaited::Request(RequestKey { kind: Kind::Stream, request: RequestId { client, sequence, .. } }) => {
                match forwarder.command_status(*client, *sequence) {
                    Some(CommandStatus::NotStored | CommandStatus::Refused(_)) => Some(Err(Lost::NotStored)),
                    Some(CommandStatus::Unknown(lost)) => Some(Err(lost)),
                    // `None`: the command did not go through this forwarder. It is in the log of
                    // the leader.
                    Some(CommandStatus::Pending) | None => leader_lost.then_some(Err(lost)),
                }
            }
            _ => None,
        });
        let closed = match self.stream.open {
            Some((number, Some((Route::Direct(term), _)))) if self.raft.leads() != Some(term) => {
                Some((number, if self.raft.is_halted() { CloseReason::Halted } else { CloseReason::LeaderLost }))
            }
            Some((number, Some((Route::Forwarded, client)))) => match forwarder.state {
                _ if forwarder.client != client => Some((number, CloseReason::LeaderLost)),
                ForwarderState::Closed(closed) => Some((number, closed)),
                _ => None,
            },
            _ => None,
        };
        (finished, closed)
    }

    /// Returns whether the node has a stream.
    pub(crate) const fn has_stream(&self) -> bool {
        self.stream.open.is_some()
    }
}

impl From<Refused> for SendFailure {
    fn from(refused: Refused) -> Self {
        Self::Refused(match refused {
            Refused::TooLarge { .. } => CloseReason::TooLarge,
            Refused::Rejected(rejection) => CloseReason::Rejected(rejection),
            Refused::Unsupported => CloseReason::Unsupported,
            Refused::NotLeader { .. } | Refused::NoLeader | Refused::NotMember => CloseReason::LeaderLost,
            Refused::Halted => CloseReason::Halted,
            // Every other refusal is temporary.
            _ => return Self::NotReady,
        })
    }
}
