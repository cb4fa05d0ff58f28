//! A committed entry, which the application applies.

use core::fmt;

use quoring_core::{LogIndex, RequestId, Response, Term};
use quoring_ring::Expected;

use super::{Committed, Current};
use crate::asynchronous::Platform;
use crate::engine::applier::CommandContext;

/// A committed entry that the application must apply. It is valid until the next step.
///
/// Apply its [`command`](Self::command), then [`respond`](Self::respond). If you drop the entry
/// instead, its client gets an empty response when you ask for the next step.
pub struct Entry<'e, 'a, P: Platform> {
    pub(super) committed: &'e mut Committed<'a, P>,
}

impl<P: Platform> Entry<'_, '_, P> {
    /// Returns the command as it was proposed.
    pub fn command(&self) -> &[u8] {
        self.committed.applier.command()
    }

    /// Returns the client and the number of the command if it came in a session or a stream. A
    /// session's command is yielded only once, however often the client sent it.
    pub fn request(&self) -> Option<RequestId> {
        self.committed.applier.request()
    }

    /// Returns the index of the entry in the log.
    pub const fn index(&self) -> LogIndex {
        self.committed.applier.entry().index
    }

    /// Returns the term of the entry.
    pub const fn term(&self) -> Term {
        self.committed.applier.entry().term
    }

    /// Returns the command version that the cluster used when the entry was appended. Tie any
    /// change in a command's meaning to a version, so that all nodes switch at the same entry.
    #[cfg(feature = "versions")]
    pub const fn command_version(&self) -> u8 {
        self.committed.applier.command_version()
    }

    /// Returns the index, the time and the version of the command.
    pub const fn context(&self) -> CommandContext {
        self.committed.applier.context()
    }

    /// Completes the entry, and sends `response` to the client if it waits on this node. A response
    /// is truncated to [`RESPONSE_LIMIT`](crate::state::RESPONSE_LIMIT) bytes.
    pub fn respond(self, response: &[u8]) {
        let cut = response.get(..response.len().min(crate::state::RESPONSE_LIMIT)).expected().unwrap_or_default();
        self.committed.current = Current::None;
        self.committed.finish(&Response::new(cut).expected().unwrap_or(Response::EMPTY));
    }
}

impl<P: Platform> fmt::Debug for Entry<'_, '_, P> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Entry").field("id", &self.committed.applier.entry()).field("command", &self.command()).finish()
    }
}
