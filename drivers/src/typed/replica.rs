//! A typed state that has one owner: a main loop, a `Service` or a test.

use core::fmt;
use core::ops::Deref;
use core::task::Poll;

use super::snapshot::{StateBytes, read_pieces};
use super::{Error, TypedState, command};
#[cfg(feature = "time")]
use crate::Timestamp;
use crate::engine::applier::TypedContext;
use crate::engine::clients::Deadline;
use crate::members::Admit;
use crate::plain::{
    Link, PlainEntry, PlainNode, PolledStore, Request, RestoreOutcome, SnapshotContext, StateMachine, StateRefused,
};
#[cfg(feature = "digests")]
use crate::state::DigestWriter;
use crate::status::LogIndex;
use crate::{Application, Clock, CommandContext, Duration, Response};
use crate::{RestoreError, SaveError, StateReader, StateWriter};

/// One node's copy of the state `S`, for a main loop, a `Service` or a test. The state and each
/// command take at most `BYTES` bytes.
///
/// It dereferences to `S`, which may be stale. Only commands change the state.
///
/// ```
/// use core::task::Poll;
/// use quoring::plain::{Link, PlainNode, PolledStore, Uptime};
/// use quoring::typed::Replica;
/// # #[derive(serde::Serialize, serde::Deserialize)] struct Tank { litres: u32 }
/// # #[derive(serde::Serialize, serde::Deserialize)] enum Command { Add(u32) }
/// # impl quoring::typed::TypedState for Tank {
/// #     type Command = Command;
/// #     type Reply = u32;
/// #     fn apply(&mut self, Command::Add(more): Command) -> u32 { self.litres + more }
/// # }
///
/// fn run(mut node: PlainNode<'_, impl PolledStore, impl Link, Uptime>) {
///     let mut tank = Replica::<Tank, 16>::new(Tank { litres: 0 });
///     let mut request = tank.submit(&mut node, &Command::Add(5)).ok();
///     while node.halted().is_none() {
///         if let Err(error) = node.poll(&mut tank) { board::log(error); }
///         board::set_valve((tank.litres < 100).into());
///         let result = request.map(|request| tank.result(&mut node, request));
///         if let Some(Poll::Ready(reply)) = result {
///             request = None;
///             match reply {
///                 Ok(litres) => board::log(litres),
///                 Err(error) => board::log(error),
///             }
///         }
///     }
/// }
/// ```
///
/// A type of your own that wraps a replica must forward all trait methods, including the provided
/// ones, and pass the snapshot writer and reader on unwrapped. Otherwise a node may not detect a
/// changed type, and halts instead of migrating.
#[derive(Clone)]
pub struct Replica<S, const BYTES: usize> {
    state: S,
    /// The snapshot that a polled node is copying.
    snapshot: StateBytes<BYTES>,
    /// The outcome of encoding it.
    encoded: Result<(), SaveError>,
    /// The context of the snapshot that a polled node is restoring, and the outcome.
    restoring: Option<TypedContext>,
    restored: RestoreOutcome,
}

impl<S: TypedState, const BYTES: usize> Replica<S, BYTES> {
    /// Creates the copy from the initial state, which is the same on all nodes and at each start.
    pub const fn new(state: S) -> Self {
        Self {
            state,
            snapshot: StateBytes::new(),
            encoded: Ok(()),
            restoring: None,
            restored: RestoreOutcome(Ok(None)),
        }
    }

    /// Sends a command, as [`PlainNode::submit`] does. Ask for its [`result`](Self::result), or let
    /// the node [`forget`](PlainNode::forget) it.
    ///
    /// # Errors
    /// The command has no effect.
    pub fn submit(
        &self,
        node: &mut PlainNode<'_, impl PolledStore, impl Link + ?Sized, impl Clock>,
        command: &S::Command,
    ) -> Result<Request, Error> {
        Self::add_command(node, command, None)
    }

    /// Sends a command that expires, as [`PlainNode::submit_within`] does.
    ///
    /// # Errors
    /// The command has no effect.
    pub fn submit_within(
        &self,
        node: &mut PlainNode<'_, impl PolledStore, impl Link + ?Sized, impl Clock>,
        command: &S::Command,
        within: Duration,
    ) -> Result<Request, Error> {
        let deadline = node.deadline_after(within);
        Self::add_command(node, command, Some(deadline))
    }

    /// Encodes a command straight into the node's memory, so that it needs no buffer on the stack.
    fn add_command(
        node: &mut PlainNode<'_, impl PolledStore, impl Link + ?Sized, impl Clock>,
        command: &S::Command,
        deadline: Option<Deadline>,
    ) -> Result<Request, Error> {
        #[cfg(feature = "versions")]
        command::check_version::<S>(command, node.command_version())?;
        node.write_command(deadline, |space| command::encode_for_node::<S, BYTES>(command, space).map(<[u8]>::len))
    }

    /// Returns the reply to a command, which then ends.
    ///
    /// # Errors
    /// See [`Error`].
    pub fn result(
        &self,
        node: &mut PlainNode<'_, impl PolledStore, impl Link + ?Sized, impl Clock>,
        request: Request,
    ) -> Poll<Result<S::Reply, Error>> {
        node.result(request).map(|result| Self::decode_reply(&result.map_err(Error::of_request)?))
    }

    /// Returns the bytes of a command, for a method that takes bytes. Its version is not checked.
    ///
    /// # Errors
    /// [`Error::CommandTooLong`], [`Error::CommandAltered`] and [`Error::UnknownCommand`].
    pub fn encode(command: &S::Command) -> Result<heapless::Vec<u8, BYTES>, Error> {
        command::encode::<S, BYTES>(command)
    }

    /// Returns the bytes of a command, if all members of this node's cluster know its version.
    #[cfg(feature = "controller")]
    #[cfg_attr(not(feature = "versions"), expect(unused_variables))]
    pub(crate) fn encode_for<'b>(
        raft: &quoring_core::Raft<'_>,
        command: &S::Command,
        space: &'b mut [u8],
    ) -> Result<&'b [u8], Error> {
        #[cfg(feature = "versions")]
        command::check_version::<S>(command, raft.log_state().capabilities().command_version())?;
        command::encode_for_node::<S, BYTES>(command, space)
    }

    /// Decodes the fingerprint's probes as a node does, for a test whose nodes save no fingerprint.
    ///
    /// # Panics
    /// A conversion in the command type panics.
    #[cfg(feature = "std")]
    #[doc(hidden)]
    pub fn run_probes() {
        if S::TYPE_CHECKS {
            super::probe::record_all::<S::Command>(crate::engine::trailer::MAX_CELLS, &mut |_| {});
        }
    }

    /// Returns the reply in the response of such a method.
    ///
    /// # Errors
    /// [`Error::ReplyTooLong`] and [`Error::UnknownReply`].
    pub fn decode_reply(response: &Response) -> Result<S::Reply, Error> {
        command::decode_reply::<S>(response)
    }
}

impl<S: TypedState, const BYTES: usize> StateMachine for Replica<S, BYTES> {
    fn apply(&mut self, entry: &PlainEntry<'_>) -> Response {
        command::apply(&mut self.state, entry.command(), entry.context())
    }

    fn known_commands(&self) -> Option<Admit> {
        Some(command::admit::<S>(self.snapshot.short_commands))
    }

    fn begin_save(&mut self, snapshot: &SnapshotContext) {
        self.encoded = self.snapshot.encode(&self.state, Some(snapshot.typed));
    }

    fn check_save(&self) -> Result<(), SaveError> {
        self.encoded
    }

    fn save(&self, offset: usize, piece: &mut [u8]) -> usize {
        self.snapshot.copy(offset, piece)
    }

    fn begin_restore(&mut self, snapshot: &SnapshotContext) {
        self.restoring = Some(snapshot.typed);
    }

    fn restore(&mut self, offset: usize, piece: &[u8]) -> Result<(), StateRefused> {
        if offset == 0 {
            self.snapshot.clear();
        }
        self.restored.0 = match piece {
            [] => self.snapshot.restore(&mut self.state, self.restoring).map(Some),
            _ => self.snapshot.append(piece).map(|()| None),
        };
        self.restored.0.map(drop).map_err(|_| StateRefused)
    }

    fn check_restore(&self) -> RestoreOutcome {
        self.restored
    }

    #[cfg(feature = "time")]
    fn next_deadline(&self) -> Option<Timestamp> {
        self.state.next_deadline()
    }

    #[cfg(feature = "time")]
    fn handle_deadline(&mut self, now: Timestamp) {
        self.state.handle_deadline(now);
    }

    #[cfg(feature = "time")]
    fn handle_deadline_with_context(&mut self, context: CommandContext) {
        self.state.handle_deadline_with_context(context);
    }

    #[cfg(feature = "digests")]
    fn begin_digest(&mut self, _: &SnapshotContext) {}

    #[cfg(feature = "digests")]
    fn digest(&self, digest: &mut DigestWriter) {
        super::stored::digest(&self.state, digest);
    }
}

impl<S: TypedState, const BYTES: usize> Application for Replica<S, BYTES> {
    fn apply(&mut self, command: &[u8]) -> Response {
        self.apply_with_context(command, CommandContext::new(LogIndex(0)))
    }

    fn apply_with_context(&mut self, command: &[u8], context: CommandContext) -> Response {
        command::apply(&mut self.state, command, context)
    }

    fn known_commands(&self) -> Option<Admit> {
        Some(command::admit::<S>(self.snapshot.short_commands))
    }

    async fn save(&self, snapshot: &mut impl StateWriter) -> Result<(), SaveError> {
        let mut bytes = StateBytes::<BYTES>::new();
        bytes.short_commands = self.snapshot.short_commands;
        bytes.encode(&self.state, snapshot.typed_context())?;
        bytes.write(snapshot).await
    }

    async fn restore(&mut self, snapshot: &mut impl StateReader) -> Result<(), RestoreError> {
        self.snapshot.clear();
        read_pieces(snapshot, |piece| self.snapshot.append(piece)).await?;
        let stored = self.snapshot.restore(&mut self.state, snapshot.typed_context())?;
        snapshot.handle_fingerprint(stored);
        Ok(())
    }

    #[cfg(feature = "time")]
    fn next_deadline(&self) -> Option<Timestamp> {
        self.state.next_deadline()
    }

    #[cfg(feature = "time")]
    fn handle_deadline(&mut self, now: Timestamp) {
        self.state.handle_deadline(now);
    }

    #[cfg(feature = "time")]
    fn handle_deadline_with_context(&mut self, context: CommandContext) {
        self.state.handle_deadline_with_context(context);
    }

    #[cfg(feature = "digests")]
    async fn digest(&self, digest: &mut DigestWriter) -> Result<(), SaveError> {
        super::stored::digest(&self.state, digest);
        Ok(())
    }
}

impl<S, const BYTES: usize> Deref for Replica<S, BYTES> {
    type Target = S;

    fn deref(&self) -> &S {
        &self.state
    }
}

impl<S: fmt::Debug, const BYTES: usize> fmt::Debug for Replica<S, BYTES> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.state.fmt(f)
    }
}
