//! The generations at the start of a durable snapshot. The core needs them before the applier
//! restores the rest.

use quoring_core::sessions::{GENERATIONS_LIMIT, generations_in};
use quoring_core::{Generations, Snapshot};

/// Collects the first bytes of a snapshot, in as many reads as the store needs.
pub(crate) struct GenerationsReader<'s> {
    snapshot: Option<&'s Snapshot>,
    head: [u8; GENERATIONS_LIMIT],
    /// The number of bytes that were read.
    len: usize,
}

impl<'s> GenerationsReader<'s> {
    /// Without a snapshot, the result is the generations of a new cluster.
    pub(crate) const fn new(snapshot: Option<&'s Snapshot>) -> Self {
        Self { snapshot, head: [0; GENERATIONS_LIMIT], len: 0 }
    }

    /// Returns the snapshot, the offset of the next read, and the place for its bytes.
    pub(crate) fn next_read(&mut self) -> Option<(&'s Snapshot, u64, &mut [u8])> {
        let offset = self.len as u64;
        let snapshot = self.snapshot.filter(|snapshot| offset < snapshot.length)?;
        let space = self.head.get_mut(self.len..).filter(|space| !space.is_empty())?;
        Some((snapshot, offset, space))
    }

    /// Takes the number of bytes that were read. Returns `None` if the store has failed.
    pub(crate) fn handle_read<E>(&mut self, read: Result<usize, E>) -> Option<()> {
        self.len += read.ok().filter(|len| *len > 0)?;
        Some(())
    }

    /// Returns the generations; `None` if the bytes are invalid.
    pub(crate) fn finish(&self) -> Option<Generations> {
        generations_in(&self.head)
    }
}
