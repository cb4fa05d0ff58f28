//! The output: why two boards never drive it, and which one drives next.
//!
//! ```text
//!   leader A    round |------------- lease -------------|
//!   voter          confirms |-------- promise: no vote --------|
//!   leader B                                                    elected, round |--- lease ---
//! ```
//!
//! # Why two boards never drive
//! The names in brackets are those of the conditions in `tests/proof/Lease.lean`.
//!
//! 1. A node drives only within a lease. A quorum grants that by confirming a round, and it counts
//!    from the start of the round: `extend_lease` (`granted`).
//! 2. A node that confirms a round grants no vote for an election timeout, also after a restart:
//!    `give_promise` (`waits`). Neither does the leader, until its lease has ended: `end_lease`
//!    (`waitsItself`). Quorums overlap, so each election needs the vote of one of these nodes.
//! 3. The lease is shorter than the promise, whatever the clocks do: `lease_length` (`short`).
//! 4. A successor gets votes in spite of the promises, and a witness promises nothing. So a leader
//!    that was elected in one of these ways first waits for an election timeout: `begin_output`
//!    (`successor`, `CarefulWithWitness`).
//! 5. It need not wait if the last leader has said that no timer drives any more: `are_outputs_off`
//!    (`releaseWaitsForTimer`). Nor if it is that leader itself: `renew_term` (`renewal`).
//!
//! # Who drives next
//! 1. A fit holder whose lease is being extended stays, unless the program asks for a handover.
//! 2. Only a lost output counts against a node. A leader gets a *record* when its lease or fitness
//!    runs out: `note_lapse`.
//! 3. A leader that has just lost the output offers it to a *ready* node: one that has just
//!    responded, is fit, and has applied its log: `offer_output`.
//! 4. A record only changes the order of successors and candidates. It costs at most a quarter of
//!    an election timeout: `campaign_delay`.

mod fitness;
mod handover;
mod lease;
mod promise;
mod record;
#[cfg(feature = "witness")]
mod renewal;
mod successor;

use self::fitness::Fitness;
use self::handover::Handover;
use self::lease::Lease;
use self::record::Record;
pub(crate) use self::successor::LOWEST_ID;
use crate::base::types::{Instant, LogIndex};
use crate::config::Config;
use crate::planted::Planted;
use crate::raft::Raft;
use crate::report::event::Role;

/// What a node knows about the output. Only the files of this folder can change it.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub(crate) struct Output {
    lease: Lease,
    handover: Handover,
    /// This node grants no votes before this time, because a leader may have a lease.
    locked_until: Instant,
    fitness: Fitness,
    record: Record,
}

impl Output {
    /// Returns the state of a node that starts with a log up to `last`.
    pub(crate) fn new(config: &Config, last: LogIndex) -> Self {
        Self {
            lease: Lease::default(),
            handover: Handover::default(),
            locked_until: Instant(0),
            fitness: Fitness::new(config, last),
            record: Record::default(),
        }
    }
}

impl Raft<'_> {
    /// Prepares the output for the term that this node has just won. Call it when the first index
    /// of that term is known.
    pub(crate) fn begin_output(&mut self) {
        let must_wait =
            if self.state.election.is_successor() { !self.is_released() } else { self.is_elected_by_witness() };
        self.begin_lease(if must_wait { self.now + self.promise() } else { Instant(0) });
        self.forget_plan();
        self.begin_office();
    }

    /// Handles progress of the application, for which the output may have waited.
    pub(crate) fn resume_output(&mut self) {
        if self.state.output.lease.awaits_application() {
            self.publish_output();
        }
    }

    /// Checks what the argument for one driver relies on.
    pub(crate) fn assert_output_invariants(&self) {
        let (published, lease) = (Instant(self.ring.reader().lease()), &self.state.output.lease);
        assert!(published <= lease.end(), "the output lease outlasts the lease");
        assert!(published <= lease.driven_until(), "a handover would not wait for the output lease");
        assert!(published <= self.fit_until(), "the output lease outlasts the fitness");
        let may_have_lease = self.state.role == Role::Leader || self.is_renewing_term();
        // The checker of reads must find this fault by itself.
        let may_have_lease = may_have_lease || self.has_fault(Planted::StaleLease);
        assert!(may_have_lease || lease.end() == Instant(0), "a node that does not lead has a lease");
    }
}
