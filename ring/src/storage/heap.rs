//! The memory of a ring whose size is known only at run time, for tools on hosts.

use std::vec::Vec;

use super::borrowed::{BorrowedStorage, are_valid};
use super::{Handles, Origin};
use crate::arena::{Arena, Unit, WORDS};
use crate::checksum::Checksum;
use crate::position::UNIT;
use crate::ring::{EMPTY, Ring};
use crate::sync::{AtomicU32, Word};
use crate::watermark::Watermarks;

/// The memory of a ring whose size is known only at run time. Firmware uses
/// [`Storage`](super::Storage).
pub struct HeapStorage {
    arena: Vec<Unit>,
    slots: Vec<AtomicU32>,
    marks: Watermarks,
}

impl HeapStorage {
    /// Returns memory for a ring of `bytes` bytes whose latest `slots` entries can be found.
    /// Returns `None` if [`Storage`](super::Storage) could not have these sizes.
    #[must_use]
    pub fn new(bytes: usize, slots: usize) -> Option<Self> {
        let units = bytes / UNIT;
        are_valid(units, slots).then(|| Self {
            arena: (0..units).map(|_| [const { Word::new(0) }; WORDS]).collect(),
            slots: (0..slots).map(|_| AtomicU32::new(EMPTY)).collect(),
            marks: Watermarks::new(),
        })
    }

    /// Sets the new ring to `origin`, and returns its handles.
    pub fn split(&mut self, origin: Origin, checksum: Checksum) -> Handles<'_> {
        let ring = Ring { arena: Arena::new(&self.arena), slots: &self.slots, marks: &self.marks };
        BorrowedStorage(ring).split(origin, checksum)
    }
}

impl core::fmt::Debug for HeapStorage {
    fn fmt(&self, f: &mut core::fmt::Formatter<'_>) -> core::fmt::Result {
        write!(f, "HeapStorage({}, {})", self.arena.len(), self.slots.len())
    }
}
