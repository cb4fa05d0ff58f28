//! Queries of the node's state.

use quoring_ring::Position;

use super::Raft;
use crate::base::node_set::NodeSet;
use crate::base::request::RequestId;
use crate::base::types::{EntryId, Instant, LogIndex, NodeId, Term};
use crate::config::Config;
use crate::raft::state::State;
use crate::report::event::{PeerStatus, Refusals, Role, Status};

impl Raft<'_> {
    /// Returns the writer of the ring.
    #[cfg(feature = "recording")]
    pub(crate) const fn ring(&self) -> &quoring_ring::Writer<'_> {
        &self.ring
    }

    /// Returns the protocol state, which tests can clone, compare and hash.
    #[doc(hidden)]
    pub const fn state(&self) -> &State {
        &self.state
    }

    /// Returns the status of this node.
    pub fn status(&self) -> Status {
        let if_recovering = |nodes| if self.needs_recovery_responses() { nodes } else { NodeSet::EMPTY };
        Status {
            id: self.config.id,
            role: self.state.role,
            term: self.state.hard.term,
            leader: self.state.leader,
            members: *self.members(),
            last: self.last(),
            committed: self.committed(),
            applied: LogIndex(self.ring.applied()),
            durable: self.state.durable,
            snapshot: self.covered().index,
            start: self.state.start.index,
            accepted: self.ring.accepted(),
            flushed: self.ring.flushed(),
            is_recovering: self.state.joining.is_recovering(),
            unanswered: if_recovering(self.unanswered()),
            recovering: if_recovering(self.state.recovering.others()),
        }
    }

    /// Returns the status of a peer, or `None` if there is no such peer.
    pub fn peer_status(&self, now: Instant, id: NodeId) -> Option<PeerStatus> {
        let peer = self.peers.iter().find(|peer| peer.node == id)?;
        let is_leader = self.state.role == Role::Leader;
        Some(PeerStatus {
            id,
            silence: (peer.received_at > Instant(0)).then(|| now - peer.received_at),
            matched: if is_leader { peer.matched } else { LogIndex::ZERO },
            is_recovering: is_leader && peer.nonce > 0 && peer.matched == LogIndex::ZERO,
            send_failures: peer.send_failures,
        })
    }

    /// Returns the end of the records in the ring.
    pub fn accepted(&self) -> Position {
        self.ring.accepted()
    }

    /// Returns the last entry that is known to be committed.
    pub fn committed(&self) -> LogIndex {
        LogIndex(self.ring.committed())
    }

    /// Returns the last entry that the application has applied.
    pub fn applied(&self) -> LogIndex {
        LogIndex(self.ring.applied())
    }

    /// Returns the last entry of the log that this node has not appended as the present leader.
    #[doc(hidden)]
    pub fn last_inherited(&self) -> EntryId {
        if self.state.role != Role::Leader {
            return self.last_entry();
        }
        let index = self.state.leading.first_index().previous();
        EntryId { term: self.term_of(index).unwrap_or_default(), index }
    }

    /// Returns the entry that the application must have applied before its state is complete. After
    /// a restart this is the end of the snapshot; while the node recovers, it is out of reach.
    pub fn consistent_at(&self) -> LogIndex {
        if !self.state.hard.is_voter {
            return LogIndex::CEILING;
        }
        self.applied().max(self.covered().index)
    }

    /// Returns the role of this node.
    pub const fn role(&self) -> Role {
        self.state.role
    }

    /// Returns whether this node could drive the output.
    pub fn is_fit(&self, now: Instant) -> bool {
        now < self.fit_until() && !self.is_halted()
    }

    /// Returns whether the node has stopped.
    pub fn is_halted(&self) -> bool {
        self.state.role == Role::Halted
    }

    /// Returns the term that this node leads, or `None` if it is not the leader.
    pub fn leads(&self) -> Option<Term> {
        (self.state.role == Role::Leader).then_some(self.state.hard.term)
    }

    /// Returns the leader of the term, if it is known.
    pub const fn leader(&self) -> Option<NodeId> {
        self.state.leader
    }

    /// Returns the current term.
    pub const fn term(&self) -> Term {
        self.state.hard.record().term
    }

    /// Returns the counters of refused messages.
    pub const fn refusals(&self) -> &Refusals {
        &self.refusals
    }

    /// Returns the maximum size of a message in bytes.
    pub const fn frame_limit(&self) -> usize {
        self.message_limit
    }

    /// Returns the maximum size of a command in bytes.
    pub const fn command_limit(&self) -> usize {
        self.command_limit
    }

    /// Returns the maximum size of a command of a session or a stream.
    pub const fn request_limit(&self) -> usize {
        self.command_limit.saturating_sub(RequestId::SIZE)
    }

    /// Returns the configuration.
    pub const fn config(&self) -> &Config {
        &self.config
    }
}
