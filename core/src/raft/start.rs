//! Node startup, from the configuration and the replayed log.

use heapless::Deque;
use quoring_ring::{Checksum, Writer, record_size};

use super::Raft;
use super::clients::admission::{ClientLimit, FairShare, StoreSpace, command_limit};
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
use super::replication::progress::Progress;
use super::replication::stored_commit::StoredCommit;
use super::snapshots::install::{SnapshotPause, Snapshots};
use super::state::State;
use super::updates::capabilities::Reports;
use super::updates::digests::Digests;
use super::updates::time::ClusterClock;
use crate::base::instance;
use crate::base::late::Late;
use crate::base::members::{CAN_CHANGE, Members};
use crate::base::types::{Instant, NodeId};
use crate::config::{Config, ConfigError};
use crate::log::Membership;
use crate::log::capacity::Capacity;
use crate::log::generations::LogGenerations;
use crate::log::log_state::LogState;
use crate::log::replay::Recovered;
use crate::log::term_cache::TermCache;
use crate::planted::Planted;
use crate::report::changes::Changes;
use crate::report::event::{Event, Refusals, Role};
use crate::wire::Envelope;

impl<'a> Raft<'a> {
    /// Starts a node for [`open`](Self::open), or for an engine that owns its ring.
    ///
    /// `peers` has at least one element for each other node. The ring is empty and starts at
    /// [`Recovered::origin`].
    #[doc(hidden)]
    // Inlined into the task that starts a node, half of this code would compute field addresses on
    // that task's stack.
    #[inline(never)]
    pub fn start<'p>(
        memory: &'p mut Late<Self>,
        config: &Config,
        message_limit: usize,
        recovered: &Recovered,
        ring: Writer<'a>,
        peers: &'a mut [Progress],
        now: Instant,
    ) -> Result<&'p mut Self, ConfigError> {
        config.validate()?;
        let members = *first_membership(config, recovered).members();
        if !config.lists(&members) {
            return Err(ConfigError::Members { members: members.all(), configured: config.nodes() });
        }
        let peers = peers.get_mut(..config.peers().len() as usize).ok_or(ConfigError::Peers)?;
        let command_limit = command_limit(ring.capacity(), message_limit)
            .filter(|limit| recovered.bootstrap_id > 0 || *limit >= Members::SIZE)
            .ok_or(ConfigError::FrameTooSmall)?;
        let store = StoreSpace::new(&Capacity::UNLIMITED, ring.capacity(), record_size(command_limit));
        let checksum = Checksum::new(config.cluster.0, config.crc);
        let raft = memory.fill(Self {
            state: State::new(config, recovered, &store),
            now,
            checksum,
            events: const { Deque::new() },
            refusals: Refusals::default(),
            peers,
            peer_indices: [0; NodeId::COUNT],
            message_limit,
            command_limit,
            ring,
            config: *config,
            forward_buffer: &mut [],
            approach_target: None,
            tick_plan: None,
            lease_drops: 0,
        });
        raft.state.terms.copy_from(&recovered.terms);
        raft.choose_capabilities();
        raft.assign_peers();
        raft.begin();
        raft.restore_promise(recovered.promise);
        raft.restore_commit(recovered.committed);
        raft.restore_generations(&recovered.generations);
        Ok(raft)
    }

    /// Gives each peer its element of `peers`.
    fn assign_peers(&mut self) {
        // A plain loop needs less flash than two `zip`s.
        let mut number = 0;
        for node in self.config.peers().iter() {
            let Some(peer) = self.peers.get_mut(usize::from(number)) else { return };
            // Discard what was scheduled before a restart.
            peer.reset(node);
            number += 1;
            if let Some(entry) = self.peer_indices.get_mut(usize::from(node.get())) {
                *entry = number;
            }
        }
    }

    /// Starts the timers, and the recovery if the node needs one.
    fn begin(&mut self) {
        let is_voter = self.state.hard.is_voter;
        let has_bootstrap_id = self.state.envelope.bootstrap_id > 0;
        self.state.clock.start(self.now);
        // Grant no votes at first, because a leader may still rely on a lease from before the
        // restart. A recovering node also waits until no more responses to its earlier requests
        // arrive.
        let mut may_have_granted_lease = self.state.hard.grants_leases;
        if self.has_fault(Planted::ForgetLease) {
            may_have_granted_lease = false;
        }
        if may_have_granted_lease || !is_voter || !has_bootstrap_id {
            self.lock_votes(self.now + self.config.election_timeout);
        }
        self.reset_log();
        self.start_granting_leases();
        self.restore_penalty();
        self.reset_election_timer();
        if CAN_CHANGE && has_bootstrap_id && self.state.envelope.bootstrap_id.is_multiple_of(2) {
            self.report(Event::ContinuesAfterLoss);
        }
        // Not an error, because other commands still work.
        if self.request_limit() == 0 && self.config.capabilities.sessions() > 0 {
            self.report(Event::NoSpaceForSessions);
        }
        if self.has_fault(Planted::ForgetRecovery) && has_bootstrap_id {
            return self.state.hard.set_voter(true);
        }
        if !is_voter {
            self.begin_recovery();
        } else if !has_bootstrap_id {
            self.start_recovery_requests();
        }
    }
}

impl State {
    /// Returns the state of a follower without a leader. It lacks the terms of the log.
    // The result of a call would pass through the stack.
    #[inline(always)]
    fn new(config: &Config, recovered: &Recovered, store: &StoreSpace) -> Self {
        let random = Random::new(config.seed, config.id);
        let instance = match recovered.hard.is_voter {
            true => instance::of_known(random.last()),
            false => instance::of_unknown(random.last()),
        };
        Self {
            store: *store,
            stored_commit: StoredCommit::default(),
            timers: Timers::default(),
            random,
            snapshots: Snapshots::new(recovered),
            snapshot_pause: SnapshotPause::default(),
            read_rounds: ReadRounds::default(),
            following: Following::default(),
            leading: Leading::default(),
            change: MemberChange::default(),
            reports: Reports::default(),
            witness: WitnessUse::default(),
            client_limit: ClientLimit::default(),
            log: LogState::EMPTY,
            clock: ClusterClock::default(),
            forwarder: Forwarder::default(),
            recovering: Recovering::default(),
            fair_share: FairShare::default(),
            role: Role::Follower,
            leader: None,
            output: Output::new(config, recovered.last),
            changes: Changes::default(),
            election: Election::default(),
            joining: Joining::default(),
            generations: LogGenerations::default(),
            envelope: Envelope {
                cluster: config.cluster,
                bootstrap_id: recovered.bootstrap_id,
                node: config.id,
                instance,
                crc: config.crc,
            },
            membership: first_membership(config, recovered),
            hard: Hard::new(recovered.hard),
            durable: recovered.last,
            start: recovered.start,
            terms: TermCache::default(),
            digests: Digests::default(),
        }
    }
}

/// Returns the membership according to the log, or to the settings where the log has none.
const fn first_membership(config: &Config, recovered: &Recovered) -> Membership {
    recovered.membership.or_first(Members::voters(config.voters))
}
