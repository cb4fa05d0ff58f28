//! The application of a polled node.

use core::fmt;

#[cfg(feature = "time")]
use quoring_core::Timestamp;
use quoring_core::{EntryId, RequestId, Response, Term};

use crate::application::check_unread;
#[cfg(feature = "digests")]
use crate::engine::applier::DigestWriter;
use crate::engine::applier::{Applier, CommandContext};
#[cfg(feature = "typed")]
use crate::engine::applier::{StoredFingerprint, TypedContext};
use crate::{Application, ByteState};

/// The size in bytes of the pieces in which a state is saved and restored.
pub const PIECE: usize = 64;

/// The replicated state, and how commands change it. It is an [`Application`] whose snapshots are
/// copied without waiting. For a state of a few bytes, use [`ByteState`].
///
/// It must be deterministic: the same commands must produce the same state and responses on every
/// node. Do not read clocks, sensors or random numbers here; put such values into the commands.
///
/// ```
/// use quoring::Response;
/// use quoring::plain::{PlainEntry, StateMachine, StateRefused};
///
/// struct Counter(u32);
///
/// impl StateMachine for Counter {
///     fn apply(&mut self, entry: &PlainEntry<'_>) -> Response {
///         if entry.command() == b"count" { self.0 = self.0.wrapping_add(1); }
///         self.0.to_le_bytes().into()
///     }
///
///     fn save(&self, offset: usize, piece: &mut [u8]) -> usize {
///         if offset > 0 { return 0; } // the state fits into the first piece
///         piece[..4].copy_from_slice(&self.0.to_le_bytes());
///         4
///     }
///
///     fn restore(&mut self, _offset: usize, piece: &[u8]) -> Result<(), StateRefused> {
///         if piece.is_empty() { return Ok(()); } // the end of the snapshot
///         self.0 = u32::from_le_bytes(piece.try_into().map_err(|_| StateRefused)?);
///         Ok(())
///     }
/// }
/// ```
pub trait StateMachine {
    /// Applies a command, and returns the response to its client. After a start, it is called again
    /// for the commands since the last snapshot.
    fn apply(&mut self, entry: &PlainEntry<'_>) -> Response;

    /// Copies the state from `offset` on into `piece`, which has [`PIECE`] bytes. Returns the
    /// number of bytes; 0 at the end. No command is applied between the first piece and the end.
    fn save(&self, offset: usize, piece: &mut [u8]) -> usize;

    /// Copies `piece` into the state at `offset`. The pieces come in order, and an empty one is the
    /// end. They may start again at offset 0 at any time.
    ///
    /// # Errors
    /// This firmware cannot read the snapshot. The node stops.
    fn restore(&mut self, offset: usize, piece: &[u8]) -> Result<(), StateRefused>;

    /// Announces the pieces that are saved next, for a state whose form depends on the version. It
    /// also precedes each [`digest`](Self::digest).
    fn begin_save(&mut self, snapshot: &SnapshotContext) {
        let _ = snapshot;
    }

    /// Fails if the state that was announced cannot be saved. The node reports that, and continues.
    ///
    /// # Errors
    /// See [`SaveError`](crate::SaveError).
    #[cfg(feature = "typed")]
    fn check_save(&self) -> Result<(), crate::SaveError> {
        Ok(())
    }

    /// See [`Application::known_commands`].
    #[cfg(feature = "typed")]
    fn known_commands(&self) -> Option<crate::members::Admit> {
        None
    }

    /// Announces the pieces that are restored next.
    fn begin_restore(&mut self, snapshot: &SnapshotContext) {
        let _ = snapshot;
    }

    /// Returns why [`restore`](Self::restore) has refused the snapshot, or else what a typed state
    /// has found in it. Implement it only in a type that wraps a replica, as
    /// `fn check_restore(&self) -> RestoreOutcome { self.replica.check_restore() }`.
    #[cfg(feature = "typed")]
    fn check_restore(&self) -> RestoreOutcome {
        RestoreOutcome(Ok(None))
    }

    /// See [`Application::next_deadline`].
    #[cfg(feature = "time")]
    fn next_deadline(&self) -> Option<Timestamp> {
        None
    }

    /// See [`Application::handle_deadline`].
    #[cfg(feature = "time")]
    fn handle_deadline(&mut self, now: Timestamp) {
        let _ = now;
    }

    /// See [`Application::handle_deadline_with_context`].
    #[cfg(feature = "time")]
    fn handle_deadline_with_context(&mut self, context: CommandContext) {
        self.handle_deadline(context.timestamp());
    }

    /// Announces a digest. By default that calls [`save`](Self::save), which may rely on
    /// [`begin_save`](Self::begin_save).
    #[cfg(feature = "digests")]
    #[doc(hidden)]
    fn begin_digest(&mut self, snapshot: &SnapshotContext) {
        self.begin_save(snapshot);
    }

    /// See [`Application::digest`].
    #[cfg(feature = "digests")]
    fn digest(&self, digest: &mut DigestWriter) {
        digest.add_saved(self);
    }
}

#[cfg(feature = "digests")]
impl DigestWriter {
    /// Adds all that `state` saves.
    #[doc(hidden)]
    pub fn add_saved(&mut self, state: &(impl StateMachine + ?Sized)) {
        let mut piece = [0; PIECE];
        let mut offset = 0;
        while let len @ 1.. = state.save(offset, &mut piece).min(PIECE) {
            self.add(&piece[..len]);
            offset += len;
        }
    }
}

/// A committed command.
#[derive(Clone, Copy)]
pub struct PlainEntry<'e> {
    command: &'e [u8],
    context: CommandContext,
    term: Term,
    request: Option<RequestId>,
}

/// The metadata of a snapshot.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
#[non_exhaustive]
pub struct SnapshotContext {
    /// The last entry that the snapshot covers.
    pub last: EntryId,
    /// The command version that the cluster used after that entry. All members can read a snapshot
    /// in the form of this version.
    #[cfg(feature = "versions")]
    pub command_version: u8,
    #[cfg(feature = "typed")]
    pub(crate) typed: TypedContext,
}

/// The result of [`StateMachine::check_restore`].
#[cfg(feature = "typed")]
#[derive(Clone, Copy, Debug)]
pub struct RestoreOutcome(pub(crate) Result<Option<StoredFingerprint>, crate::RestoreError>);

/// The error for a snapshot that the application cannot read.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
pub struct StateRefused;

impl<'e> PlainEntry<'e> {
    #[inline]
    pub(super) fn new(applier: &'e Applier<'_>) -> Self {
        Self {
            command: applier.command(),
            context: applier.context(),
            term: applier.entry().term,
            request: applier.request(),
        }
    }

    /// Creates an entry for a unit test.
    #[must_use]
    pub const fn for_test(command: &'e [u8], context: CommandContext) -> Self {
        Self { command, context, term: Term(1), request: None }
    }

    /// Returns the command as it was submitted.
    pub const fn command(&self) -> &'e [u8] {
        self.command
    }

    /// Returns the index, the time and the version of the command.
    pub const fn context(&self) -> CommandContext {
        self.context
    }

    /// Returns the term of the entry.
    pub const fn term(&self) -> Term {
        self.term
    }

    /// Returns the client and the number of the command if it came in a session or a stream.
    pub const fn request(&self) -> Option<RequestId> {
        self.request
    }
}

/// As an [`Application`] does, it refuses a shorter state, and a longer one unless the rest is
/// zero.
impl<const SIZE: usize> StateMachine for ByteState<SIZE> {
    fn apply(&mut self, entry: &PlainEntry<'_>) -> Response {
        Application::apply(self, entry.command)
    }

    fn save(&self, offset: usize, piece: &mut [u8]) -> usize {
        copy(self.bytes.get(offset..).unwrap_or_default(), piece)
    }

    fn restore(&mut self, offset: usize, piece: &[u8]) -> Result<(), StateRefused> {
        let len = copy(piece, self.bytes.get_mut(offset..).unwrap_or_default());
        check_unread(piece.get(len..).unwrap_or_default()).map_err(|_| StateRefused)?;
        if piece.is_empty() && offset < SIZE { Err(StateRefused) } else { Ok(()) }
    }
}

/// Copies as many bytes as there are and fit, and returns their number.
pub(crate) fn copy(from: &[u8], to: &mut [u8]) -> usize {
    to.iter_mut().zip(from).for_each(|(to, from)| *to = *from);
    from.len().min(to.len())
}

impl fmt::Debug for PlainEntry<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("PlainEntry").field("context", &self.context).field("command", &self.command).finish()
    }
}

impl fmt::Display for StateRefused {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        crate::Halt::StateRefused.fmt(f)
    }
}

impl core::error::Error for StateRefused {}
