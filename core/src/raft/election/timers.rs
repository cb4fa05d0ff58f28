//! The timers of a node.

use crate::base::types::{Duration, Instant, NodeId};

/// The timers of a node.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub(crate) struct Timers {
    /// When the leader was last heard, or when the node started to wait for one.
    pub(super) heard_at: Instant,
    /// The election timeout, counted from `heard_at`. A new one is drawn each time.
    pub(super) timeout: Duration,
    /// The number of election timeouts since there was a leader. The random range grows
    /// with it, to prevent repeated split votes on clocks with a low resolution.
    pub(super) failed_elections: u8,
    /// The node that got this node's last pre-vote.
    pre_vote: Option<NodeId>,
    /// No other node gets a pre-vote before this time.
    pre_vote_until: Instant,
    /// When a leader next checks its peers, or another node repeats its requests.
    pub(super) tick_at: Instant,
}

impl Timers {
    /// Returns timers for the explorer: a tick is due, and no leader was heard for one `timeout`.
    #[cfg(feature = "planted-faults")]
    pub(crate) fn normalized(now: Instant, timeout: Duration) -> Self {
        let heard_at = Instant(now.0.saturating_sub(timeout.0));
        Self { heard_at, timeout: timeout.times(2), tick_at: now, ..Self::default() }
    }

    pub(super) fn count_failed_election(&mut self) {
        // It stays odd and even in turn.
        self.failed_elections = self.failed_elections.checked_add(1).unwrap_or(u8::MAX - 1);
    }

    /// Returns whether `node` gets the pre-vote. It then keeps it for one `interval`, and does not
    /// get it in the next one.
    pub(super) fn grant_pre_vote(&mut self, now: Instant, node: NodeId, interval: Duration) -> bool {
        let (is_same, is_over) = (self.pre_vote == Some(node), now >= self.pre_vote_until);
        let is_first = is_over && (!is_same || now >= self.pre_vote_until + interval);
        if is_first {
            self.pre_vote = Some(node);
            self.pre_vote_until = now + interval;
        }
        is_first || is_same && !is_over
    }

    pub(super) fn election_deadline(&self) -> Instant {
        self.heard_at + self.timeout
    }
}
