//! The table of clients that wait for the response to a command. Its size is fixed, so the number
//! of clients costs no memory.

#[cfg(test)]
mod tests;

use quoring_core::{EntryId, Lost, Response};
use quoring_ring::{Expected, Kind};

use crate::engine::clients::{Awaited, Interruption, RequestKey};

/// What one client waits for. The initial image is all zero.
#[derive(Clone, Copy)]
#[repr(u8)]
pub(crate) enum WaiterState {
    /// No client uses this slot.
    Free = 0,
    /// The command waits for space in the log.
    AwaitingSpace = 1,
    /// The command is in flight.
    Awaiting(Awaited) = 2,
    /// The application has applied the command.
    Applied(Response) = 3,
    /// The outcome will not be known on this node.
    Lost(Lost) = 4,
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
        let is_awaited = matches!(self, Self::Awaiting(awaited) if awaited.is_entry(entry, request));
        if is_awaited {
            self.finish(outcome);
        }
        is_awaited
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
        self.find(|slot| matches!(slot, WaiterState::Awaiting(Awaited::Request(key)) if key.kind == Kind::Session))
    }

    /// Makes the client in `slot` wait for space in the log.
    pub(crate) fn wait_for_space(&mut self, slot: usize) {
        self.put(slot, WaiterState::AwaitingSpace);
    }

    /// Makes the client in `slot` wait for the outcome of its command.
    pub(crate) fn wait_for(&mut self, slot: usize, awaited: Awaited) {
        self.put(slot, WaiterState::Awaiting(awaited));
    }

    /// Returns the outcome for the client in `slot`, if there is one.
    pub(crate) fn outcome(&self, slot: usize) -> Option<Result<Response, Lost>> {
        match *self.slots.get(slot).expected()? {
            WaiterState::Applied(response) => Some(Ok(response)),
            WaiterState::Lost(lost) => Some(Err(lost)),
            WaiterState::Free | WaiterState::AwaitingSpace | WaiterState::Awaiting(_) => None,
        }
    }

    pub(crate) fn release(&mut self, slot: usize) {
        self.put(slot, WaiterState::Free);
    }

    /// Returns the clients that wait for space in the log.
    pub(crate) fn space_waiters(&self) -> WakeSet {
        if self.awaiting_space == 0 {
            return WakeSet::NONE;
        }
        self.find(|slot| matches!(slot, WaiterState::AwaitingSpace))
    }

    #[cfg_attr(target_pointer_width = "32", inline(never))]
    fn find(&self, is_wanted: fn(&WaiterState) -> bool) -> WakeSet {
        let wanted = self.used.filter(|slot| self.slots.get(*slot).is_some_and(is_wanted));
        WakeSet(wanted.fold(0, |set, slot| set | 1 << slot))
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

    /// Ends the waits that have an outcome after the interruption, and returns their clients.
    pub(crate) fn interrupt(&mut self, interruption: &Interruption<'_>) -> WakeSet {
        self.end_waits(|awaited| awaited.outcome_after(interruption))
    }

    /// Ends the waits for which `outcome_of` has an outcome, and returns their clients.
    pub(crate) fn end_waits(&mut self, outcome_of: impl Fn(&Awaited) -> Option<Result<Response, Lost>>) -> WakeSet {
        self.complete(|slot| {
            let WaiterState::Awaiting(awaited) = slot else { return false };
            let Some(outcome) = outcome_of(awaited) else { return false };
            slot.finish(outcome.as_ref().map_err(|lost| *lost));
            true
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
        self.awaiting_outcome.set(bit, matches!(state, WaiterState::Awaiting(_)));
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

    /// Removes the first slot of a set that is not empty, and returns it.
    // Inlined, it would cost a dozen instructions in ten places.
    #[cfg_attr(target_pointer_width = "32", inline(never))]
    const fn take_first(&mut self) -> usize {
        let slot = self.0.trailing_zeros() as usize;
        self.0 &= self.0.wrapping_sub(1);
        slot
    }

    /// Returns the last slot of the set.
    fn last(self) -> Option<usize> {
        self.0.highest_one().map(|bit| bit as usize)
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
        (self.0 != 0).then(|| self.take_first())
    }
}
