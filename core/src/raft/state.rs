//! The protocol state of a node. `State` is one value that tests can clone, compare and hash. It
//! leaves out the configuration, the log, and the `Progress` that a node keeps for each peer.

use super::clients::admission::{ClientLimit, FairShare, StoreSpace};
use super::clients::forwarder::Forwarder;
use super::election::candidate::Election;
use super::election::hard::Hard;
use super::election::random::Random;
use super::election::timeouts::Timers;
use super::members::change::MemberChange;
use super::members::witness_use::WitnessUse;
use super::output::Output;
use super::reads::read_rounds::ReadRounds;
use super::rejoin::joining::Joining;
use super::rejoin::recover::Recovering;
use super::replication::following::Following;
use super::replication::leading::Leading;
use super::replication::stored_commit::StoredCommit;
use super::snapshots::install::{SnapshotPause, Snapshots};
use super::updates::capabilities::Reports;
use super::updates::digests::Digests;
use super::updates::time::ClusterClock;
#[cfg(feature = "planted-faults")]
use crate::base::types::Instant;
use crate::base::types::{EntryId, LogIndex, NodeId};
use crate::log::Membership;
use crate::log::generations::LogGenerations;
use crate::log::log_state::LogState;
use crate::log::term_cache::TermCache;
use crate::report::changes::Changes;
use crate::report::event::Role;
use crate::wire::Envelope;

/// The protocol state of a node.
///
/// The fields with a comment are those that all rules share. Each other one is the state of a
/// subject: only the files in the folder of its type can reach into it.
// The field order is fixed: short instructions reach only the first ones, so these are the ones
// that are used most.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
#[repr(C)]
pub struct State {
    /// Whether this node is a follower, a candidate or the leader.
    pub(super) role: Role,
    /// The leader of the term, once it is known.
    pub(super) leader: Option<NodeId>,
    pub(super) joining: Joining,
    pub(super) snapshot_pause: SnapshotPause,
    /// What the caller must handle.
    pub(super) changes: Changes,
    /// The paper's persistent state: `currentTerm` and `votedFor`.
    pub(super) hard: Hard,
    /// The cluster members.
    pub(super) membership: Membership,
    pub(super) election: Election,
    /// What the header of each message says about this node.
    pub(super) envelope: Envelope,
    /// The last entry that is durable in the log or in a snapshot.
    pub(super) durable: LogIndex,
    /// The last entry that was removed from the log. Its term is 0 if it is unknown. A durable
    /// snapshot covers it.
    pub(super) start: EntryId,
    pub(super) read_rounds: ReadRounds,
    pub(super) timers: Timers,
    pub(super) random: Random,
    pub(super) output: Output,
    pub(super) following: Following,
    pub(super) leading: Leading,
    pub(super) change: MemberChange,
    pub(super) reports: Reports,
    pub(super) witness: WitnessUse,
    pub(super) fair_share: FairShare,
    pub(super) client_limit: ClientLimit,
    /// The metadata derived from the log up to the last applied entry.
    pub(super) log: LogState,
    pub(super) clock: ClusterClock,
    pub(super) store: StoreSpace,
    pub(super) snapshots: Snapshots,
    pub(super) forwarder: Forwarder,
    pub(super) recovering: Recovering,
    /// The generations in the log.
    pub(super) generations: LogGenerations,
    pub(super) stored_commit: StoredCommit,
    /// The terms of the log.
    pub(super) terms: TermCache,
    pub(super) digests: Digests,
}

#[cfg(feature = "recording")]
impl State {
    /// Returns whether the node votes, which it does not while it recovers.
    pub(crate) fn is_voter(&self) -> bool {
        self.hard.is_voter
    }
}

#[cfg(feature = "planted-faults")]
impl State {
    /// Sets everything that depends on time or chance to fixed values, for the explorer.
    pub(crate) fn normalize(&mut self, now: Instant, config: &crate::Config) {
        let timeout = config.election_timeout;
        self.timers = Timers::normalized(now, timeout);
        self.random = Random::new(config.seed, config.id);
        self.read_rounds = ReadRounds::default();
        self.output = Output::new(config, LogIndex::ZERO);
        self.client_limit = ClientLimit::default();
        self.digests = Digests::default();
        self.leading.normalize(now, now + timeout.times(2));
        self.witness.normalize();
        self.following.normalize();
    }

    /// Returns this state without positions in the ring, and without what its role does not use.
    pub(crate) fn canonical(&self, flushed: quoring_ring::Position) -> Self {
        let mut state =
            Self { hard: self.hard.relative_to(flushed), leading: self.leading.canonical(), ..self.clone() };
        (state.terms, state.changes) = Default::default();
        state.joining = self.joining.canonical(self.durable);
        if state.role != Role::Leader {
            (state.leading, state.change, state.reports, state.witness) = Default::default();
        }
        if state.role != Role::Follower || state.leader.is_none() {
            state.following = Following::default();
        }
        state
    }
}
