//! What a client waits for, and the outcome for each way that the wait can end.

use quoring_core::sessions::SessionTable;
use quoring_core::{EntryId, LogIndex, Lost, RequestId, Response};
use quoring_ring::Kind;

/// A command whose outcome a client waits for.
#[derive(Clone, Copy)]
pub(crate) enum Awaited {
    /// The command is in the log of this leader, as this entry.
    Entry(EntryId),
    /// The command was sent in a session or a stream. The index of its entry is not known.
    Request(RequestKey),
}

/// Identifies a request of a session or a stream, in whichever entry it is.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct RequestKey {
    /// [`Kind::Session`] or [`Kind::Stream`].
    pub(crate) kind: Kind,
    pub(crate) request: RequestId,
}

/// A reason why this node may never apply an awaited entry.
pub(crate) enum Interruption<'i> {
    /// A snapshot with these sessions has replaced the entries up to this index.
    Restored(LogIndex, &'i SessionTable<'i>),
    /// This node has lost its leadership.
    Resigned,
    /// This node has stopped.
    Halted,
}

impl Awaited {
    /// Returns whether the outcome of `entry`, which contains `request`, is that of the command.
    #[inline]
    pub(crate) fn is_entry(&self, entry: EntryId, request: Option<&RequestKey>) -> bool {
        match self {
            Self::Entry(own) => *own == entry,
            Self::Request(own) => request.is_some_and(|request| request.matches(own)),
        }
    }

    /// Returns the outcome of the command after an interruption; `None` if the wait continues.
    #[inline]
    pub(crate) fn outcome_after(&self, interruption: &Interruption<'_>) -> Option<Result<Response, Lost>> {
        match (interruption, self) {
            // The snapshot has the newest response of each session.
            (Interruption::Restored(index, sessions), Self::Request(RequestKey { kind: Kind::Session, request })) => {
                sessions.outcome(*index, request)
            }
            // It does not tell which requests of a stream it covers.
            (Interruption::Restored(..), Self::Request(_)) => Some(Err(Lost::Superseded)),
            (Interruption::Restored(index, _), Self::Entry(entry)) => {
                (entry.index <= *index).then_some(Err(Lost::Superseded))
            }
            // This node may not learn for a long time whether the next leader commits the entry.
            (Interruption::Resigned, Self::Entry(_)) => Some(Err(Lost::LeadershipLost)),
            // The next leader may still append a request.
            (Interruption::Resigned, Self::Request(_)) => None,
            (Interruption::Halted, _) => Some(Err(Lost::Halted)),
        }
    }
}

impl RequestKey {
    /// Returns the request in an entry, if it has one.
    #[inline]
    pub(crate) fn decode(kind: Kind, payload: &[u8]) -> Option<Self> {
        if !matches!(kind, Kind::Session | Kind::Stream) {
            return None;
        }
        RequestId::decode(payload).map(|(request, _)| Self { kind, request })
    }

    /// Returns whether an entry with this request is the one that a client with `other` waits for.
    #[inline]
    fn matches(&self, other: &Self) -> bool {
        // A request that names the wrong session must not complete the wait for the right one. Only
        // where a session is opened may the field differ: the leader may have lowered the limit.
        let is_same_session = self.request.sequence == 0 || self.request.session == other.request.session;
        self.kind == other.kind
            && self.request.client == other.request.client
            && self.request.sequence == other.request.sequence
            && is_same_session
    }
}
