//! Saving a snapshot: the application writes its state to the store.

use core::fmt;

use quoring_core::{LogIndex, Snapshot, Term};
use quoring_ports::let_others_run;

use super::{Committed, Current};
use crate::asynchronous::Platform;
use crate::asynchronous::shared::{Shared, snapshots};
use crate::engine::applier::{SaveError, Saving};
use crate::engine::clock_check::EraseWatch;
#[cfg(doc)]
use crate::store::LogStore;

/// A request to save a snapshot of the application's state after entry [`index`](Self::index).
///
/// [`write`](Self::write) the state in any number of pieces, then call [`finish`](Self::finish). No
/// entry is applied meanwhile, unless you [`detach`](Self::detach) it. To decline, drop it. If you
/// always decline, the log fills up, and new commands wait forever.
///
/// Not cancel-safe: if a future of `detach`, `write` or `finish` is dropped before it is ready, the
/// node may halt, because a write to the store is unfinished ([`LogStore`], rule 5).
///
/// If the same state gives the same bytes on every node, a new leader can continue to send a
/// snapshot that the last leader started to send.
pub struct Save<'s, 'a, P: Platform> {
    /// The application's handle; `None` if the snapshot is detached from it.
    pub(super) committed: Option<&'s mut Committed<'a, P>>,
    shared: &'a Shared<'a, P>,
    saving: Saving,
    /// The size in bytes of the largest piece that is written at once.
    piece_limit: usize,
    /// The outcome of the writes so far. After an error the state lacks bytes.
    written: Result<(), SaveError>,
    #[cfg(feature = "versions")]
    command_version: u8,
}

impl<'s, 'a, P: Platform> Save<'s, 'a, P> {
    /// Creates the step that saves `snapshot`, of which no bytes are written yet.
    pub(super) fn new(committed: &'s mut Committed<'a, P>, snapshot: Snapshot) -> Self {
        committed.current = Current::Save;
        Self {
            shared: committed.shared,
            saving: Saving::new(&mut committed.shared, &committed.applier, snapshot),
            piece_limit: committed.applier.buffer.len().max(1),
            written: Ok(()),
            #[cfg(feature = "versions")]
            command_version: committed.applier.command_version(),
            committed: Some(committed),
        }
    }

    /// Returns the index of the last entry that the snapshot covers.
    pub const fn index(&self) -> LogIndex {
        self.saving.snapshot().last.index
    }

    /// Returns the term of that entry.
    pub const fn term(&self) -> Term {
        self.saving.snapshot().last.term
    }

    /// Returns the command version that the cluster uses after that entry. All members can read a
    /// snapshot in the form of this version.
    #[cfg(feature = "versions")]
    pub const fn command_version(&self) -> u8 {
        self.command_version
    }

    /// Returns the size in bytes of the largest state that the store accepts.
    pub const fn limit(&self) -> u64 {
        self.saving.limit()
    }

    /// Detaches the snapshot from [`Committed`], so that entries are applied while it is written,
    /// for example by another task. It must still contain the state as of entry
    /// [`index`](Self::index): write a copy of the state that you made before the next step.
    ///
    /// The node requests no other snapshot until this one is finished or dropped. Commands wait
    /// while this call writes the sessions, and whenever a page of the snapshot is erased.
    ///
    /// ```
    /// use quoring::Platform;
    /// use quoring::dependencies::embassy_sync::channel::Channel;
    /// use quoring::mutex::CriticalSectionRawMutex;
    /// use quoring::state::{Save, SaveError};
    ///
    /// type State = [u8; 4096];
    /// type Copies<P> = Channel<CriticalSectionRawMutex, (Save<'static, 'static, P>, State), 1>;
    ///
    /// /// Call this for `Step::Save`.
    /// async fn copy<P: Platform>(
    ///     save: Save<'_, 'static, P>,
    ///     state: &State,
    ///     copies: &Copies<P>,
    /// ) -> Result<(), SaveError> {
    ///     copies.send((save.detach().await?, *state)).await;
    ///     Ok(())
    /// }
    ///
    /// /// Call this in a loop in another task. After an error, the node asks for a snapshot again.
    /// async fn write_copy<P: Platform>(copies: &Copies<P>) -> Result<(), SaveError> {
    ///     let (mut save, state) = copies.receive().await;
    ///     for piece in state.chunks(64) {
    ///         save.write(piece).await?;
    ///     }
    ///     save.finish().await
    /// }
    /// ```
    ///
    /// # Errors
    /// See [`SaveError`].
    pub async fn detach(mut self) -> Result<Save<'a, 'a, P>, SaveError> {
        // The next entry may change the sessions.
        self.write_sessions().await?;
        self.shared.with(|state| state.is_saving = true);
        Ok(Save {
            committed: None,
            shared: self.shared,
            saving: self.saving,
            piece_limit: self.piece_limit,
            written: self.written,
            #[cfg(feature = "versions")]
            command_version: self.command_version,
        })
    }

    /// Writes the next bytes of the state.
    ///
    /// # Errors
    /// See [`SaveError`]. Further writes and [`finish`](Self::finish) then return the same error.
    pub async fn write(&mut self, bytes: &[u8]) -> Result<(), SaveError> {
        self.written?;
        self.written = self.write_sessions().await;
        // In pieces, because the log writer must wait for the store during each of them.
        for piece in bytes.chunks(self.piece_limit) {
            self.written?;
            self.written = write_piece(self.shared, &mut self.saving, piece).await;
        }
        self.written
    }

    /// Makes the snapshot durable. The node may then purge the entries that it covers.
    ///
    /// # Errors
    /// See [`SaveError`]. The last snapshot stays the newest one.
    pub async fn finish(mut self) -> Result<(), SaveError> {
        self.finish_in_place().await
    }

    /// Makes the snapshot durable without moving this value. A move inside a future is a call to
    /// `memmove`, which costs 1.6 kB on a chip.
    pub(super) async fn finish_in_place(&mut self) -> Result<(), SaveError> {
        self.written?;
        self.write_sessions().await?;
        write_piece(self.shared, &mut self.saving, &[]).await?;
        if let Some(committed) = &mut self.committed {
            committed.current = Current::None;
        }
        Ok(())
    }

    /// Writes what is left of the session table, which precedes the application's state.
    async fn write_sessions(&mut self) -> Result<(), SaveError> {
        let Some(committed) = &mut self.committed else { return Ok(()) };
        loop {
            let piece = self.saving.copy_table(&mut self.shared, &mut committed.applier)?;
            if piece.is_empty() {
                return Ok(());
            }
            write_piece(self.shared, &mut self.saving, piece).await?;
        }
    }
}

/// Writes the next bytes of the snapshot. With no bytes, it finishes the snapshot.
async fn write_piece<P: Platform>(
    mut shared: &Shared<'_, P>,
    saving: &mut Saving,
    bytes: &[u8],
) -> Result<(), SaveError> {
    let mut store = shared.use_store(&shared.wakers.saver).await;
    let piece = saving.piece(&mut shared, bytes)?;
    let erase_watch = EraseWatch::begin(&mut shared, &mut *store);
    let written = snapshots::write(&mut *store, &piece).await;
    let has_erased = erase_watch.check(&mut shared, &mut *store);
    let saved = saving.handle_written(&mut shared, &*store, bytes, written);
    if has_erased {
        let_others_run().await;
    }
    saved
}

impl<P: Platform> Drop for Save<'_, '_, P> {
    fn drop(&mut self) {
        if self.committed.is_none() {
            let shared = self.shared;
            shared.with(|state| state.is_saving = false);
            // The node may have wanted the next snapshot meanwhile.
            shared.common.snapshot_pending.raise();
            shared.wakers.committed.notify();
        }
    }
}

impl<P: Platform> fmt::Debug for Save<'_, '_, P> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Save").field("snapshot", self.saving.snapshot()).finish()
    }
}
