//! Timeouts. The driver asks for the next deadline, so there are no regular ticks.

use crate::base::division::divide;
use crate::base::members::CAN_CHANGE;
use crate::base::types::{Duration, Instant};
use crate::planted::Planted;
use crate::raft::Raft;
use crate::report::changes::Changes;
use crate::report::event::{Role, count};

impl Raft<'_> {
    /// Returns when to call [`handle_timeout`](Self::handle_timeout). Every input may change it.
    /// `None` for a halted node.
    pub fn poll_timeout(&self) -> Option<Instant> {
        let tick = self.state.timers.tick_at;
        match self.state.role {
            Role::Halted => None,
            #[cfg(feature = "time")]
            Role::Leader => Some(self.timer_deadline().map_or(tick, |timer| timer.min(tick))),
            #[cfg(not(feature = "time"))]
            Role::Leader => Some(tick),
            Role::Follower if !self.awaits_leader_response() => Some(self.election_deadline()),
            Role::Follower | Role::PreCandidate | Role::Candidate => Some(self.election_deadline().min(tick)),
        }
    }

    /// Handles the passage of time. Does nothing before the deadline, so it may be called at any
    /// time.
    pub fn handle_timeout(&mut self, now: Instant) {
        self.now = now;
        self.check_fitness();
        self.retry_snapshot();
        #[cfg(feature = "time")]
        self.tick_timer();
        match self.state.role {
            Role::Leader if now >= self.state.timers.tick_at => {
                self.reset_tick();
                self.tick_leader();
            }
            Role::Leader | Role::Halted => {}
            _ if now >= self.election_deadline() => self.start_pre_vote(),
            Role::Follower if now >= self.state.timers.tick_at && self.awaits_leader_response() => {
                self.reset_tick();
                self.retry_requests_to_leader();
            }
            Role::PreCandidate | Role::Candidate if now >= self.state.timers.tick_at => {
                self.reset_tick();
                self.retry_recovery_requests();
                self.retry_vote_requests();
            }
            _ => {}
        }
        self.request_snapshot();
    }

    /// Starts a new election timeout: the configured one and up to a quarter of it. After failed
    /// elections the range is larger.
    pub(crate) fn reset_election_timer(&mut self) {
        const LONGEST: u8 = 4;
        let timeout = self.config.election_timeout;
        let range = match self.state.timers.failed_elections {
            0..=1 => Duration(self.config.election_jitter().0 + 1),
            failed => timeout.times(failed.min(LONGEST).into()),
        };
        self.state.changes.add(Changes::DEADLINE);
        let (_, more) = divide(self.state.random.draw(), range.0);
        self.state.timers.heard_at = self.now;
        self.state.timers.timeout = Duration(timeout.0.saturating_add(more));
    }

    /// Returns to the shortest range of election timeouts, because the term has a leader.
    pub(crate) const fn reset_election_backoff(&mut self) {
        self.state.timers.failed_elections = 0;
    }

    /// Records that the leader is alive.
    pub(crate) const fn hear_leader(&mut self) {
        self.state.timers.heard_at = self.now;
        #[cfg(feature = "time")]
        {
            self.state.clock.heard_at = self.now;
        }
    }

    #[inline(never)]
    pub(crate) fn reset_tick(&mut self) {
        self.state.changes.add(Changes::DEADLINE);
        self.state.timers.tick_at = self.now + self.config.heartbeat_interval;
    }

    /// Brings the next tick forward to this time, unless it comes earlier.
    pub(crate) fn tick_no_later_than(&mut self, at: Instant) {
        self.state.changes.add(Changes::DEADLINE);
        self.state.timers.tick_at = self.state.timers.tick_at.min(at);
    }

    /// Returns whether the leader was heard within the shortest election timeout. Such a node
    /// ignores candidates.
    pub(crate) fn has_live_leader(&self) -> bool {
        let is_heard =
            self.state.leader.is_some() && self.now - self.state.timers.heard_at < self.config.election_timeout;
        // A leader counts as hearing itself until it steps down.
        is_heard || self.state.role == Role::Leader
    }

    /// Returns whether this node can lead: it is a voter and does not recover, its term can
    /// increase, its earlier writes are durable, its log is not being reset, and a vote and a no-op
    /// entry fit.
    pub(crate) fn can_campaign(&mut self) -> bool {
        const VOTE_AND_NO_OP: usize = 2 * quoring_ring::HEADER;
        let can_campaign = (self.state.hard.is_voter || self.has_fault(Planted::VoteWhileRecovering))
            && (!CAN_CHANGE || self.members().electorate().contains(self.config.id))
            // A new cluster needs a bootstrap id first.
            && self.state.envelope.bootstrap_id > 0
            && self.state.hard.term.next().is_some()
            && self.state.hard.is_durable()
            && !self.is_installing()
            && self.ring.room() >= VOTE_AND_NO_OP
            && self.fits_no_op();
        if !can_campaign {
            count(&mut self.refusals.election);
        }
        can_campaign
    }

    /// Returns when this node asks for votes. It must not do so while a leader may rely on its
    /// promise to elect no other.
    fn election_deadline(&self) -> Instant {
        let deadline = self.state.timers.election_deadline().max(self.state.vote_lockout);
        let lets_others_try = !self.state.fitness.is_fit() && self.state.role == Role::Follower;
        if lets_others_try { deadline + self.campaign_delay() } else { deadline }
    }
}
