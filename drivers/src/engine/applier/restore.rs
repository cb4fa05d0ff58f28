//! Restoring a snapshot: first the session table, then the application's state.

use quoring_core::sessions::{IMAGE_HEADER, SESSION_HEADER, has_generations, response_len, session_count};
use quoring_core::{EntryId, NodeId, Snapshot};
#[cfg(feature = "versions")]
use quoring_core::{LogState, sessions::has_log_state};
use quoring_ports::SnapshotError;
use quoring_ring::Expected;

use super::{Applier, RestoreError};
use crate::engine::{FrontEnd, Halt};

/// A snapshot that is being restored.
///
/// The session table consists of parts: a head, and one for each session. The first bytes of a part
/// tell its length, so each is collected in the applier's buffer with a few reads.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Restoring {
    snapshot: Snapshot,
    /// The number of bytes that were read.
    offset: u64,
    /// The checksum of these bytes.
    checksum: u32,
    /// How many of them belong to the current part. It has no meaning after the table.
    collected: usize,
    /// The number of sessions that are still to come; `None` before the head is read.
    sessions_left: Option<u16>,
}

impl Restoring {
    pub(crate) const fn new(snapshot: Snapshot) -> Self {
        Self { snapshot, offset: 0, checksum: 0, collected: 0, sessions_left: None }
    }

    /// Restores what was read of the table, and returns the place for its next bytes; `None` when
    /// the application's state comes next.
    ///
    /// This overwrites the applier's sessions, so entries before the snapshot can no longer be
    /// applied.
    pub(crate) fn table_space<'a, 'b>(
        &mut self,
        front: &mut impl FrontEnd<'a>,
        applier: &'b mut Applier<'a>,
    ) -> Result<Option<&'b mut [u8]>, Halt> {
        let invalid = Halt::SnapshotContent(self.snapshot.last.index);
        while self.sessions_left != Some(0) {
            let part = applier.buffer.get(..self.collected).expected().unwrap_or_default();
            let len = if self.sessions_left.is_none() { head_len(part) } else { session_len(part) };
            if self.collected < len {
                let space = self.limit(applier.buffer.get_mut(self.collected..len).unwrap_or_default());
                return if space.is_empty() { Err(front.halt(invalid)) } else { Ok(Some(space)) };
            }
            let left = match self.sessions_left {
                None => self.restore_head(front, applier)?,
                Some(left) => self.restore_session(applier).then(|| left - 1),
            };
            self.sessions_left = Some(left.ok_or_else(|| front.halt(invalid))?);
            self.collected = 0;
        }
        Ok(None)
    }

    /// Returns as much of `buffer` as the rest of the snapshot can fill.
    pub(crate) fn limit<'b>(&self, buffer: &'b mut [u8]) -> &'b mut [u8] {
        let len = buffer.len().min(usize::try_from(self.rest()).unwrap_or(usize::MAX));
        buffer.get_mut(..len).expected().unwrap_or_default()
    }

    /// Handles the bytes that were read into `space`, and returns their number. The last ones count
    /// only if the checksum of the whole snapshot is correct.
    pub(crate) fn handle_read<'a, E>(
        &mut self,
        front: &mut impl FrontEnd<'a>,
        space: &[u8],
        read: Result<usize, SnapshotError<E>>,
    ) -> Result<usize, RestoreError> {
        let len = match read {
            Ok(len) => len,
            Err(SnapshotError::Superseded) if front.is_superseded(&self.snapshot) => {
                return Err(RestoreError::Superseded);
            }
            Err(_) => 0,
        };
        self.checksum = (front.common().crc)(self.checksum, space.get(..len).expected().unwrap_or_default());
        self.offset += len as u64;
        self.collected = self.collected.wrapping_add(len);
        if len == 0 || self.rest() == 0 && self.checksum != self.snapshot.checksum {
            return Err(RestoreError::Halted(front.halt(Halt::Snapshot)));
        }
        Ok(len)
    }

    pub(crate) const fn snapshot(&self) -> &Snapshot {
        &self.snapshot
    }

    /// Returns the offset of the next read.
    pub(crate) const fn offset(&self) -> u64 {
        self.offset
    }

    /// Returns the number of bytes that were not read yet.
    pub(crate) const fn rest(&self) -> u64 {
        self.snapshot.length.saturating_sub(self.offset)
    }

    /// Restores the head, and returns the number of sessions; `None` if it is invalid. The core has
    /// its generations already.
    fn restore_head<'a>(&self, front: &mut impl FrontEnd<'a>, applier: &mut Applier<'a>) -> Result<Option<u16>, Halt> {
        let head = applier.buffer.get(..self.collected).unwrap_or_default();
        let Some((&header, rest)) = head.split_first_chunk() else { return Ok(None) };
        let Some(count) = session_count(header, self.snapshot.length) else { return Ok(None) };
        if has_generations(header) && rest.first().is_some_and(|&len| usize::from(len) > NodeId::COUNT) {
            return Ok(None);
        }
        #[cfg(feature = "versions")]
        {
            applier.log = rest.last_chunk().filter(|_| has_log_state(header)).map_or(LogState::EMPTY, LogState::decode);
            #[cfg(feature = "time")]
            applier.timer.begin_restore();
            applier.check_capabilities(front)?;
        }
        if !applier.sessions.begin_restore(count) {
            return Err(front.halt(Halt::Sessions { needed: count.into() }));
        }
        Ok(Some(count))
    }

    /// Restores one session, and returns whether it is valid.
    fn restore_session(&self, applier: &mut Applier<'_>) -> bool {
        let part = applier.buffer.get(..self.collected).and_then(<[u8]>::split_first_chunk);
        part.is_some_and(|(item, response)| applier.sessions.restore_session(self.snapshot.last.index, item, response))
    }
}

/// Returns the length of the head, as far as its first bytes tell it.
fn head_len(bytes: &[u8]) -> usize {
    let Some((&header, rest)) = bytes.split_first_chunk() else { return IMAGE_HEADER };
    let generations = if has_generations(header) { 1 + rest.first().map_or(0, |&len| usize::from(len)) } else { 0 };
    #[cfg(feature = "versions")]
    if has_log_state(header) {
        return IMAGE_HEADER + generations + LogState::SIZE;
    }
    IMAGE_HEADER + generations
}

/// Returns the length of a session, as far as its first bytes tell it.
fn session_len(bytes: &[u8]) -> usize {
    SESSION_HEADER + bytes.first_chunk().map_or(0, response_len)
}

impl<'a> Applier<'a> {
    /// Moves `applied` to the last entry of a snapshot, which the application has restored whole.
    pub(crate) fn jump_to(&mut self, front: &mut impl FrontEnd<'a>, entry: EntryId) {
        self.applied = entry;
        #[cfg(feature = "time")]
        self.timer.jump_to(entry.index);
        #[cfg(feature = "digests")]
        self.comparison.jump_to(entry.index);
        front.step_core(|raft| raft.handle_snapshot_restored(entry.index));
        self.pointer.publish(entry.index.0);
        front.handle_restored(entry.index, &self.sessions);
    }
}
