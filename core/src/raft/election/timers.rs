//! The timers of a node. `timeouts.rs` and `vote.rs` write them.

use crate::base::types::{Duration, Instant, NodeId};

/// The timers of a node.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub(crate) struct Timers {
    heard_at: Instant,
    /// The election timeout, counted from `heard_at`. A new one is drawn each time.
    timeout: Duration,
    failed_elections: u8,
    /// The node that got this node's last pre-vote.
    pre_vote: Option<NodeId>,
    /// No other node gets a pre-vote before this time.
    pre_vote_until: Instant,
    tick_at: Instant,
}

impl Timers {
    pub(crate) const fn start_election_timeout(&mut self, now: Instant, timeout: Duration) {
        (self.heard_at, self.timeout) = (now, timeout);
    }

    /// Starts the same election timeout again.
    pub(crate) const fn hear_leader(&mut self, now: Instant) {
        self.heard_at = now;
    }

    pub(crate) fn count_failed_election(&mut self) {
        // It stays odd and even in turn.
        self.failed_elections = self.failed_elections.checked_add(1).unwrap_or(u8::MAX - 1);
    }

    pub(crate) const fn forget_failed_elections(&mut self) {
        self.failed_elections = 0;
    }

    /// Returns whether `node` gets the pre-vote. It then keeps it for one `interval`, and does not
    /// get it in the next one.
    pub(crate) fn grant_pre_vote(&mut self, now: Instant, node: NodeId, interval: Duration) -> bool {
        let (is_same, is_over) = (self.pre_vote == Some(node), now >= self.pre_vote_until);
        let is_first = is_over && (!is_same || now >= self.pre_vote_until + interval);
        if is_first {
            (self.pre_vote, self.pre_vote_until) = (Some(node), now + interval);
        }
        is_first || is_same && !is_over
    }

    pub(crate) const fn schedule_tick(&mut self, at: Instant) {
        self.tick_at = at;
    }

    /// Returns when the leader was last heard, or when the node started to wait for one.
    pub(crate) const fn heard_at(&self) -> Instant {
        self.heard_at
    }

    pub(crate) fn election_deadline(&self) -> Instant {
        self.heard_at + self.timeout
    }

    /// Returns the number of election timeouts since there was a leader. The random range grows
    /// with it, to prevent repeated split votes on clocks with a low resolution.
    pub(crate) const fn failed_elections(&self) -> u8 {
        self.failed_elections
    }

    /// Returns when a leader next checks its peers, or another node repeats its requests.
    pub(crate) const fn tick_at(&self) -> Instant {
        self.tick_at
    }
}
