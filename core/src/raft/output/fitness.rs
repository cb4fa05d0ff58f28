//! Fitness: whether the application of a node can drive outputs. The control loop renews a deadline
//! with `set_fit_until`. A node is unfit after that deadline, and while its application hangs.
//!
//! 1. The output lease ends at the deadline or earlier, and an unfit leader does not extend it.
//! 2. An unfit node votes and stores as usual. But it tells its leader, is no successor, and waits
//!    longer before it campaigns. It can still win, because it alone may have the newest log, and
//!    because commands must be committed also if all nodes are unfit.
//! 3. An unfit leader hands over as soon as a fit voter has its log. `record.rs` says to which
//!    one, and keeps a fault of all nodes from passing the output around.
//!
//! These rules only shorten leases and delay candidates, so safety does not depend on them.

use crate::base::capabilities::Capabilities;
use crate::base::types::{Duration, Instant};
use crate::config::Config;
use crate::raft::Raft;
use crate::raft::replication::progress::Progress;
use crate::raft::replication::transfer::{Tick, TransferRules};
use crate::report::changes::Changes;

/// After this many election timeouts, a node reports that it waits for its application.
const NORMAL_STALL: u32 = 3;
/// With leases, a node is unfit after its application has applied nothing for this time, unless the
/// program sets another. It is long, because saving a snapshot can take seconds.
const APPLICATION_TIMEOUT: Duration = Duration::from_millis(10_000);
/// The election timeouts by which an unfit follower campaigns later.
const CAMPAIGN_DELAY: u32 = 3;

const NO_TIMEOUT: Duration = Duration(u64::MAX);
const NEVER: Instant = Instant(u64::MAX);

/// What a node knows about its own application.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub(super) struct Fitness {
    /// The result of the last check.
    is_fit: bool,
    /// Whether the program has set a deadline or a timeout for its application.
    is_used: bool,
    /// The low half of the last applied index at the last check.
    applied: u32,
    /// The first check that found the application stalled with an entry to apply; `NEVER` if it has
    /// none.
    stalled_since: Instant,
    /// For how long the application may stall before the node is unfit.
    application_timeout: Duration,
    /// The deadline that the control loop has set.
    until: Instant,
}

impl Fitness {
    pub(super) const fn new(config: &Config) -> Self {
        Self {
            is_fit: true,
            is_used: false,
            applied: 0,
            stalled_since: NEVER,
            application_timeout: if config.lease_drift.is_some() { APPLICATION_TIMEOUT } else { NO_TIMEOUT },
            until: NEVER,
        }
    }

    pub(super) const fn is_fit(&self) -> bool {
        self.is_fit
    }

    pub(super) const fn is_used(&self) -> bool {
        self.is_used
    }

    /// Returns the deadline that the control loop has set.
    pub(super) const fn until(&self) -> Instant {
        self.until
    }
}

impl Raft<'_> {
    /// Says that the application can drive outputs until `deadline`, which replaces the last one.
    /// The output lease ends then at the latest, and a leader hands over to a node that is fit.
    pub fn set_fit_until(&mut self, now: Instant, deadline: Instant) {
        self.now = now;
        self.state.output.fitness.until = deadline;
        self.use_fitness();
        self.check_fitness();
        self.publish_output();
    }

    /// Makes this node unfit while its application has had an entry to apply for longer than
    /// `timeout`. With leases, the default is ten seconds.
    pub fn set_application_timeout(&mut self, timeout: Duration) {
        self.state.output.fitness.application_timeout = timeout;
        if timeout != NO_TIMEOUT {
            self.use_fitness();
        }
    }

    /// Returns the deadline that the control loop has set.
    pub(crate) const fn fit_until(&self) -> Instant {
        self.state.output.fitness.until
    }

    /// Returns whether the last check has found this node fit.
    pub(crate) const fn can_drive(&self) -> bool {
        self.state.output.fitness.is_fit
    }

    /// Returns until when the node lets the others ask for votes first.
    pub(crate) const fn lets_others_try_until(&self) -> Instant {
        if self.can_drive() { self.state.output.record.keeps_failing_until() } else { NEVER }
    }

    /// Lets this node hand over when it leads and is unfit.
    pub(super) fn use_fitness(&mut self) {
        self.state.output.fitness.is_used = true;
        self.transfer_rules = Some(&TransferRules { tick: |raft| raft.tick_fitness(), ..TransferRules::PLANNED });
    }

    /// Finds out whether this node is fit now.
    #[inline(never)]
    pub(crate) fn check_fitness(&mut self) {
        let applied = self.applied();
        let has_work = applied < self.committed().min(self.state.durable);
        let fitness = &mut self.state.output.fitness;
        if !has_work {
            fitness.stalled_since = NEVER;
        } else if fitness.applied != applied.0 as u32 || fitness.stalled_since == NEVER {
            fitness.stalled_since = self.now;
        }
        fitness.applied = applied.0 as u32;
        let is_fit = self.now < fitness.until && self.now < fitness.stalled_since + fitness.application_timeout;
        if fitness.is_fit != is_fit {
            fitness.is_fit = is_fit;
            self.state.changes.add(Changes::DEADLINE);
        }
    }

    /// Starts a transfer if another node should lead and can take over. Then advances any transfer.
    fn tick_fitness(&mut self) -> Tick {
        if self.needs_successor()
            && self.has_fit_follower(Capabilities::NONE)
            && self.next_successor().is_some_and(|successor| self.may_hand_over_to(successor))
            // The transfer names nobody, so that it may choose again if this successor fails.
            && self.transfer(self.now, None).is_ok()
        {
            self.begin_probation();
        }
        self.tick_plan()
    }

    /// Returns whether this leader should choose a successor now.
    fn needs_successor(&mut self) -> bool {
        let is_due = !self.state.output.fitness.is_fit || self.prefers_clean_node();
        // The successor may have reported since its choice that it is unfit, too.
        is_due && self.transfer_target().is_none_or(|chosen| self.peer(chosen).is_some_and(|peer| peer.is_unfit()))
    }

    /// Returns whether this unfit leader must step down instead of handing over. That is so in a
    /// program that never sets its fitness, because it may lack the code for a transfer.
    pub(crate) fn must_make_way(&self) -> bool {
        !self.state.output.fitness.is_fit
            && !self.state.output.fitness.is_used
            && self.has_fit_follower(Capabilities::NONE)
    }

    /// Returns whether a follower could take over: it has reported that it is fit and none of the
    /// `unwanted` things, and it has an entry of this leader's term.
    #[inline(never)]
    pub(super) fn has_fit_follower(&self, unwanted: Capabilities) -> bool {
        self.peers.iter().any(|peer| {
            self.can_succeed(peer)
                && peer.capabilities.is_some_and(|reported| !reported.has_any(unwanted))
                && peer.matched >= self.state.leading.first_index()
        })
    }

    /// Returns whether a leader asks all peers in each tick, to learn which of them are fit.
    #[inline(never)]
    pub(crate) fn asks_for_fitness(&self) -> bool {
        self.state.output.fitness.is_used || self.peers.iter().any(Progress::is_unfit)
    }

    /// Returns the capabilities that a follower reports, which include whether it is fit and clean.
    pub(crate) fn reported_capabilities(&self) -> Capabilities {
        let record = if self.is_on_probation() { Capabilities::ON_PROBATION } else { Capabilities::NONE };
        let reported = self.config.capabilities.with(record);
        if self.state.output.fitness.is_fit { reported } else { reported.of_unfit_node() }
    }

    /// Returns how much later an unfit follower campaigns.
    pub(crate) const fn campaign_delay(&self) -> Duration {
        self.config.election_timeout.times(CAMPAIGN_DELAY)
    }

    /// Returns whether the application has had an entry to apply for longer than is normal.
    pub(crate) fn waits_for_application(&self, now: Instant) -> bool {
        let fitness = &self.state.output.fitness;
        let limit = self.config.election_timeout.times(NORMAL_STALL).min(fitness.application_timeout);
        fitness.applied == self.applied().0 as u32 && now >= fitness.stalled_since + limit
    }
}

impl Progress {
    /// Returns whether the peer has reported to this leader that it is unfit.
    pub(crate) fn is_unfit(&self) -> bool {
        self.capabilities.is_some_and(Capabilities::is_of_unfit_node)
    }
}
