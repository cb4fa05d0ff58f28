//! The table of clients that wait for the response to a command. Its size is fixed, so the number
//! of clients costs no memory.

#[cfg(test)]
mod tests;

use quoring_core::sessions::SessionTable;
use quoring_core::{EntryId, LogIndex, Lost, Response};
use quoring_ring::{Expected, Kind};

use crate::engine::clients::RequestKey;

/// What one client waits for. The initial image is all zero.
#[derive(Clone, Copy)]
#[repr(u8)]
pub(crate) enum WaiterState {
    /// No client uses this slot.
    Free = 0,
    /// The command waits for space in the log.
    AwaitingSpace = 1,
    /// The command is in the log of this leader, as this entry.
    AwaitingEntry(EntryId) = 2,
    /// The application has applied the command.
    Applied(Response) = 3,
    /// The outcome will not be known on this node.
    Lost(Lost) = 4,
    /// The command was sent in a session or a stream. The index of its entry is not known.
    AwaitingRequest(RequestKey) = 5,
}

impl WaiterState {
    /// Stores the outcome.
    fn finish(&mut self, outcome: Result<&Response, Lost>) {
        match outcome {
            Ok(response) => {
                // Written in place: a value of this type would be copied several times.
                *self = Self::Applied(Response::EMPTY);
                if let Self::Applied(own) = self {
                    *own = *response;
                }
            }
            Err(lost) => *self = Self::Lost(lost),
        }
    }

    /// Stores the outcome if the client waits for this entry, or for the `request` in it. Returns
    /// whether it does.
    #[cfg_attr(target_pointer_width = "32", inline(never))]
    fn finish_if_awaits(
        &mut self,
        entry: EntryId,
        request: Option<&RequestKey>,
        outcome: Result<&Response, Lost>,
    ) -> bool {
        let is_awaited = match self {
            Self::AwaitingEntry(other) => *other == entry,
            Self::AwaitingRequest(other) => request.is_some_and(|request| request.matches(other)),
            _ => false,
        };
        if is_awaited {
            self.finish(outcome);
        }
        is_awaited
    }

    /// Returns whether the client waits for the outcome of a command in a log.
    const fn awaits_outcome(&self) -> bool {
        matches!(self, Self::AwaitingEntry(_) | Self::AwaitingRequest(_))
    }
}

/// The table. Its slots are in the node's resources.
pub(crate) struct WaiterTable<'a> {
    slots: &'a mut [WaiterState],
    /// The slots in use.
    used: WakeSet,
    /// The slots that await an entry or a request.
    awaiting_outcome: WakeSet,
    /// The number of slots that await space.
    awaiting_space: u8,
    /// The slot that probably awaits the next entry: commands are applied in the order in which
    /// they took their slots.
    next: u8,
}

/// A set of slots whose clients must be woken, one bit each.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(crate) struct WakeSet(pub(crate) u64);

impl<'a> WaiterTable<'a> {
    pub(crate) const fn new(slots: &'a mut [WaiterState]) -> Self {
        Self { slots, used: WakeSet::NONE, awaiting_outcome: WakeSet::NONE, awaiting_space: 0, next: 0 }
    }

    pub(crate) fn free_slot(&self) -> Option<usize> {
        self.free_slots().map(|[slot]| slot)
    }

    /// Returns whether no client has a slot.
    pub(crate) const fn is_unused(&self) -> bool {
        self.used.0 == 0
    }

    /// Returns the number of slots.
    pub(crate) const fn capacity(&self) -> usize {
        self.slots.len()
    }

    /// Returns `N` free slots, if there are as many.
    pub(crate) fn free_slots<const N: usize>(&self) -> Option<[usize; N]> {
        let (mut slots, mut free) = ([0; N], WakeSet(!self.used.0));
        for slot in &mut slots {
            *slot = free.next().filter(|slot| *slot < self.slots.len())?;
        }
        Some(slots)
    }

    /// Returns the clients that wait for a request of a session. They must check whether to submit
    /// it again.
    pub(crate) fn session_waiters(&self) -> WakeSet {
        let is_session =
            |slot: &WaiterState| matches!(slot, WaiterState::AwaitingRequest(key) if key.kind == Kind::Session);
        let waiters = self.slots.iter().enumerate().filter(|(_, slot)| is_session(slot));
        WakeSet(waiters.fold(0, |set, (bit, _)| set | 1 << bit))
    }

    /// Makes the client in `slot` wait for space in the log.
    pub(crate) fn wait_for_space(&mut self, slot: usize) {
        self.put(slot, WaiterState::AwaitingSpace);
    }

    /// Makes the client in `slot` wait until `entry` is applied.
    pub(crate) fn wait_for_entry(&mut self, slot: usize, entry: EntryId) {
        self.put(slot, WaiterState::AwaitingEntry(entry));
    }

    /// Makes the client in `slot` wait until the request is applied, in whichever entry.
    pub(crate) fn wait_for_request(&mut self, slot: usize, key: RequestKey) {
        self.put(slot, WaiterState::AwaitingRequest(key));
    }

    /// Returns the outcome for the client in `slot`, if there is one.
    pub(crate) fn outcome(&self, slot: usize) -> Option<Result<Response, Lost>> {
        match *self.slots.get(slot).expected()? {
            WaiterState::Applied(response) => Some(Ok(response)),
            WaiterState::Lost(lost) => Some(Err(lost)),
            WaiterState::Free
            | WaiterState::AwaitingSpace
            | WaiterState::AwaitingEntry(_)
            | WaiterState::AwaitingRequest(_) => None,
        }
    }

    pub(crate) fn release(&mut self, slot: usize) {
        self.put(slot, WaiterState::Free);
    }

    /// Returns the clients that wait for space in the log.
    pub(crate) fn space_waiters(&self) -> WakeSet {
        if self.awaiting_space == 0 { WakeSet::NONE } else { self.find_space_waiters() }
    }

    #[cfg_attr(target_pointer_width = "32", inline(never))]
    fn find_space_waiters(&self) -> WakeSet {
        let awaits_space = |slot: &usize| matches!(self.slots.get(*slot), Some(WaiterState::AwaitingSpace));
        WakeSet(self.used.filter(awaits_space).fold(0, |set, slot| set | 1 << slot))
    }

    /// Gives the outcome of `entry` to the clients that wait for it, or for the `request` in it.
    pub(crate) fn complete_entry(
        &mut self,
        entry: EntryId,
        request: Option<RequestKey>,
        outcome: Result<&Response, Lost>,
    ) -> WakeSet {
        let finish = |slot: &mut WaiterState| slot.finish_if_awaits(entry, request.as_ref(), outcome);
        // Several clients may wait for one request of a session.
        if !matches!(request, Some(RequestKey { kind: Kind::Session, .. }))
            && let Some(slot) = self.slots.get_mut(usize::from(self.next))
            && finish(slot)
        {
            let finished = WakeSet(1 << self.next);
            self.awaiting_outcome.remove(finished);
            // If nobody else waits, the next client probably takes the first slot.
            let continues = usize::from(self.next) + 1 < self.slots.len() && self.awaiting_outcome != WakeSet::NONE;
            self.next = if continues { self.next + 1 } else { 0 };
            return finished;
        }
        let finished = self.complete(finish);
        let next = finished.last().map_or(self.next, |slot| slot as u8 + 1);
        self.next = if self.awaiting_outcome == WakeSet::NONE { 0 } else { next };
        finished
    }

    /// Completes what can be completed after a snapshot with these `sessions` has replaced the
    /// entries up to `index`. The application does not see these entries, so they have no response
    /// here, except for the newest one of each session, which is in the snapshot.
    pub(crate) fn complete_restored(&mut self, index: LogIndex, sessions: &SessionTable<'_>) -> WakeSet {
        self.end_waits(|slot| match slot {
            WaiterState::AwaitingEntry(entry) if entry.index <= index => Some(Err(Lost::Superseded)),
            WaiterState::AwaitingRequest(RequestKey { kind: Kind::Session, request }) => {
                sessions.outcome(index, request)
            }
            // A snapshot does not tell which requests of a stream it covers.
            WaiterState::AwaitingRequest(_) => Some(Err(Lost::Superseded)),
            _ => None,
        })
    }

    /// Ends the waits of all clients with `lost`. [`Lost::LeadershipLost`] ends only the waits for
    /// an entry, because a new leader may still append a request.
    pub(crate) fn fail_all(&mut self, lost: Lost) -> WakeSet {
        let entries_only = lost == Lost::LeadershipLost;
        self.end_waits(|slot| (!entries_only || matches!(slot, WaiterState::AwaitingEntry(_))).then_some(Err(lost)))
    }

    /// Ends the waits for which `outcome_of` has an outcome, and returns their clients.
    pub(crate) fn end_waits(&mut self, outcome_of: impl Fn(&WaiterState) -> Option<Result<Response, Lost>>) -> WakeSet {
        self.complete(|slot| {
            let outcome = outcome_of(slot);
            if let Some(outcome) = &outcome {
                slot.finish(outcome.as_ref().map_err(|lost| *lost));
            }
            outcome.is_some()
        })
    }

    /// Calls `finish` for each slot that awaits an entry or a request, and returns the clients for
    /// which it was true.
    fn complete(&mut self, finish: impl Fn(&mut WaiterState) -> bool) -> WakeSet {
        let mut finished = WakeSet::NONE;
        for slot in self.awaiting_outcome {
            if self.slots.get_mut(slot).expected().is_some_and(&finish) {
                finished.0 |= 1 << slot;
            }
        }
        self.awaiting_outcome.remove(finished);
        finished
    }

    #[inline] // So that the new state is written in place and not copied.
    fn put(&mut self, slot: usize, state: WaiterState) {
        let bit = WakeSet(1 << (slot % 64));
        let Some(slot) = self.slots.get_mut(slot).expected() else { return };
        self.used.set(bit, !matches!(state, WaiterState::Free));
        self.awaiting_outcome.set(bit, state.awaits_outcome());
        let awaits_space = |state: &WaiterState| u8::from(matches!(state, WaiterState::AwaitingSpace));
        self.awaiting_space = self.awaiting_space + awaits_space(&state) - awaits_space(slot);
        *slot = state;
    }
}

impl WakeSet {
    pub(crate) const NONE: Self = Self(0);

    const fn remove(&mut self, other: Self) {
        self.0 &= !other.0;
    }

    const fn set(&mut self, bit: Self, value: bool) {
        self.0 = if value { self.0 | bit.0 } else { self.0 & !bit.0 };
    }

    /// Returns the first slot of a set that is not empty.
    // Inlined, it takes a dozen instructions in ten places.
    #[cfg_attr(target_pointer_width = "32", inline(never))]
    const fn first(self) -> usize {
        self.0.trailing_zeros() as usize
    }

    /// Returns the last slot of the set.
    const fn last(self) -> Option<usize> {
        if self.0 == 0 { None } else { Some(63 - self.0.leading_zeros() as usize) }
    }

    /// Returns the union of both sets.
    pub(crate) const fn union(self, other: Self) -> Self {
        Self(self.0 | other.0)
    }
}

/// Yields the slots in increasing order.
impl Iterator for WakeSet {
    type Item = usize;

    fn next(&mut self) -> Option<usize> {
        if self.0 == 0 {
            return None;
        }
        let slot = self.first();
        self.0 &= self.0 - 1;
        Some(slot)
    }
}
