//! The gate: a program that uses it decides itself when each output lease begins. The controller
//! does, so that a board drives only after it has obeyed the commands that the boards have heard.
//!
//! ```text
//!   elected --> Settling --(program)--> Closed --(program)--> Open
//!                                         ^---(lease ends)-----'
//! ```
//!
//! The gate only withholds the output lease, so split brain does not depend on it. The rounds carry
//! its two signals: a leader tells the position of its gate, and a follower whether it has commands
//! from before that leader's term.

use crate::base::capabilities::Capabilities;
use crate::base::types::{Instant, Term};
use crate::raft::Raft;
use crate::raft::pending::Pending;
use crate::raft::replication::progress::Progress;
use crate::report::event::Role;

/// The position of a node's gate.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default)]
#[cfg_attr(feature = "recording", derive(serde::Serialize, serde::Deserialize))]
pub enum Gate {
    /// The node has none.
    #[default]
    Absent,
    /// It is closed, and the leader may have missed commands that only its followers have.
    Settling,
    /// The output lease is withheld.
    Closed,
    /// The output lease is published, until it ends.
    Open,
}

/// What a follower knows of its leader.
#[derive(Clone, Copy, Debug)]
pub struct LeaderReport {
    /// Its gate. Without one, it counts as open.
    pub gate: Gate,
    /// Whether it has a gate, and the command version of this node.
    pub has_same_firmware: bool,
}

impl Gate {
    pub(super) const fn withholds_lease(self) -> bool {
        matches!(self, Self::Settling | Self::Closed)
    }

    pub(super) fn begin_term(&mut self) {
        if *self != Self::Absent {
            *self = Self::Settling;
        }
    }

    pub(super) fn close(&mut self) {
        if *self == Self::Open {
            *self = Self::Closed;
        }
    }
}

// The leader's side.
impl Raft<'_> {
    /// Moves the gate. To use one, call this before the first input.
    #[doc(hidden)]
    pub fn set_gate(&mut self, now: Instant, gate: Gate) {
        self.now = now;
        self.state.output.gate = gate;
        self.publish_output();
    }

    /// Returns the position of the gate.
    #[doc(hidden)]
    pub const fn gate(&self) -> Gate {
        self.state.output.gate
    }

    /// Returns whether this node would have the output lease if its gate were open.
    #[doc(hidden)]
    pub fn could_drive(&self, now: Instant) -> bool {
        now < self.ungated_end()
    }

    /// Returns whether this node leads, has applied all entries of earlier leaders, and has a lease
    /// if it uses leases.
    #[doc(hidden)]
    pub fn is_current_leader(&self, now: Instant) -> bool {
        let has_quorum = self.config.lease_drift.is_none() || self.lease_end().is_some_and(|end| now < end);
        self.state.role == Role::Leader && self.applied() >= self.state.leading.first_index() && has_quorum
    }

    /// Returns whether a follower that still responds has reported that it is not settled.
    #[doc(hidden)]
    pub fn has_unsettled_peer(&self) -> bool {
        self.peers.iter().any(|peer| peer.is_unsettled && self.has_responded(peer, self.config.election_timeout))
    }

    /// Returns whether a member other than the witness has not confirmed a round in this term.
    #[doc(hidden)]
    pub fn has_unreported_peer(&self) -> bool {
        let unreported = self.nodes_where(|peer: &Progress| !peer.has_confirmed, false);
        !self.config.without_witness(self.members().all()).intersection(unreported).is_empty()
    }

    /// Returns the capabilities in a leader's request, which describe its gate.
    pub(crate) const fn leader_capabilities(&self) -> Capabilities {
        match self.state.output.gate {
            Gate::Absent => self.config.capabilities,
            Gate::Settling => self.config.capabilities.with(Capabilities::GATE),
            Gate::Closed => self.config.capabilities.with(Capabilities::GATE_CLOSED),
            Gate::Open => self.config.capabilities.with(Capabilities::GATE_OPEN),
        }
    }
}

// The follower's side.
impl Raft<'_> {
    /// Declares that this node is not settled for the leaders of this term and later ones; with
    /// `None`, that it is for all. A leader that waits for that hears it at once.
    #[doc(hidden)]
    pub fn set_unsettled_from(&mut self, term: Option<Term>) {
        let was_unsettled = self.reports_unsettled();
        self.state.output.unsettled_from = term;
        if let Some(leader) = self.state.leader.filter(|_| was_unsettled && !self.reports_unsettled()) {
            self.schedule(leader, Pending::CONFIRM_RESPONSE);
        }
    }

    /// Returns the argument of the last call of [`set_unsettled_from`](Self::set_unsettled_from).
    #[doc(hidden)]
    pub const fn unsettled_from(&self) -> Option<Term> {
        self.state.output.unsettled_from
    }

    /// Returns what the leader of this follower has said in its last round, if there was one.
    #[doc(hidden)]
    pub fn leader_report(&self) -> Option<LeaderReport> {
        let follows = self.state.role == Role::Follower && self.state.leader.is_some();
        let leader = self.state.following.leader_capabilities().filter(|_| follows)?;
        let has_version = leader.command_version() == self.config.capabilities.command_version();
        let gate = match (leader.has_any(Capabilities::GATE_CLOSED), leader.has_any(Capabilities::GATE_OPEN)) {
            (true, true) => Gate::Settling,
            (true, false) => Gate::Closed,
            (false, _) => Gate::Open,
        };
        Some(LeaderReport { gate, has_same_firmware: leader.has_any(Capabilities::GATE) && has_version })
    }

    /// A leader without a gate is not told, because 0.1.6 gives the bit another meaning.
    pub(super) fn reports_unsettled(&self) -> bool {
        self.state.output.unsettled_from.is_some_and(|term| term <= self.state.hard.term)
            && self.state.role == Role::Follower
            && self.state.following.leader_capabilities().is_some_and(|leader| leader.has_any(Capabilities::GATE))
    }
}
