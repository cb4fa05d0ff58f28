//! A preferred leader: each other node that leads hands over to it.

use quoring_core::{Duration, Instant, NodeId, PeerStatus};

use super::{NextPoll, Routine, Transfer};
use crate::engine::Core;

/// For how many election timeouts a leader waits after a failed transfer, during which it has
/// accepted no commands.
const PAUSE_AFTER_FAILURE: u64 = 10;

pub(crate) struct Preference {
    preferred: NodeId,
    /// The transfer that is under way.
    transfer: Option<Transfer>,
}

impl Preference {
    pub(crate) const fn new(preferred: NodeId) -> Self {
        Self { preferred, transfer: None }
    }

    pub(crate) const fn preferred(&self) -> NodeId {
        self.preferred
    }

    /// Returns whether the preferred node responds, and has all committed entries.
    fn is_up_to_date(&self, raft: &Core<'_>, now: Instant) -> bool {
        let responds = |peer: &PeerStatus| peer.silence.is_some_and(|silence| silence < raft.config().election_timeout);
        raft.peer_status(now, self.preferred).filter(responds).is_some_and(|peer| peer.matched >= raft.committed())
    }
}

impl Routine for Preference {
    fn poll(&mut self, raft: &mut Core<'_>, now: Instant) -> NextPoll {
        let timeout = raft.config().election_timeout;
        let mut transfer = match self.transfer.take() {
            Some(transfer) => transfer,
            None if raft.leads().is_none() || raft.config().id == self.preferred => return NextPoll::AfterElection,
            None if self.is_up_to_date(raft, now) => Transfer::planned(Some(self.preferred)),
            None => return NextPoll::At(now + timeout),
        };
        match transfer.poll(raft, now) {
            None => {
                self.transfer = Some(transfer);
                NextPoll::AfterProgress
            }
            Some(Ok(_)) => NextPoll::AfterElection,
            Some(Err(_)) => NextPoll::At(now + Duration(timeout.0.saturating_mul(PAUSE_AFTER_FAILURE))),
        }
    }
}
