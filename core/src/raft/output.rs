//! The output: which node may drive it, and until when.

mod fitness;
mod handover;
mod lease;
mod promise;
mod record;
mod successor;

use self::fitness::Fitness;
use self::handover::Handover;
use self::lease::Lease;
use self::record::Record;
use crate::base::types::Instant;
use crate::config::Config;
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
    pub(crate) fn new(config: &Config) -> Self {
        Self {
            lease: Lease::default(),
            handover: Handover::default(),
            locked_until: Instant(0),
            fitness: Fitness::new(config),
            record: Record::default(),
        }
    }
}

impl Raft<'_> {
    /// Prepares the output for the term that this node has just won.
    pub(crate) fn begin_output(&mut self) {
        let must_wait = if self.state.is_successor { !self.is_released() } else { self.is_elected_by_witness() };
        self.begin_lease(if must_wait { self.now + self.promise() } else { Instant(0) });
        self.forget_plan();
        self.state.output.record.has_lapsed = false;
    }

    /// Checks what the argument for one driver relies on.
    pub(crate) fn assert_output_invariants(&self) {
        let (published, lease) = (Instant(self.ring.reader().lease()), &self.state.output.lease);
        assert!(published <= lease.end(), "the output lease outlasts the lease");
        assert!(published <= lease.driven_until(), "a handover would not wait for the output lease");
        assert!(published <= self.state.output.fitness.until(), "the output lease outlasts the fitness");
        assert!(lease.end() == Instant(0) || self.state.role == Role::Leader, "a node that does not lead has a lease");
    }
}
