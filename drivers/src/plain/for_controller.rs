//! What only the controller needs of its node.

use quoring_core::{EntryId, Gate, LogIndex, Refused, RequestId, Term};
use quoring_ports::{Clock, Link, PolledStore};
use quoring_ring::Kind;

use super::PlainNode;
use crate::engine::clients::Read;
use crate::engine::{Core, FrontEnd};

impl<'a, S: PolledStore, L: Link + ?Sized, C: Clock> PlainNode<'a, S, L, C> {
    /// Returns the core.
    #[doc(hidden)]
    pub const fn raft(&self) -> &Core<'a> {
        &self.front.raft
    }

    pub(crate) const fn raft_mut(&mut self) -> &mut Core<'a> {
        &mut self.front.raft
    }

    /// Returns the last entry of the last snapshot that the node has restored.
    pub(crate) const fn last_restored(&self) -> LogIndex {
        self.restored
    }

    pub(crate) fn has_free_request(&self) -> bool {
        self.front.requests.has_free_slot()
    }

    pub(crate) fn set_gate(&mut self, gate: Gate) {
        let now = self.front.now();
        self.front.step_core(|raft| raft.set_gate(now, gate));
    }

    pub(crate) fn set_unsettled_from(&mut self, term: Option<Term>) {
        self.front.step_core(|raft| raft.set_unsettled_from(term));
    }

    /// Advances a read that takes no request slot.
    pub(crate) fn poll_read(&mut self, read: &mut Read) -> Option<Result<LogIndex, Refused>> {
        let now = self.front.now();
        self.front.step_core(|raft| read.poll(raft, now))
    }

    /// Appends a command of a stream to the log of this leader. It is never forwarded or repeated.
    pub(crate) fn try_propose_in_stream(&mut self, request: &RequestId, command: &[u8]) -> Result<EntryId, Refused> {
        let now = self.front.now();
        // A second caller of `propose_request` would keep it from being inlined for the sessions.
        self.front.step_core(|raft| raft.propose_batch(now, Kind::Stream, [(*request, command)].into_iter()))
    }
}
