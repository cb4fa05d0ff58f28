//! The messages that a node has yet to send to a peer.

/// A set of messages to send to a peer, one bit each.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub(crate) struct Pending(u16);

impl Pending {
    pub(crate) const NONE: Self = Self(0);
    /// A vote request or pre-vote request.
    pub(crate) const VOTE_REQUEST: Self = Self(1);
    /// The response to a vote request. `VOTE_GRANTED` indicates whether the vote was granted. A
    /// newer response replaces an older one.
    pub(crate) const VOTE_RESPONSE: Self = Self(2);
    pub(crate) const PRE_VOTE_RESPONSE: Self = Self(4);
    pub(crate) const VOTE_GRANTED: Self = Self(8);
    /// An append that asks for a response, with or without entries.
    pub(crate) const HEARTBEAT: Self = Self(16);
    /// This node's term, for a peer with an earlier term.
    pub(crate) const HIGHER_TERM: Self = Self(32);

    /// The request to confirm the current read round, and the response.
    pub(crate) const CONFIRM_REQUEST: Self = Self(64);
    pub(crate) const CONFIRM_RESPONSE: Self = Self(128);
    /// A follower's request for the read index, and the response.
    pub(crate) const READ_INDEX: Self = Self(256);
    pub(crate) const READ_INDEX_RESPONSE: Self = Self(512);
    /// Commands that a follower forwards, and the response.
    pub(crate) const FORWARD: Self = Self(1024);
    pub(crate) const FORWARD_RESPONSE: Self = Self(2048);
    /// The request to start an election, for a leadership transfer.
    pub(crate) const TIMEOUT_NOW: Self = Self(4096);
    /// A recovery request of this node, and the response to one of the peer.
    pub(crate) const RECOVER: Self = Self(8192);
    pub(crate) const RECOVER_RESPONSE: Self = Self(16384);
    /// The message that another node with the peer's id is running.
    pub(crate) const DUPLICATE_ID: Self = Self(32768);

    /// The messages on behalf of clients, between a leader and its followers.
    pub(crate) const CLIENTS: Self = Self(0x1FC0);
    /// All messages that are not part of replication.
    pub(crate) const RARE: Self = Self(Self::ELECTION.0 | Self::CLIENTS.0 | Self::RECOVERY.0);
    /// The messages to recovering nodes and to nodes with a duplicate id.
    pub(crate) const RECOVERY: Self = Self(Self::RECOVER.0 | Self::RECOVER_RESPONSE.0 | Self::DUPLICATE_ID.0);
    /// The messages of elections.
    pub(crate) const ELECTION: Self =
        Self(Self::VOTE_REQUEST.0 | Self::VOTE_RESPONSE.0 | Self::PRE_VOTE_RESPONSE.0 | Self::HIGHER_TERM.0);

    /// Returns whether any of these bits is set.
    pub(crate) const fn has(self, bit: Self) -> bool {
        self.0 & bit.0 != 0
    }

    pub(crate) const fn set(&mut self, bit: Self) {
        self.0 |= bit.0;
    }

    pub(crate) const fn clear(&mut self, bit: Self) {
        self.0 &= !bit.0;
    }

    /// Returns the messages that are in both sets.
    pub(crate) const fn intersection(self, other: Self) -> Self {
        Self(self.0 & other.0)
    }
}
