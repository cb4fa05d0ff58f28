//! Session protection: a new session waits instead of evicting one that is in use.
//!
//! Which session expires is a function of the log, the same on all nodes and in all versions. So
//! the rule is applied before a request to open a session enters the log. Each node notes when the
//! sessions were used, and has one such request in flight at a time. It sends the request only if
//! there is space for one from each member, because it does not know of theirs yet.

use core::future::poll_fn;
use core::pin::pin;
use core::task::Poll;

use quoring_core::sessions::SessionTable;
use quoring_core::{ClientId, Duration, Instant, LogIndex, Refused, RequestId};

use crate::asynchronous::shared::waiter_list::ListWaiter;
use crate::asynchronous::shared::{Shared, State};
use crate::{Clock, Platform};

/// The last use of a session. Its initial value consists of zeros.
#[derive(Clone, Copy)]
pub(crate) struct SessionUse {
    client: ClientId,
    /// The entry that used the session.
    index: LogIndex,
    /// The end of its protection, by the clock of this node.
    until: Instant,
}

impl SessionUse {
    pub(crate) const NONE: Self = Self { client: ClientId::NONE, index: LogIndex::ZERO, until: Instant(0) };
}

/// The sessions that were used last, and the clients that want to open another one.
#[derive(Default)]
pub(crate) struct SessionGuard<'a> {
    uses: &'a mut [SessionUse],
    /// For how long a session is protected after each use; zero if none is.
    pub(crate) grace: Duration,
    /// The number of sessions that the cluster keeps.
    limit: usize,
    /// The number of clients that wait for their turn or have it.
    clients: usize,
    /// Whether one of them has its turn.
    is_opening: bool,
}

impl<'a> SessionGuard<'a> {
    pub(crate) fn new(uses: &'a mut [SessionUse]) -> Self {
        uses.fill(SessionUse::NONE);
        Self { limit: uses.len(), uses, ..Self::default() }
    }

    /// Notes that the request in entry `index` has opened or used its session, which has this
    /// `position` in the session table.
    pub(crate) fn note_request(&mut self, now: Instant, index: LogIndex, request: &RequestId, position: usize) {
        if request.sequence == 0 {
            self.limit = request.session as usize;
        }
        let client = request.client;
        if self.uses.get(position).is_some_and(|slot| slot.client != client) {
            // The slot of this session, or else that of the one which expires first. It moves to
            // `position`, so that the next request needs no search.
            let slots = self.uses.iter().enumerate();
            let found = slots.min_by_key(|(_, slot)| (slot.client != client, slot.index));
            self.uses.swap(position, found.map_or(position, |(found, _)| found));
        }
        if let Some(slot) = self.uses.get_mut(position) {
            *slot = SessionUse { client, index, until: now + self.grace };
        }
    }

    /// Protects all sessions of a restored snapshot: when they were used is unknown.
    pub(crate) fn restore(&mut self, now: Instant, sessions: &SessionTable<'_>) {
        self.uses.fill(SessionUse::NONE);
        for (slot, (client, index)) in self.uses.iter_mut().zip(sessions.last_uses()) {
            *slot = SessionUse { client, index, until: now + self.grace };
        }
    }

    /// Ends the protection of a session.
    pub(crate) fn release(&mut self, client: ClientId) {
        self.uses.iter_mut().filter(|slot| slot.client == client).for_each(|slot| slot.until = Instant(0));
    }

    /// Returns until when new sessions must wait; `None` if each of `members` nodes can open one.
    fn blocked_until(&self, now: Instant, members: usize) -> Option<Instant> {
        let oldest = self.uses.iter().filter(|slot| slot.until > now).min_by_key(|slot| slot.index)?;
        // Sessions expire in the order of their last use, so all later ones stay, too.
        let kept = self.uses.iter().filter(|slot| slot.index >= oldest.index).count();
        // A small table must not consist of reserved slots only.
        let reserved = members.min(self.limit / 4).max(1);
        (kept + reserved > self.limit).then_some(oldest.until)
    }
}

/// A client's turn to open a session, or its place among the clients that wait for one.
pub(crate) struct OpenTurn<'a, P: Platform> {
    shared: &'a Shared<'a, P>,
    has_turn: bool,
}

impl<'a, P: Platform> OpenTurn<'a, P> {
    /// Waits until a new session would evict no protected one. Returns `None` if none are
    /// protected.
    pub(crate) async fn take(shared: &'a Shared<'a, P>) -> Result<Option<Self>, Refused> {
        if !shared.with(State::join_opening_clients)? {
            return Ok(None);
        }
        let (mut turn, mut waiter) = (Self { shared, has_turn: false }, ListWaiter::<P>::new(shared));
        // The time at which the oldest protection ends.
        let mut deadline = None;
        while !turn.has_turn {
            let mut sleep = pin!(deadline.map(|deadline| shared.clock.sleep_until(deadline)));
            let next = poll_fn(|cx| {
                let changed = waiter.poll(cx, |state, now| {
                    let blocked_until = state.try_open(now, &mut turn.has_turn);
                    (turn.has_turn || blocked_until != deadline).then_some(blocked_until)
                });
                match (changed, sleep.as_mut().as_pin_mut()) {
                    (Poll::Pending, Some(sleep)) => sleep.poll(cx).map(|()| None),
                    _ => changed,
                }
            });
            deadline = next.await;
        }
        Ok(Some(turn))
    }
}

impl<P: Platform> Drop for OpenTurn<'_, P> {
    fn drop(&mut self) {
        let waiters = self.shared.with(|state| {
            state.session_guard.clients -= 1;
            state.session_guard.is_opening &= !self.has_turn;
            state.waiter_list.wake_all()
        });
        waiters.wake();
    }
}

impl State<'_> {
    /// Adds a client that wants to open a session. Returns whether it must wait for its turn.
    fn join_opening_clients(&mut self) -> Result<bool, Refused> {
        let guard = &mut self.session_guard;
        if guard.grace == Duration::ZERO {
            return Ok(false);
        }
        // Each turn wakes all of them, so their number is limited.
        if guard.clients >= self.waiter_table.capacity() {
            return Err(Refused::TooManyPending);
        }
        guard.clients += 1;
        Ok(true)
    }

    /// Gives a client its turn if that is possible. Returns until when protected sessions prevent
    /// it.
    fn try_open(&mut self, now: Instant, has_turn: &mut bool) -> Option<Instant> {
        let guard = &mut self.session_guard;
        let blocked_until = guard.blocked_until(now, self.raft.members().all().len() as usize);
        // On a node that has stopped, the request fails at once.
        *has_turn = !guard.is_opening && (blocked_until.is_none() || self.raft.is_halted());
        guard.is_opening |= *has_turn;
        blocked_until
    }
}
