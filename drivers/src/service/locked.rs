//! An application that other threads read. Snapshots pass through memory, so it is never locked
//! while the disk works, and no reader sees half a restored state.

use std::sync::{Mutex, MutexGuard, PoisonError};
use std::vec::Vec;

use embassy_futures::block_on;

use crate::application::check_unread;
use crate::engine::applier::DigestWriter;
#[cfg(feature = "typed")]
use crate::engine::applier::{StoredFingerprint, TypedContext};
use crate::{Application, CommandContext, Response, RestoreError, SaveError, StateReader, StateWriter};

pub(super) struct Locked<'a, A>(pub(super) &'a Mutex<A>);

impl<'a, A> Locked<'a, A> {
    /// A reader that has panicked has changed nothing.
    pub(super) fn lock(&self) -> MutexGuard<'a, A> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl<A: Application> Application for Locked<'_, A> {
    fn apply(&mut self, command: &[u8]) -> Response {
        self.lock().apply(command)
    }

    fn apply_with_context(&mut self, command: &[u8], context: CommandContext) -> Response {
        self.lock().apply_with_context(command, context)
    }

    #[cfg(feature = "typed")]
    fn known_commands(&self) -> Option<crate::members::Admit> {
        self.lock().known_commands()
    }

    #[cfg(feature = "time")]
    fn next_deadline(&self) -> Option<crate::Timestamp> {
        self.lock().next_deadline()
    }

    #[cfg(feature = "time")]
    fn handle_deadline(&mut self, now: crate::Timestamp) {
        self.lock().handle_deadline(now);
    }

    #[cfg(feature = "time")]
    fn handle_deadline_with_context(&mut self, context: CommandContext) {
        self.lock().handle_deadline_with_context(context);
    }

    async fn save(&self, snapshot: &mut impl StateWriter) -> Result<(), SaveError> {
        let mut state = Buffered { bytes: Vec::new(), snapshot };
        block_on(self.lock().save(&mut state))?;
        state.snapshot.write(&state.bytes).await
    }

    async fn restore(&mut self, snapshot: &mut impl StateReader) -> Result<(), RestoreError> {
        let state = snapshot.read_rest().await?;
        let mut unread = Buffered { bytes: state.as_slice(), snapshot };
        block_on(self.lock().restore(&mut unread))?;
        check_unread(unread.bytes)
    }

    async fn digest(&self, digest: &mut DigestWriter) -> Result<(), SaveError> {
        block_on(self.lock().digest(digest))
    }
}

/// The bytes of a snapshot in memory. A typed state also needs the snapshot's context.
#[cfg_attr(not(feature = "typed"), allow(dead_code))]
struct Buffered<'s, B, S> {
    bytes: B,
    snapshot: &'s mut S,
}

impl<S: StateWriter> StateWriter for Buffered<'_, Vec<u8>, S> {
    async fn write(&mut self, bytes: &[u8]) -> Result<(), SaveError> {
        StateWriter::write(&mut self.bytes, bytes).await
    }

    #[cfg(feature = "typed")]
    fn typed_context(&self) -> Option<TypedContext> {
        self.snapshot.typed_context()
    }
}

impl<S: StateReader> StateReader for Buffered<'_, &[u8], S> {
    async fn read(&mut self, buffer: &mut [u8]) -> Result<usize, RestoreError> {
        self.bytes.read(buffer).await
    }

    #[cfg(feature = "typed")]
    fn typed_context(&self) -> Option<TypedContext> {
        self.snapshot.typed_context()
    }

    #[cfg(feature = "typed")]
    fn handle_fingerprint(&mut self, stored: StoredFingerprint) {
        self.snapshot.handle_fingerprint(stored);
    }
}
