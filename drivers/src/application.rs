//! The `Application` trait: the same type runs on a board, in a test cluster and in the simulator.

use quoring_core::Response;
#[cfg(feature = "time")]
use quoring_core::Timestamp;

#[cfg(doc)]
use crate::Committed;
#[cfg(feature = "digests")]
use crate::engine::applier::DigestWriter;
use crate::engine::applier::{CommandContext, RestoreError, SaveError};
#[cfg(feature = "typed")]
use crate::engine::applier::{StoredFingerprint, TypedContext};

/// A replicated state machine: the application's state, and how commands change it.
///
/// [`Committed::update`] keeps it up to date. [`testing::Cluster`](crate::guide::node_testing) and
/// the simulator test the same type on a host.
///
/// It must be deterministic: the same commands must produce the same state and responses on every
/// node. Do not read clocks, sensors or random numbers here; put such values into the commands. For
/// deadlines, use [cluster time](crate::guide::time).
///
/// ```
/// use quoring::state::{Application, Response, RestoreError, SaveError, StateReader, StateWriter};
///
/// /// Sixteen valves. A command is the number of a valve and its new position.
/// #[derive(Clone, Default)]
/// struct Valves([u8; 16]);
///
/// impl Application for Valves {
///     fn apply(&mut self, command: &[u8]) -> Response {
///         match command {
///             &[valve @ 0..16, position] => {
///                 self.0[usize::from(valve)] = position;
///                 b"done".into()
///             }
///             _ => b"no such valve".into(),
///         }
///     }
///
///     async fn save(&self, snapshot: &mut impl StateWriter) -> Result<(), SaveError> {
///         snapshot.write(&self.0).await
///     }
///
///     async fn restore(&mut self, snapshot: &mut impl StateReader) -> Result<(), RestoreError> {
///         snapshot.fill(&mut self.0).await
///     }
/// }
/// ```
#[allow(async_fn_in_trait)] // As for `LogStore`.
pub trait Application {
    /// Applies a command, and returns the response to its client.
    fn apply(&mut self, command: &[u8]) -> Response;

    /// Applies a command whose effect may depend on its index, time or version. A node calls this
    /// for each command; by default, it calls [`apply`](Self::apply).
    #[inline(always)]
    fn apply_with_context(&mut self, command: &[u8], context: CommandContext) -> Response {
        let _ = context;
        self.apply(command)
    }

    /// Returns a function that accepts the commands this firmware knows; by default, none. It
    /// replaces [`Config::admit`](crate::Config::admit). If the log contains an unknown command,
    /// the node halts with [`Halt::UnknownCommand`](crate::Halt::UnknownCommand).
    #[cfg(feature = "typed")]
    fn known_commands(&self) -> Option<crate::members::Admit> {
        None
    }

    /// Returns the earliest deadline in the state; by default, none. Snapshots must contain it.
    #[cfg(feature = "time")]
    fn next_deadline(&self) -> Option<Timestamp> {
        None
    }

    /// Updates the state when cluster time, `now`, reaches the
    /// [`next_deadline`](Self::next_deadline). It must remove that deadline or move it to a later
    /// time. All nodes call this before the same entry.
    ///
    /// **It is not called while the node has no majority.** To switch an output off in any case,
    /// add a [`LocalTimer`](crate::state::LocalTimer).
    #[cfg(feature = "time")]
    fn handle_deadline(&mut self, now: Timestamp) {
        let _ = now;
    }

    /// Handles a deadline whose effect may depend on its index or version. A node calls this for
    /// each deadline; by default, it calls [`handle_deadline`](Self::handle_deadline).
    #[cfg(feature = "time")]
    fn handle_deadline_with_context(&mut self, context: CommandContext) {
        self.handle_deadline(context.timestamp());
    }

    /// Writes the whole state into a snapshot, in any number of pieces.
    ///
    /// # Errors
    /// Any error from the writer.
    async fn save(&self, snapshot: &mut impl StateWriter) -> Result<(), SaveError>;

    /// Replaces the whole state with the snapshot's. Bytes that it leaves unread must be zero:
    /// otherwise the node halts, because it would lose data.
    ///
    /// # Errors
    /// Any error from the reader, or [`RestoreError::Refused`] for a state that this firmware does
    /// not know. The state may then be partly replaced. After [`RestoreError::TooShort`] or
    /// [`RestoreError::Incomplete`], the next update restores again, 10 ms later. After `Refused`,
    /// or 100 failures in a row, the node halts with
    /// [`Halt::StateRefused`](crate::Halt::StateRefused).
    async fn restore(&mut self, snapshot: &mut impl StateReader) -> Result<(), RestoreError>;

    /// Writes the data that must match on all nodes into `digest`; by default, the whole state.
    /// A node whose digest differs from the majority's halts: see [`Committed::compare_states`].
    ///
    /// Implement it if equal states can save different bytes: those of a hash map, or of two
    /// firmware versions during an update.
    ///
    /// # Errors
    /// The same as `save`.
    #[cfg(feature = "digests")]
    async fn digest(&self, digest: &mut DigestWriter) -> Result<(), SaveError> {
        self.save(digest).await
    }
}

/// An application whose state is a few bytes.
///
/// ```
/// use quoring::state::{Application, ByteState, Response};
///
/// /// Applies a command to sixteen valves: the number of a valve and its new position.
/// fn apply(valves: &mut [u8; 16], command: &[u8]) -> Response {
///     match command {
///         &[valve @ 0..16, position] => {
///             valves[usize::from(valve)] = position;
///             b"done".into()
///         }
///         _ => b"no such valve".into(),
///     }
/// }
///
/// let mut valves = ByteState::new([0; 16], apply);
/// assert_eq!(*valves.apply(&[3, 1]), *b"done");
/// assert_eq!(valves.bytes[3], 1);
/// ```
#[derive(Clone, Copy, Debug)]
pub struct ByteState<const SIZE: usize> {
    /// The state.
    pub bytes: [u8; SIZE],
    apply: fn(&mut [u8; SIZE], &[u8]) -> Response,
}

impl<const SIZE: usize> ByteState<SIZE> {
    /// Creates the application from its initial state and the function that applies a command.
    pub const fn new(bytes: [u8; SIZE], apply: fn(&mut [u8; SIZE], &[u8]) -> Response) -> Self {
        Self { bytes, apply }
    }
}

impl<const SIZE: usize> Application for ByteState<SIZE> {
    fn apply(&mut self, command: &[u8]) -> Response {
        (self.apply)(&mut self.bytes, command)
    }

    async fn save(&self, snapshot: &mut impl StateWriter) -> Result<(), SaveError> {
        snapshot.write(&self.bytes).await
    }

    async fn restore(&mut self, snapshot: &mut impl StateReader) -> Result<(), RestoreError> {
        snapshot.fill(&mut self.bytes).await
    }
}

/// Checks the bytes of a snapshot that this firmware does not read. Later firmware may have
/// appended fields, which are no loss while they are zero.
pub(crate) fn check_unread(bytes: &[u8]) -> Result<(), RestoreError> {
    if bytes.iter().all(|&byte| byte == 0) { Ok(()) } else { Err(RestoreError::Refused) }
}

/// The destination of a saved state: a snapshot, or a `Vec` in tests.
#[allow(async_fn_in_trait)] // As for `LogStore`.
pub trait StateWriter {
    /// Writes the next bytes of the state.
    ///
    /// # Errors
    /// See [`SaveError`].
    async fn write(&mut self, bytes: &[u8]) -> Result<(), SaveError>;

    /// Returns the context for a typed state, if a node is saving this snapshot.
    #[doc(hidden)]
    #[cfg(feature = "typed")]
    fn typed_context(&self) -> Option<TypedContext> {
        None
    }
}

/// The source of a saved state: a snapshot, or a slice in tests.
#[allow(async_fn_in_trait)] // As for `LogStore`.
pub trait StateReader {
    /// Copies the next bytes into `buffer` and returns their number; 0 at the end.
    ///
    /// # Errors
    /// See [`RestoreError`].
    async fn read(&mut self, buffer: &mut [u8]) -> Result<usize, RestoreError>;

    /// Copies the next bytes into `buffer` until it is full.
    ///
    /// # Errors
    /// [`RestoreError::TooShort`] if the state ends early. See [`RestoreError`] for others.
    async fn fill(&mut self, mut buffer: &mut [u8]) -> Result<(), RestoreError> {
        while !buffer.is_empty() {
            let len = self.read(buffer).await?;
            buffer = match buffer.get_mut(len..) {
                Some(rest) if len > 0 => rest,
                _ => return Err(RestoreError::TooShort),
            };
        }
        Ok(())
    }

    /// Returns all bytes that are left.
    ///
    /// # Errors
    /// See [`RestoreError`].
    #[cfg(feature = "std")]
    async fn read_rest(&mut self) -> Result<std::vec::Vec<u8>, RestoreError> {
        let mut rest = std::vec::Vec::new();
        let mut buffer = [0; 1024];
        while let len @ 1.. = self.read(&mut buffer).await? {
            rest.extend(buffer.iter().take(len));
        }
        Ok(rest)
    }

    /// Returns the context for a typed state, if a node is restoring this snapshot.
    #[doc(hidden)]
    #[cfg(feature = "typed")]
    fn typed_context(&self) -> Option<TypedContext> {
        None
    }

    /// Receives the fingerprint that a typed state found in the snapshot.
    #[doc(hidden)]
    #[cfg(feature = "typed")]
    fn handle_fingerprint(&mut self, stored: StoredFingerprint) {
        let _ = stored;
    }
}

#[cfg(feature = "std")]
impl StateWriter for std::vec::Vec<u8> {
    async fn write(&mut self, bytes: &[u8]) -> Result<(), SaveError> {
        self.extend_from_slice(bytes);
        Ok(())
    }
}

impl StateReader for &[u8] {
    async fn read(&mut self, buffer: &mut [u8]) -> Result<usize, RestoreError> {
        let (bytes, rest) = self.split_at(buffer.len().min(self.len()));
        buffer.iter_mut().zip(bytes).for_each(|(to, from)| *to = *from);
        *self = rest;
        Ok(bytes.len())
    }
}

#[cfg(feature = "digests")]
impl StateWriter for DigestWriter {
    async fn write(&mut self, bytes: &[u8]) -> Result<(), SaveError> {
        self.add(bytes);
        Ok(())
    }

    /// A replica within the application writes no fingerprint, which depends on the firmware.
    #[cfg(feature = "typed")]
    fn typed_context(&self) -> Option<TypedContext> {
        Some(TypedContext {
            #[cfg(feature = "versions")]
            command_version: self.command_version,
            space: 0,
            is_initial: false,
        })
    }
}
