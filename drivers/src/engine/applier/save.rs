//! Saving a snapshot: first the session table, then the application's state, then the end.

use quoring_core::Snapshot;
use quoring_core::sessions::generations_len;
use quoring_ports::{LogStore, SnapshotError, SnapshotPiece, WriteError};

use super::{Applier, SaveError};
use crate::engine::{Common, FrontEnd, Halt};

/// A snapshot that is being saved.
#[derive(Clone, Copy)]
pub(crate) struct Saving {
    /// The snapshot, with the length and the checksum of the bytes so far.
    snapshot: Snapshot,
    /// The size in bytes of the largest state that the store accepts.
    limit: u64,
    /// How many parts of the session table are written.
    parts_written: usize,
    /// The value of `parts_written` once the piece in the buffer is written.
    parts_copied: usize,
}

impl<'a> Applier<'a> {
    /// Returns the snapshot to save, if the node wants one. It has no bytes yet.
    pub(super) fn wanted_snapshot(&self, front: &mut impl FrontEnd<'a>) -> Option<Snapshot> {
        // The timer may have changed the state already for the next entry.
        #[cfg(feature = "time")]
        if self.timer.is_ahead_of(self.applied.index) {
            return None;
        }
        if front.common().snapshot_limit == 0 || front.has_detached_save() {
            return None;
        }
        front.with_core(|raft| {
            let is_wanted = || {
                #[cfg(feature = "typed")]
                if self.fingerprinting.wants_snapshot(self.applied.index) && raft.allows_snapshot() {
                    return true;
                }
                // In a failover, the new leader's first entry goes first; the core asks again when
                // it is applied. A failover takes two terms if its first candidate times out.
                let is_in_failover = matches!(raft.term().0.wrapping_sub(self.applied.term.0), 1 | 2);
                raft.wants_snapshot() && !(is_in_failover && raft.can_defer_erases())
            };
            // Now, because later the core may not remember the members as of this entry.
            let members = raft.members_at(self.applied.index).filter(|_| is_wanted())?;
            Some(Snapshot { last: self.applied, length: 0, checksum: 0, bootstrap_id: raft.bootstrap_id(), members })
        })
    }

    /// Continues without having finished the snapshot. The core asks again later.
    pub(crate) fn decline_snapshot(&self, front: &mut impl FrontEnd<'a>) {
        let now = front.now();
        front.with_core(|raft| raft.handle_snapshot_declined(now, self.applied.index));
    }
}

impl Saving {
    pub(crate) fn new<'a>(front: &mut impl FrontEnd<'a>, applier: &Applier<'a>, snapshot: Snapshot) -> Self {
        let generations = front.with_core(|raft| generations_len(raft.generations()) as u64);
        let table = applier.sessions.image_len(&applier.log) + generations;
        let limit = front.common().snapshot_limit.saturating_sub(table);
        Self { snapshot, limit, parts_written: 0, parts_copied: 0 }
    }

    /// Copies the next piece of the session table to the start of the applier's buffer, and returns
    /// it. It is empty after the last one.
    pub(crate) fn copy_table<'a, 'b>(
        &mut self,
        front: &mut impl FrontEnd<'a>,
        applier: &'b mut Applier<'a>,
    ) -> Result<&'b [u8], SaveError> {
        let Applier { sessions, log, buffer, .. } = applier;
        self.parts_copied = self.parts_written;
        if self.parts_written > 0 {
            return Ok(sessions.write_image(log, &mut self.parts_copied, buffer));
        }
        let generations = front.with_core(|raft| raft.generations_at(self.snapshot.last.index));
        let generations = generations.ok_or(SaveError::Superseded)?;
        Ok(sessions.write_image_with(log, &generations, &mut self.parts_copied, buffer))
    }

    /// Returns what to write for the next bytes. With no bytes, that is the end of the snapshot.
    /// Call it when you have the store, which a snapshot of the leader may have had before.
    pub(crate) fn piece<'a, 'p>(
        &'p self,
        front: &mut impl FrontEnd<'a>,
        bytes: &'p [u8],
    ) -> Result<SnapshotPiece<'p>, SaveError> {
        let offset = self.snapshot.length;
        if offset + bytes.len() as u64 > front.common().snapshot_limit {
            return Err(self.too_large(front.common()));
        }
        front.check_halted().map_err(SaveError::Halted)?;
        if front.is_covered(self.snapshot.last.index) {
            return Err(SaveError::Superseded);
        }
        Ok(SnapshotPiece { snapshot: &self.snapshot, offset, bytes, is_last: bytes.is_empty() })
    }

    /// Handles the outcome of writing that piece. Call it before another task gets the store: core
    /// and store must always agree on the newest snapshot.
    pub(crate) fn handle_written<'a>(
        &mut self,
        front: &mut impl FrontEnd<'a>,
        store: &impl LogStore,
        bytes: &[u8],
        written: Result<(), WriteError>,
    ) -> Result<(), SaveError> {
        written.map_err(|error| match error {
            SnapshotError::TooLarge => self.too_large(front.common()),
            SnapshotError::Superseded => SaveError::Superseded,
            SnapshotError::Mismatch => {
                front.common().snapshot_fault.note_not_written();
                SaveError::Superseded
            }
            SnapshotError::Store(defect) => SaveError::Halted(front.halt(Halt::Snapshot.or_defect(store, defect))),
        })?;
        if bytes.is_empty() {
            front.step_core(|raft| raft.handle_snapshot_saved(&self.snapshot));
            front.handle_durable_snapshot();
        } else {
            self.parts_written = self.parts_copied;
            self.snapshot.checksum = (front.common().crc)(self.snapshot.checksum, bytes);
            self.snapshot.length += bytes.len() as u64;
        }
        Ok(())
    }

    pub(crate) const fn snapshot(&self) -> &Snapshot {
        &self.snapshot
    }

    pub(crate) const fn limit(&self) -> u64 {
        self.limit
    }

    fn too_large(&self, common: &Common<'_>) -> SaveError {
        common.snapshot_fault.note_too_large();
        SaveError::TooLarge(self.limit)
    }
}
