//! The tasks that wait to send. One task is woken at a time; it wakes the next one when it is done.

use core::mem::replace;
use core::task::Waker;

/// How many tasks can wait. Further ones drop their messages.
const SLOTS: usize = 8;

/// The waiting tasks.
pub(super) struct Senders {
    slots: [Slot; SLOTS],
    /// How many tasks were not woken yet.
    asleep: usize,
    /// The slot after the one that was woken last.
    next: usize,
}

enum Slot {
    Free,
    Asleep(Waker),
    /// The task was woken and was not polled yet.
    Woken,
}

impl Senders {
    pub(super) const fn new() -> Self {
        Self { slots: [const { Slot::Free }; SLOTS], asleep: 0, next: 0 }
    }

    /// Returns whether a task waits that was not woken yet.
    pub(super) const fn are_waiting(&self) -> bool {
        self.asleep > 0
    }

    /// Adds a task, and returns the waker that it replaces, to drop it after the lock is released.
    /// Returns `None` if there is no free slot.
    pub(super) fn join(&mut self, slot: &mut Option<usize>, waker: &Waker) -> Option<Option<Waker>> {
        let free = || self.slots.iter().position(|slot| matches!(slot, Slot::Free));
        let at = *slot.insert(slot.or_else(free)?);
        if matches!(self.slots.get(at), Some(Slot::Asleep(asleep)) if asleep.will_wake(waker)) {
            return Some(None);
        }
        Some(self.put(at, Slot::Asleep(waker.clone())))
    }

    /// Removes a task, and returns its waker.
    pub(super) fn leave(&mut self, slot: &mut Option<usize>) -> Option<Waker> {
        self.put(slot.take()?, Slot::Free)
    }

    /// Returns the waker of the next task, in turn.
    pub(super) fn take_next(&mut self) -> Option<Waker> {
        if !self.are_waiting() {
            return None;
        }
        let mut order = (0..SLOTS).map(|step| (self.next + step) % SLOTS);
        let at = order.find(|&at| matches!(self.slots.get(at), Some(Slot::Asleep(_))))?;
        self.next = at + 1;
        self.put(at, Slot::Woken)
    }

    /// Changes a slot, and returns the waker that was there.
    fn put(&mut self, at: usize, slot: Slot) -> Option<Waker> {
        self.asleep += usize::from(matches!(slot, Slot::Asleep(_)));
        match replace(self.slots.get_mut(at)?, slot) {
            Slot::Asleep(waker) => {
                self.asleep -= 1;
                Some(waker)
            }
            Slot::Free | Slot::Woken => None,
        }
    }
}
