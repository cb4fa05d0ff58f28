//! Health (`Fitness`): whether a node's application works well enough to drive outputs.
//!
//! The control loop renews a deadline with `set_fit_until`. A node is *unhealthy* after that
//! deadline, while its application hangs, and while it is blocked: see `command_flow.rs`. Its
//! output lease then ends, but it still votes and stores entries.
//!
//! A node is *behind* until its application has replayed the log after a start, and while applying
//! the committed entries takes more than a heartbeat interval, as when it saves a snapshot. It
//! could not take over immediately, so it reports to its leader that it is unhealthy. An active
//! node that is behind stays active.

use super::command_flow::SNAPSHOT_TIME;
use crate::base::capabilities::Capabilities;
use crate::base::types::{Duration, Instant, LogIndex};
use crate::config::Config;
use crate::raft::Raft;
use crate::raft::replication::progress::Progress;
use crate::report::changes::Changes;
use crate::report::event::Role;

/// After this many election timeouts, a node reports that it waits for its application. With
/// leases, it is unhealthy after this many commit times, unless the program sets another timeout.
const NORMAL_STALL: u32 = 3;

const NO_TIMEOUT: Duration = Duration(u64::MAX);
const NEVER: Instant = Instant(u64::MAX);

/// The health of a node's own application.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub(super) struct Fitness {
    /// The result of the last check.
    is_fit: bool,
    /// Whether the last check has found the application behind.
    is_behind: bool,
    /// Whether the node uses leases, or the program has reported its health.
    is_used: bool,
    /// Whether the application is saving a snapshot.
    is_saving: bool,
    /// Whether the timeout is the default, which is longer during a snapshot.
    has_default_timeout: bool,
    /// The low half of the last applied index at the last check.
    applied: u32,
    /// The time of the first check that found the application stalled with an entry to apply;
    /// `NEVER` if it has none.
    stalled_since: Instant,
    /// For how long the application may stall before the node becomes unhealthy.
    application_timeout: Duration,
    /// The application is behind unless it has applied this entry by `goal_deadline`.
    goal: LogIndex,
    goal_deadline: Instant,
    /// The deadline that the control loop has set.
    until: Instant,
}

impl Fitness {
    /// Returns the health of a node that starts with a log up to `last`.
    pub(super) fn new(config: &Config, last: LogIndex) -> Self {
        let timeout = config.commit_time().times(NORMAL_STALL);
        Self {
            is_fit: true,
            is_behind: config.lease_drift.is_some() && last.0 > 0,
            is_used: config.lease_drift.is_some(),
            is_saving: false,
            has_default_timeout: true,
            applied: 0,
            stalled_since: NEVER,
            application_timeout: if config.lease_drift.is_some() { timeout } else { NO_TIMEOUT },
            goal: last,
            goal_deadline: Instant(0),
            until: NEVER,
        }
    }

    pub(super) const fn is_behind(&self) -> bool {
        self.is_behind
    }
}

impl Raft<'_> {
    /// Declares that the application can drive outputs until `deadline`, which replaces the
    /// previous deadline. The output lease ends by then at the latest, and a leader hands over to a
    /// node that is healthy.
    pub fn set_fit_until(&mut self, now: Instant, deadline: Instant) {
        self.now = now;
        self.state.output.fitness.until = deadline;
        self.use_fitness();
        self.check_fitness();
        self.drive_or_offer();
    }

    /// Marks this node as unhealthy while its application has had an entry to apply for longer than
    /// `timeout`. With leases, the default is three election timeouts and at least 600 ms, or ten
    /// seconds during a snapshot.
    pub fn set_application_timeout(&mut self, timeout: Duration) {
        self.state.output.fitness.application_timeout = timeout;
        self.state.output.fitness.has_default_timeout = false;
        if timeout != NO_TIMEOUT {
            self.use_fitness();
        }
    }

    /// Records that the application has started to save a snapshot, and applies nothing until it
    /// has saved or declined it.
    pub const fn handle_snapshot_started(&mut self) {
        self.state.output.fitness.is_saving = true;
    }

    /// Restarts the default timeout, because the application has saved or declined a snapshot.
    pub(crate) const fn end_snapshot_stall(&mut self) {
        let fitness = &mut self.state.output.fitness;
        if fitness.is_saving && fitness.has_default_timeout {
            fitness.stalled_since = NEVER;
        }
        fitness.is_saving = false;
    }

    /// Returns whether the program has set a deadline for its outputs, but leases are disabled.
    #[doc(hidden)]
    pub const fn lacks_lease(&self) -> bool {
        self.config.lease_drift.is_none() && self.fit_until().0 != NEVER.0
    }

    /// Returns the deadline that the control loop has set.
    pub(crate) const fn fit_until(&self) -> Instant {
        self.state.output.fitness.until
    }

    /// Returns whether the last check has found this node healthy.
    pub(crate) const fn can_drive(&self) -> bool {
        self.state.output.fitness.is_fit
    }

    /// Notes that the program reports its health. Such a leader may have to hand over while
    /// active.
    pub(super) fn use_fitness(&mut self) {
        self.state.output.fitness.is_used = true;
        self.use_plans();
    }

    /// Updates whether this node is healthy, whether it is behind, and whether it has a penalty.
    #[inline(never)]
    pub(crate) fn check_fitness(&mut self) {
        let (now, applied, last) = (self.now, self.applied(), self.last());
        let applicable = self.committed().min(self.state.durable);
        self.check_command_flow();
        let fitness = &mut self.state.output.fitness;
        if applied >= applicable {
            fitness.stalled_since = NEVER;
        } else if fitness.applied != applied.0 as u32 || fitness.stalled_since == NEVER {
            fitness.stalled_since = now;
        }
        fitness.applied = applied.0 as u32;
        // The end of the log may have been replaced since the start.
        if applied >= fitness.goal.min(last) {
            (fitness.goal, fitness.goal_deadline) = (applicable, now + self.config.heartbeat_interval);
        }
        let is_fit = now < fitness.until && !self.is_blocked() && !self.application_hangs();
        let fitness = &mut self.state.output.fitness;
        let is_behind = now >= fitness.goal_deadline && self.config.lease_drift.is_some();
        let has_lapsed = fitness.is_fit && !is_fit && self.state.role == Role::Leader;
        if (fitness.is_fit, fitness.is_behind) != (is_fit, is_behind) {
            (fitness.is_fit, fitness.is_behind) = (is_fit, is_behind);
            // Both change when this node asks for votes.
            self.state.changes.add(Changes::DEADLINE);
        }
        if has_lapsed {
            self.note_lapse();
        }
        self.check_penalty();
    }

    /// Returns whether the application has had an entry to apply for longer than its timeout.
    fn application_hangs(&self) -> bool {
        let Fitness { stalled_since, application_timeout, is_saving, has_default_timeout, .. } =
            self.state.output.fitness;
        let copies_snapshot = || is_saving || self.covered().index > self.applied();
        self.now >= stalled_since + application_timeout
            && (self.now >= stalled_since + SNAPSHOT_TIME || !has_default_timeout || !copies_snapshot())
    }

    /// Returns whether a leader starts a round in each tick, to extend its lease or to learn which
    /// peers are healthy.
    #[inline(never)]
    pub(crate) fn needs_regular_rounds(&self) -> bool {
        self.state.output.fitness.is_used || self.peers.iter().any(Progress::is_unfit)
    }

    /// Returns the capabilities that a follower reports, including its health and penalty bits.
    pub(crate) fn reported_capabilities(&self) -> Capabilities {
        let penalty = if self.reports_penalty() { Capabilities::PENALTY } else { Capabilities::NONE };
        let reported = self.with_timer(self.config.capabilities.with(penalty));
        let reported = if self.reports_unsettled() { reported.without(Capabilities::SETTLED) } else { reported };
        if self.can_drive() && !self.state.output.fitness.is_behind { reported } else { reported.of_unfit_node() }
    }

    /// Returns whether the application has had an entry to apply for longer than is normal.
    pub(crate) fn waits_for_application(&self, now: Instant) -> bool {
        let fitness = &self.state.output.fitness;
        let limit = self.config.election_timeout.times(NORMAL_STALL).min(fitness.application_timeout);
        fitness.applied == self.applied().0 as u32 && now >= fitness.stalled_since + limit
    }
}

impl Progress {
    /// Returns whether the peer has reported to this leader that it is unhealthy.
    pub(crate) fn is_unfit(&self) -> bool {
        self.capabilities.is_some_and(Capabilities::is_of_unfit_node)
    }
}
