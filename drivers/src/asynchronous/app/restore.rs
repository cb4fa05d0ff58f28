//! Restoring a snapshot: the application reads the state that replaces its own.

use core::fmt;

use quoring_core::{LogIndex, Term};
use quoring_ring::Expected;

use super::{Committed, Current};
use crate::asynchronous::Platform;
use crate::asynchronous::shared::Shared;
use crate::engine::Halt;
use crate::engine::applier::{RestoreError, Restoring};
use crate::store::LogStore;

/// A snapshot that must replace the application's state.
///
/// [`read`](Self::read) it to its end, then call [`finish`](Self::finish). If you drop it before,
/// the next step is to restore again, after a pause of 10 ms. Until a restore is finished, do not
/// answer reads from the application's state. If this firmware cannot read the snapshot,
/// [`refuse`](Self::refuse) it.
pub struct Restore<'s, 'a, P: Platform> {
    pub(super) committed: &'s mut Committed<'a, P>,
    restoring: Restoring,
    /// The size of the application's state in bytes.
    length: u64,
}

impl<'s, 'a, P: Platform> Restore<'s, 'a, P> {
    /// Creates the step after the session table was restored.
    pub(super) const fn new(committed: &'s mut Committed<'a, P>, restoring: Restoring) -> Self {
        committed.current = Current::Repeating;
        Self { committed, restoring, length: restoring.rest() }
    }

    /// Returns the index of the last entry that the snapshot covers.
    pub const fn index(&self) -> LogIndex {
        self.restoring.snapshot().last.index
    }

    /// Returns the term of that entry.
    pub const fn term(&self) -> Term {
        self.restoring.snapshot().last.term
    }

    /// Returns the command version that the cluster used when the snapshot was saved.
    #[cfg(feature = "versions")]
    pub const fn command_version(&self) -> u8 {
        self.committed.applier.command_version()
    }

    /// Returns the size of the application's state in bytes.
    pub const fn length(&self) -> u64 {
        self.length
    }

    /// Copies the next bytes into `buffer` and returns their number; 0 at the end. The last bytes
    /// are returned only if the checksum of the whole snapshot is correct.
    ///
    /// # Errors
    /// See [`RestoreError`].
    pub async fn read(&mut self, buffer: &mut [u8]) -> Result<usize, RestoreError> {
        // Limited, because the log writer must wait for the store meanwhile.
        let len = buffer.len().min(self.committed.applier.buffer.len());
        let read = match self.restoring.limit(buffer.get_mut(..len).expected().unwrap_or_default()) {
            [] => Ok(0),
            space => read_piece(self.committed.shared, &mut self.restoring, space).await,
        };
        if read.is_err() {
            // A newer snapshot or the halt comes next, which needs no pause.
            self.committed.current = Current::None;
        }
        read
    }

    /// Declares that the application's state is now that of the snapshot. The entries after the
    /// snapshot come next.
    ///
    /// # Errors
    /// [`RestoreError::Incomplete`].
    pub fn finish(self) -> Result<(), RestoreError> {
        if self.restoring.rest() > 0 {
            return Err(RestoreError::Incomplete);
        }
        self.committed.current = Current::None;
        #[cfg(feature = "session-guard")]
        self.committed.note_restored_sessions();
        self.committed.applier.jump_to(&mut self.committed.shared, self.restoring.snapshot().last);
        Ok(())
    }

    /// Stops the node with [`Halt::StateRefused`], because the snapshot contains no state that this
    /// firmware knows. The log stays intact, for firmware that does.
    pub fn refuse(self) {
        self.committed.current = Current::None;
        self.committed.shared.halt(Halt::StateRefused);
    }
}

impl<P: Platform> Committed<'_, P> {
    /// Restores the session table at the start of the snapshot.
    pub(super) async fn restore_table(&mut self, restoring: &mut Restoring) -> Result<(), RestoreError> {
        loop {
            let space = restoring.table_space(&mut self.shared, &mut self.applier).map_err(RestoreError::Halted)?;
            let Some(space) = space else { return Ok(()) };
            read_piece(self.shared, restoring, space).await?;
        }
    }
}

/// Reads the next bytes of the snapshot into `space`, and returns their number.
async fn read_piece<P: Platform>(
    mut shared: &Shared<'_, P>,
    restoring: &mut Restoring,
    space: &mut [u8],
) -> Result<usize, RestoreError> {
    let read = {
        let mut store = shared.use_store(&shared.wakers.committed).await;
        store.read_snapshot(restoring.snapshot(), restoring.offset(), space).await
    };
    restoring.handle_read(&mut shared, space, read)
}

impl<P: Platform> fmt::Debug for Restore<'_, '_, P> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Restore").field(&self.restoring).finish()
    }
}
