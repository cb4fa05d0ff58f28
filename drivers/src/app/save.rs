//! Saving a snapshot: the application writes its state to the store.

use core::fmt;
use core::sync::atomic::Ordering;

use quoring_core::sessions::generations_len;
use quoring_core::{EntryId, LogIndex, LogState, Snapshot, Term};

use super::{Committed, Current};
use crate::engine::Halt;
use crate::node::Platform;
use crate::shared::Shared;
use crate::store::{LogStore, SnapshotError};

/// A request to save a snapshot of the application's state after entry [`index`](Self::index).
///
/// [`write`](Self::write) the state in any number of pieces, then call [`finish`](Self::finish). To
/// decline, drop it. No entry is applied meanwhile, unless you [`detach`](Self::detach) it.
///
/// Not cancel-safe: if a future of `detach`, `write` or `finish` is dropped before it is ready, the
/// node may halt, because a write to the store is unfinished ([`LogStore`], rule 5).
///
/// If the same state gives the same bytes on every node, a new leader can continue to send a
/// snapshot that the last leader began to send.
pub struct Save<'s, 'a, P: Platform> {
    /// The application's handle; `None` if the snapshot is detached from it.
    committed: Option<&'s mut Committed<'a, P>>,
    writer: Writer<'a, P>,
    /// How many parts of the table of sessions were written.
    sessions_written: usize,
}

/// Writes a snapshot to the store.
struct Writer<'a, P: Platform> {
    shared: &'a Shared<'a, P>,
    /// The snapshot with the length and checksum of the bytes written so far.
    snapshot: Snapshot,
    /// The size in bytes of the largest state that the store takes.
    limit: u64,
    /// The size in bytes of the largest piece that is written at once.
    piece_limit: usize,
    /// What the log up to the last entry says about itself.
    log: LogState,
}

/// The reason why a snapshot was not saved.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
#[non_exhaustive]
pub enum SaveError {
    /// The state is larger than this many bytes, the limit of the store. Give the store more space
    /// for snapshots: without them the log fills up, and the leader accepts no more commands.
    TooLarge(u64),
    /// A snapshot from the leader has replaced it. Drop it and ask for the next step.
    Superseded,
    /// The node has stopped.
    Halted(Halt),
}

impl<'s, 'a, P: Platform> Save<'s, 'a, P> {
    /// Creates the step that saves `snapshot`, of which no bytes are written yet.
    pub(super) fn new(committed: &'s mut Committed<'a, P>, snapshot: Snapshot) -> Self {
        committed.current = Current::Save;
        let (shared, piece_limit) = (committed.shared, committed.buffer.len().max(1));
        let generations = shared.with(|state| generations_len(state.raft.generations()) as u64);
        let limit = shared.snapshot_limit.saturating_sub(committed.sessions.image_len(&committed.log) + generations);
        let writer = Writer { shared, snapshot, limit, piece_limit, log: committed.log };
        Self { committed: Some(committed), writer, sessions_written: 0 }
    }

    /// Returns the index of the last entry that the snapshot covers.
    pub const fn index(&self) -> LogIndex {
        self.writer.snapshot.last.index
    }

    /// Returns the term of that entry.
    pub const fn term(&self) -> Term {
        self.writer.snapshot.last.term
    }

    /// Returns the version of commands that the cluster uses after that entry. All members can read
    /// a snapshot in the form of this version.
    #[cfg(feature = "versions")]
    pub const fn command_version(&self) -> u8 {
        self.writer.log.capabilities().command_version()
    }

    /// Returns the size in bytes of the largest state that the store takes.
    pub const fn limit(&self) -> u64 {
        self.writer.limit
    }

    /// Detaches the snapshot from [`Committed`], so that entries are applied while it is written,
    /// for example by another task. It must contain the state after entry [`index`](Self::index)
    /// all the same: write a copy of the state that you made before the next step.
    ///
    /// The node requests no other snapshot until this one is finished or dropped.
    ///
    /// # Errors
    /// See [`SaveError`].
    pub async fn detach(mut self) -> Result<Save<'a, 'a, P>, SaveError> {
        // The next entry may change the sessions.
        self.write_sessions().await?;
        let Writer { shared, snapshot, limit, piece_limit, log } = self.writer;
        shared.with(|state| state.is_saving = true);
        let writer = Writer { shared, snapshot, limit, piece_limit, log };
        Ok(Save { committed: None, writer, sessions_written: self.sessions_written })
    }

    /// Writes the next bytes of the state.
    ///
    /// # Errors
    /// See [`SaveError`]. The snapshot can no longer be finished.
    pub async fn write(&mut self, bytes: &[u8]) -> Result<(), SaveError> {
        self.write_sessions().await?;
        // In pieces, because the log writer must wait for the store during each of them.
        for piece in bytes.chunks(self.writer.piece_limit) {
            self.writer.write(piece).await?;
        }
        Ok(())
    }

    /// Makes the snapshot durable. The node may then purge the entries that it covers.
    ///
    /// # Errors
    /// See [`SaveError`]. The last snapshot stays the newest one.
    pub async fn finish(mut self) -> Result<(), SaveError> {
        self.write_sessions().await?;
        let Writer { shared, snapshot, .. } = self.writer;
        {
            let mut store = shared.use_store(&shared.wakers.saver).await;
            shared.check_save(snapshot.last)?;
            store.finish_snapshot(&snapshot).await.map_err(|error| self.writer.error(error))?;
            // Before the store is released and before the next `await`: core and store must always
            // agree on the newest snapshot, also if this future is dropped.
            shared.step(|state| state.raft.handle_snapshot_saved(&snapshot));
            shared.handle_durable_snapshot();
        }
        if let Some(committed) = &mut self.committed {
            committed.current = Current::None;
        }
        Ok(())
    }

    /// Writes the table of sessions, which precedes the application's state.
    async fn write_sessions(&mut self) -> Result<(), SaveError> {
        let Some(committed) = &mut self.committed else { return Ok(()) };
        // The buffer is free: there is no entry in it.
        let Committed { sessions, log, buffer, .. } = &mut **committed;
        loop {
            // In few pieces, because no entry is applied meanwhile.
            let mut written = self.sessions_written;
            let piece = if written == 0 {
                let Writer { shared, snapshot, .. } = &self.writer;
                let generations = shared.with(|state| state.raft.generations_at(snapshot.last.index));
                sessions.write_image_with(log, &generations.ok_or(SaveError::Superseded)?, &mut written, buffer)
            } else {
                sessions.write_image(log, &mut written, buffer)
            };
            if piece.is_empty() {
                return Ok(());
            }
            self.writer.write(piece).await?;
            self.sessions_written = written;
        }
    }
}

impl<P: Platform> Writer<'_, P> {
    /// Writes the next bytes of the snapshot.
    async fn write(&mut self, piece: &[u8]) -> Result<(), SaveError> {
        let (shared, Snapshot { last, length: offset, .. }) = (self.shared, self.snapshot);
        if offset + piece.len() as u64 > shared.snapshot_limit {
            return Err(SaveError::TooLarge(self.limit));
        }
        {
            let mut store = shared.use_store(&shared.wakers.saver).await;
            shared.check_save(last)?;
            if offset == 0 {
                store.begin_snapshot(last).await.map_err(|error| self.error(SnapshotError::Store(error)))?;
            }
            store.write_snapshot(last, offset, piece).await.map_err(|error| self.error(error))?;
        }
        self.snapshot.checksum = (shared.crc)(self.snapshot.checksum, piece);
        self.snapshot.length += piece.len() as u64;
        Ok(())
    }

    fn error(&self, error: SnapshotError<<P::Store as LogStore>::Error>) -> SaveError {
        match error {
            SnapshotError::TooLarge => SaveError::TooLarge(self.limit),
            SnapshotError::Superseded | SnapshotError::Mismatch => SaveError::Superseded,
            SnapshotError::Store(error) => {
                let is_worn = self.shared.worn_pages.load(Ordering::Relaxed) > 0;
                let halt = if is_worn { Halt::WornOut } else { Halt::Snapshot };
                SaveError::Halted(self.shared.halt(halt.or_defect(P::Store::defect(&error))))
            }
        }
    }
}

impl<P: Platform> Drop for Save<'_, '_, P> {
    fn drop(&mut self) {
        if self.committed.is_none() {
            let shared = self.writer.shared;
            shared.with(|state| state.is_saving = false);
            // The node may have wanted the next snapshot meanwhile.
            shared.snapshot_pending.store(true, Ordering::Release);
            shared.wakers.committed.notify();
        }
    }
}

impl<P: Platform> Shared<'_, P> {
    /// Fails if a snapshot up to `last` is no longer wanted: the node has stopped, or has got a
    /// newer snapshot from the leader.
    fn check_save(&self, last: EntryId) -> Result<(), SaveError> {
        self.check_halted().map_err(SaveError::Halted)?;
        if self.is_covered(last.index) { Err(SaveError::Superseded) } else { Ok(()) }
    }
}

impl<P: Platform> fmt::Debug for Save<'_, '_, P> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Save").field("snapshot", &self.writer.snapshot).finish()
    }
}

impl fmt::Display for SaveError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::TooLarge(limit) => write!(f, "the snapshot is larger than the {limit} bytes that the store takes"),
            Self::Superseded => f.write_str("a snapshot from the leader has replaced this one; ask for the next step"),
            Self::Halted(halt) => halt.fmt(f),
        }
    }
}

impl core::error::Error for SaveError {}
