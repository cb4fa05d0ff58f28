//! A ring's memory as slices.

use super::{Handles, Origin};
use crate::arena::{Arena, Unit};
use crate::checksum::Checksum;
use crate::memory::Memory;
use crate::ring::{EMPTY, Ring};
use crate::sync::{AtomicU32, Ordering::Relaxed, Word};
use crate::watermark::Watermarks;

/// A ring's memory without its sizes in the type. It is not part of the public API.
#[doc(hidden)]
#[derive(Debug)]
pub struct BorrowedStorage<'r>(pub(super) Ring<'r>);

impl<'r> BorrowedStorage<'r> {
    /// Takes a ring of `units` times 8 bytes from `memory`, whose latest `slots` entries can be
    /// found. Returns `None` if there is no space, or if a [`Storage`](super::Storage) could not
    /// have these sizes.
    pub fn take(units: usize, slots: usize, memory: &mut impl Memory<'r>) -> Option<Self> {
        let is_valid = are_valid(units, slots);
        let arena = memory.take(units, || -> Unit { core::array::from_fn(|_| Word::new(0)) });
        let slots = memory.take(slots, || AtomicU32::new(EMPTY));
        let marks = memory.take_one(Watermarks::new);
        Some(Self(Ring { arena: Arena::new(arena.filter(|_| is_valid)?), slots: slots?, marks: marks? }))
    }

    /// Empties the ring, sets it to `origin`, and returns its handles.
    pub fn split(self, origin: Origin, checksum: Checksum) -> Handles<'r> {
        let origin = origin.sanitized();
        for slot in self.0.slots {
            slot.store(EMPTY, Relaxed);
        }
        self.0.marks.reset(&origin);
        Handles::new(self.0, &origin, checksum)
    }
}

/// Returns whether a ring may have these sizes.
pub(super) fn are_valid(units: usize, slots: usize) -> bool {
    units.is_power_of_two() && slots.is_power_of_two() && (4..=1 << 29).contains(&units) && slots <= 1 << 29
}
