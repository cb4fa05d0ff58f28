//! The status of a polled node. A program links only the methods that it calls.

use core::fmt;

use quoring_core::{Event, Generations, Instant, LogTag, Members, NodeId, PeerStatus, Refusals};
use quoring_ports::{Clock, Link, PolledStore};

use super::PlainNode;
use crate::Halt;
use crate::engine::health::{WaitReport, WaitReports, tolerates_failure};
use crate::status::Watermarks;

impl<'a, S: PolledStore, L: Link + ?Sized, C: Clock> PlainNode<'a, S, L, C> {
    /// See [`crate::Node::lease_drops`].
    pub fn lease_drops(&self) -> u32 {
        self.front.raft.lease_drops(self.front.clock.now())
    }

    /// Returns a view of the node's progress. Interrupts can use it.
    pub fn watermarks(&self) -> Watermarks<'a> {
        Watermarks::new(self.front.common.ring, self.front.raft.committed(), self.front.raft.applied())
    }

    /// Returns whether the application's state is partly replaced by a snapshot. Do not use it
    /// then.
    pub const fn is_restoring(&self) -> bool {
        self.is_restoring
    }

    /// Returns the reason why the node has stopped; `None` while it runs.
    pub const fn halted(&self) -> Option<Halt> {
        self.front.halt
    }

    /// Returns what this node knows about a peer; `None` if it has no such peer.
    pub fn peer_status(&self, id: NodeId) -> Option<PeerStatus> {
        self.front.raft.peer_status(self.front.clock.now(), id)
    }

    /// Returns the members of the cluster, according to the log of this node.
    pub fn members(&self) -> Members {
        *self.front.raft.members()
    }

    /// Returns a line for your log if a wait lasts longer than usual, at the same times as
    /// [`WaitWatch::next`](crate::status::WaitWatch::next). Call it after each poll, always with
    /// the same `reports`.
    pub fn report_wait(&self, reports: &mut WaitReports) -> Option<WaitReport> {
        reports.poll(&self.front.common, &self.front.raft, self.front.clock.now())
    }

    /// Returns whether this node leads, and the cluster would continue without any one voter.
    pub fn tolerates_failure(&self) -> bool {
        tolerates_failure(&self.front.common, &self.front.raft, self.front.clock.now())
    }

    /// Removes and returns the oldest event, for your log. The node keeps the last eight.
    pub fn poll_event(&mut self) -> Option<Event> {
        self.front.raft.poll_event()
    }

    /// Returns how many messages the node has refused, by reason.
    pub fn refusals(&self) -> Refusals {
        *self.front.raft.refusals()
    }

    /// Returns the size in bytes of the largest command that [`submit`](Self::submit) accepts.
    pub fn command_limit(&self) -> usize {
        self.front.raft.request_limit()
    }

    /// See [`crate::Node::command_version`].
    #[cfg(feature = "versions")]
    pub fn command_version(&self) -> u8 {
        self.front.raft.log_state().capabilities().command_version()
    }

    /// See [`crate::Node::different_states`].
    #[cfg(feature = "digests")]
    pub fn different_states(&self) -> crate::NodeSet {
        self.front.raft.different_states()
    }

    /// See [`crate::Node::generations`].
    pub fn generations(&self) -> Generations {
        *self.front.raft.generations()
    }

    /// See [`crate::Node::log_tag`].
    pub fn log_tag(&self) -> LogTag {
        self.front.raft.log_tag()
    }

    /// See [`crate::Node::worn_pages`].
    pub fn worn_pages(&self) -> u16 {
        self.store.device.worn_pages()
    }

    /// Returns the link, for example to read its counters.
    pub const fn link(&self) -> &L {
        self.link
    }

    /// Returns the link, for example to hand it a frame.
    pub const fn link_mut(&mut self) -> &mut L {
        self.link
    }

    /// See [`crate::Node::lease_end`]. For tests and simulation.
    pub fn lease_end(&self) -> Option<Instant> {
        self.front.raft.lease_end()
    }

    /// Checks the invariants of the Raft core. For tests and simulation.
    ///
    /// # Panics
    /// An invariant does not hold, which is a bug in Quoring.
    pub fn assert_invariants(&self) {
        self.front.raft.assert_invariants();
    }
}

impl<S, L: ?Sized, C> fmt::Debug for PlainNode<'_, S, L, C> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("PlainNode").field(&self.front.raft.status()).finish()
    }
}
