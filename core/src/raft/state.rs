//! The protocol state of a node. `State` is one value that tests can clone, compare and hash. It
//! leaves out the configuration, the log, and the `Progress` that a node keeps for each peer.

use super::clients::admission::{ClientLimit, FairShare, StoreSpace};
use super::clients::forwarder::Forwarder;
use super::election::hard::Hard;
use super::election::random::Random;
use super::election::timeouts::Timers;
use super::members::change::MemberChange;
#[cfg(feature = "witness")]
use super::members::witness::WitnessUse;
use super::output::Output;
use super::reads::read_rounds::ReadRounds;
use super::rejoin::recover::Recovering;
use super::rejoin::support::OwnSupport;
use super::replication::follower::Following;
use super::replication::leader::Leading;
use super::replication::stored_commit::StoredCommit;
use super::snapshots::install::Snapshots;
use super::updates::capabilities::Reports;
#[cfg(feature = "digests")]
use super::updates::digests::Digests;
#[cfg(feature = "time")]
use super::updates::time::ClusterClock;
use crate::base::node_set::NodeSet;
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
// The order of the fields is fixed: short instructions reach only the first ones, so these are the
// ones that are used most.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
#[repr(C)]
pub struct State {
    pub(crate) role: Role,
    /// The leader of the term, once it is known.
    pub(crate) leader: Option<NodeId>,
    /// Whether this node has taken a new incarnation since it started.
    pub(crate) has_new_incarnation: bool,
    /// Whether the leader asked this node to take over, for a leadership transfer.
    pub(crate) is_successor: bool,
    /// Whether a forwarded batch is waiting for space in the log.
    pub(crate) has_waiting_receivers: bool,
    /// The instance number of the sender of the last vote request.
    pub(crate) candidate_instance: u8,
    /// Whether this node recovers, or the record that ends its recovery is not durable yet.
    pub(crate) is_recovering: bool,
    /// Whether a node of this cluster has said that it has more than the first entry.
    pub(crate) has_known_log: bool,
    pub(crate) support: OwnSupport,
    pub(crate) fair_share: FairShare,
    pub(crate) changes: Changes,
    pub(crate) hard: Hard,
    /// The members of the cluster.
    pub(crate) membership: Membership,
    /// The nodes that granted their vote or pre-vote.
    pub(crate) votes: NodeSet,
    /// The nodes that granted it without a seat.
    pub(crate) seatless_votes: NodeSet,
    pub(crate) envelope: Envelope,
    /// How often the pause after a declined snapshot has doubled since the last one was saved. This
    /// byte fills a gap here, whereas `Snapshots` would grow by eight.
    pub(crate) pause_doublings: u8,
    /// Whether a new cluster begins only when a person confirms it. This fills the same gap.
    pub(crate) needs_commission: bool,
    /// The last entry that is durable in the log or in a snapshot.
    pub(crate) durable: LogIndex,
    /// The last entry that was removed from the log. Its term is 0 if it is unknown. A durable
    /// snapshot covers it.
    pub(crate) start: EntryId,
    pub(crate) read_rounds: ReadRounds,
    pub(crate) timers: Timers,
    pub(crate) random: Random,
    pub(crate) output: Output,
    pub(crate) following: Following,
    pub(crate) leading: Leading,
    pub(crate) change: MemberChange,
    pub(crate) reports: Reports,
    #[cfg(feature = "witness")]
    pub(crate) witness: WitnessUse,
    pub(crate) client_limit: ClientLimit,
    /// What the log up to the last applied entry says about itself.
    pub(crate) log: LogState,
    #[cfg(feature = "time")]
    pub(crate) clock: ClusterClock,
    pub(crate) store: StoreSpace,
    pub(crate) snapshots: Snapshots,
    pub(crate) forwarder: Forwarder,
    pub(crate) recovering: Recovering,
    pub(crate) generations: LogGenerations,
    pub(crate) stored_commit: StoredCommit,
    /// The terms of the log.
    pub(crate) terms: TermCache,
    /// The digests of the application's state.
    #[cfg(feature = "digests")]
    pub(crate) digests: Digests,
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
        self.leading.normalize(now, now + timeout.times(2));
        #[cfg(feature = "witness")]
        self.witness.normalize();
        self.following.normalize();
    }

    /// Returns this state without positions in the ring, and without what its role does not use.
    pub(crate) fn essence(&self, flushed: quoring_ring::Position) -> Self {
        let mut state = Self { hard: self.hard.relative_to(flushed), leading: self.leading.essence(), ..self.clone() };
        (state.terms, state.changes, state.candidate_instance, state.is_recovering) = Default::default();
        state.has_known_log &= state.durable == LogIndex::ZERO;
        if state.role != Role::Leader {
            (state.leading, state.change, state.reports) = Default::default();
            #[cfg(feature = "witness")]
            {
                state.witness = WitnessUse::default();
            }
        }
        if state.role != Role::Follower || state.leader.is_none() {
            state.following = Following::default();
        }
        state
    }
}
