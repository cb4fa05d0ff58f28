//! Restoring a snapshot: the application reads the state that replaces its own.

use core::fmt;

use quoring_core::sessions::{IMAGE_HEADER, SESSION_HEADER, has_generations, response_len, session_count};
use quoring_core::{LogIndex, NodeId, RESPONSE_LIMIT, Snapshot, Term};
#[cfg(feature = "versions")]
use quoring_core::{LogState, sessions::has_log_state};
use quoring_ring::Expected;

use super::Committed;
use crate::engine::Halt;
use crate::node::Platform;
use crate::store::{LogStore, SnapshotError};

/// A snapshot that must replace the application's state.
///
/// [`read`](Self::read) it to its end, then call [`finish`](Self::finish). If you drop it before,
/// the next step is to restore again. Until a restore is finished, do not answer reads from the
/// application's state.
pub struct Restore<'s, 'a, P: Platform> {
    committed: &'s mut Committed<'a, P>,
    snapshot: Snapshot,
    progress: ReadProgress,
    /// Bytes of the sessions, which precede the application's state.
    sessions: u64,
}

/// How much of a snapshot has been read.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct ReadProgress {
    /// The number of bytes.
    offset: u64,
    /// The checksum of these bytes.
    checksum: u32,
}

/// The reason why a snapshot was not restored.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
#[non_exhaustive]
pub enum RestoreError {
    /// A newer snapshot has replaced it. Drop it and ask for the next step.
    Superseded,
    /// The snapshot was not read to its end. Continue to read.
    Incomplete,
    /// The application expected more bytes than the snapshot holds: another version saved it.
    TooShort,
    /// The node has stopped.
    Halted(Halt),
}

impl<'s, 'a, P: Platform> Restore<'s, 'a, P> {
    /// Creates the step after the sessions were read. `progress` ends after them.
    pub(super) const fn new(committed: &'s mut Committed<'a, P>, snapshot: Snapshot, progress: ReadProgress) -> Self {
        Self { committed, snapshot, progress, sessions: progress.offset }
    }

    /// Returns the index of the last entry that the snapshot covers.
    pub const fn index(&self) -> LogIndex {
        self.snapshot.last.index
    }

    /// Returns the term of that entry.
    pub const fn term(&self) -> Term {
        self.snapshot.last.term
    }

    /// Returns the version of commands that the cluster used when the snapshot was saved.
    #[cfg(feature = "versions")]
    pub const fn command_version(&self) -> u8 {
        self.committed.log.capabilities().command_version()
    }

    /// Returns the size of the application's state in bytes.
    pub const fn length(&self) -> u64 {
        self.snapshot.length.saturating_sub(self.sessions)
    }

    /// Copies the next bytes into `buffer` and returns their number; 0 at the end. The last bytes
    /// are returned only if the checksum of the whole snapshot is correct.
    ///
    /// # Errors
    /// See [`RestoreError`].
    pub async fn read(&mut self, buffer: &mut [u8]) -> Result<usize, RestoreError> {
        let (shared, snapshot, offset) = (self.committed.shared, self.snapshot, self.progress.offset);
        let rest = usize::try_from(snapshot.length.saturating_sub(offset)).unwrap_or(usize::MAX);
        // Limited, because the log writer must wait for the store meanwhile.
        let piece = buffer.len().min(rest).min(self.committed.buffer.len());
        let piece = buffer.get_mut(..piece).expected().unwrap_or_default();
        if piece.is_empty() {
            return Ok(0);
        }
        let read = shared.use_store(&shared.wakers.committed).await.read_snapshot(&snapshot, offset, piece).await;
        let corrupt = || RestoreError::Halted(shared.halt(Halt::Snapshot));
        let len = match read {
            Ok(len) if len > 0 => len,
            Err(SnapshotError::Superseded) if self.is_superseded() => return Err(RestoreError::Superseded),
            _ => return Err(corrupt()),
        };
        self.progress.checksum = (shared.crc)(self.progress.checksum, piece.get(..len).expected().unwrap_or_default());
        self.progress.offset = offset.saturating_add(len as u64);
        if self.progress.offset == snapshot.length && self.progress.checksum != snapshot.checksum {
            return Err(corrupt());
        }
        Ok(len)
    }

    /// Declares that the application's state is now that of the snapshot. The entries after the
    /// snapshot come next.
    ///
    /// # Errors
    /// [`RestoreError::Incomplete`].
    pub fn finish(self) -> Result<(), RestoreError> {
        if self.progress.offset < self.snapshot.length {
            return Err(RestoreError::Incomplete);
        }
        self.committed.jump_to(self.snapshot.last);
        Ok(())
    }

    /// Reads the sessions into the table.
    async fn read_sessions(&mut self) -> Result<(), RestoreError> {
        let mut head = [0; IMAGE_HEADER];
        self.fill(&mut head).await?;
        let count = session_count(head, self.snapshot.length).ok_or_else(|| self.reject_content())?;
        if has_generations(head) {
            // The core has them already.
            let (mut len, mut skipped) = ([0], [0; NodeId::COUNT]);
            self.fill(&mut len).await?;
            let skipped = skipped.get_mut(..u8::from_le_bytes(len).into()).ok_or_else(|| self.reject_content())?;
            self.fill(skipped).await?;
        }
        #[cfg(feature = "versions")]
        self.read_log_state(head).await?;
        if !self.committed.sessions.begin_restore(count) {
            return Err(self.halt(Halt::Sessions { needed: count.into() }));
        }
        for _ in 0..count {
            let (mut item, mut response) = ([0; SESSION_HEADER], [0; RESPONSE_LIMIT]);
            self.fill(&mut item).await?;
            let response = response.get_mut(..response_len(&item)).ok_or_else(|| self.reject_content())?;
            self.fill(response).await?;
            if !self.committed.sessions.restore_session(self.snapshot.last.index, &item, response) {
                return Err(self.reject_content());
            }
        }
        Ok(())
    }

    /// Reads what the log said about itself, and checks that this firmware is new enough for it.
    #[cfg(feature = "versions")]
    async fn read_log_state(&mut self, head: [u8; IMAGE_HEADER]) -> Result<(), RestoreError> {
        let mut log = [0; LogState::SIZE];
        if has_log_state(head) {
            self.fill(&mut log).await?;
        }
        self.committed.log = LogState::decode(&log);
        #[cfg(feature = "time")]
        {
            self.committed.timer.is_restoring = true;
        }
        self.committed.check_capabilities().map_err(|halt| self.halt(halt))
    }

    /// Reads until `buffer` is full.
    async fn fill(&mut self, mut buffer: &mut [u8]) -> Result<(), RestoreError> {
        while !buffer.is_empty() {
            let len = self.read(buffer).await?;
            buffer = match buffer.get_mut(len..) {
                Some(rest) if len > 0 => rest,
                _ => return Err(self.reject_content()),
            };
        }
        Ok(())
    }

    fn reject_content(&self) -> RestoreError {
        self.halt(Halt::SnapshotContent(self.snapshot.last.index))
    }

    fn halt(&self, halt: Halt) -> RestoreError {
        RestoreError::Halted(self.committed.shared.halt(halt))
    }

    /// Returns whether the store holds a newer snapshot.
    fn is_superseded(&self) -> bool {
        self.committed.shared.with(|state| state.raft.snapshot() != Some(&self.snapshot))
    }
}

impl<P: Platform> Committed<'_, P> {
    /// Reads the sessions at the beginning of the snapshot. Returns `None` if a newer snapshot has
    /// replaced it.
    ///
    /// The table of sessions is overwritten, also if this future is dropped. Entries before the
    /// snapshot can then no longer be applied.
    pub(super) async fn read_sessions(&mut self, snapshot: Snapshot) -> Result<Option<ReadProgress>, Halt> {
        let mut restore = Restore::new(self, snapshot, ReadProgress::default());
        match restore.read_sessions().await {
            Ok(()) => Ok(Some(restore.progress)),
            Err(RestoreError::Halted(halt)) => Err(halt),
            Err(RestoreError::Superseded | RestoreError::Incomplete | RestoreError::TooShort) => Ok(None),
        }
    }
}

impl<P: Platform> Drop for Restore<'_, '_, P> {
    fn drop(&mut self) {
        // If it was not finished, the next step is to restore again.
        self.committed.shared.snapshot_pending.store(true, core::sync::atomic::Ordering::Release);
    }
}

impl<P: Platform> fmt::Debug for Restore<'_, '_, P> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Restore").field("snapshot", &self.snapshot).field("progress", &self.progress).finish()
    }
}

impl fmt::Display for RestoreError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Superseded => f.write_str("a newer snapshot has replaced this one; ask for the next step"),
            Self::Incomplete => f.write_str("the snapshot was not read to its end"),
            Self::TooShort => f.write_str("the snapshot holds less than the application expected"),
            Self::Halted(halt) => halt.fmt(f),
        }
    }
}

impl core::error::Error for RestoreError {}
