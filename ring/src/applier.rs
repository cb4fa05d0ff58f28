//! The applier's handle, which publishes the application's progress.

use crate::reader::Reader;
use crate::ring::Ring;
use crate::sync::Ordering::Release;

/// The applier's handle: the only writer of `applied`.
#[derive(Debug)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
pub struct Applier<'r> {
    ring: Ring<'r>,
    applied: u64,
}

impl<'r> Applier<'r> {
    pub(crate) fn new(ring: Ring<'r>, applied: u64) -> Self {
        Self { ring, applied }
    }

    /// Moves `applied` forward to `index`. A lower index is ignored.
    pub fn publish(&mut self, index: u64) {
        if index > self.applied {
            self.applied = index;
            self.ring.marks.applied.store(index as u32, Release);
        }
    }

    /// Returns the last entry that the application has applied.
    #[must_use]
    pub fn applied(&self) -> u64 {
        self.applied
    }

    /// Returns a reader, to read the entries with.
    #[must_use]
    pub fn reader(&self) -> Reader<'r> {
        Reader::new(self.ring)
    }
}
