//! A preferred leader: each other node that leads hands over to it.
//!
//! The preferred node may fail each time it becomes active, and a reset erases its memory of that.
//! So the other nodes count how often it has lost leadership, and back off for longer each time. A
//! failed transfer also counts as a loss, because it may have caused an output gap.

use quoring_core::{Duration, Instant, NodeId, PeerStatus, Planted, TransferError};

use super::{NextPoll, Routine, Transfer};
use crate::engine::{Core, has_fault};

/// For how many election timeouts a leader waits after a failed transfer, during which it has
/// accepted no commands.
const PAUSE_AFTER_FAILURE: u32 = 10;
/// For how many election timeouts the preferred node waits after its second loss.
const FIRST_WAIT: u32 = 60;
/// The wait doubles with each further loss up to this one.
const MAX_LOSSES: u8 = 7;
/// After it has led for this many election timeouts, its earlier losses are forgotten.
const STEADY: u32 = 600;

pub(crate) struct Preference {
    preferred: NodeId,
    /// The transfer that is under way.
    transfer: Option<Transfer>,
    /// Whether the last known leader is the preferred node.
    leads: bool,
    /// When it has started to lead, or else the time of its last loss.
    since: Instant,
    /// How often it has lost leadership, or has failed to take it over.
    losses: u8,
}

impl Preference {
    pub(crate) const fn new(preferred: NodeId) -> Self {
        Self { preferred, transfer: None, leads: false, since: Instant(0), losses: 0 }
    }

    pub(crate) const fn preferred(&self) -> NodeId {
        self.preferred
    }

    /// Notes when the preferred node starts and ceases to lead.
    fn watch_leader(&mut self, raft: &Core<'_>, now: Instant) {
        if raft.leader().is_none_or(|leader| (leader == self.preferred) == self.leads) {
            return;
        }
        self.leads = !self.leads;
        if self.leads {
            self.since = now;
            return;
        }
        if now - self.since >= timeouts(raft, STEADY) {
            self.losses = 0;
        }
        self.count_loss(now);
    }

    fn count_loss(&mut self, now: Instant) {
        self.since = now;
        self.losses = (self.losses + 1).min(MAX_LOSSES);
    }

    /// Returns whether the preferred node has waited long enough since its last loss.
    fn has_waited(&self, raft: &Core<'_>, now: Instant) -> bool {
        if has_fault(raft, Planted::HandBackAtOnce) {
            return true;
        }
        // The first loss may be an ordinary restart.
        let Some(doublings) = self.losses.checked_sub(2) else { return true };
        now - self.since >= timeouts(raft, FIRST_WAIT << doublings)
    }

    /// Returns whether the preferred node responds, and has all committed entries and its timer.
    fn is_up_to_date(&self, raft: &Core<'_>, now: Instant) -> bool {
        #[cfg(feature = "time")]
        if raft.would_lose_timer(self.preferred) {
            return false;
        }
        let responds = |peer: &PeerStatus| peer.silence.is_some_and(|silence| silence < raft.config().election_timeout);
        raft.peer_status(now, self.preferred).filter(responds).is_some_and(|peer| peer.matched >= raft.committed())
    }
}

impl Routine for Preference {
    fn poll(&mut self, raft: &mut Core<'_>, now: Instant) -> NextPoll {
        self.watch_leader(raft, now);
        let mut transfer = match self.transfer.take() {
            Some(transfer) => transfer,
            None if raft.leads().is_none() || raft.config().id == self.preferred => return NextPoll::AfterElection,
            None if self.has_waited(raft, now) && self.is_up_to_date(raft, now) => {
                Transfer::planned(Some(self.preferred))
            }
            None => return NextPoll::At(now + raft.config().election_timeout),
        };
        match transfer.poll(raft, now) {
            None => {
                self.transfer = Some(transfer);
                NextPoll::AfterProgress
            }
            Some(Ok(_)) => NextPoll::AfterElection,
            // It may still replay its log. This attempt has paused no command.
            Some(Err(TransferError::NoSuccessor)) => NextPoll::At(now + raft.config().election_timeout),
            Some(Err(_)) => {
                self.count_loss(now);
                NextPoll::At(now + timeouts(raft, PAUSE_AFTER_FAILURE))
            }
        }
    }
}

fn timeouts(raft: &Core<'_>, count: u32) -> Duration {
    Duration(raft.config().election_timeout.0.saturating_mul(count.into()))
}
