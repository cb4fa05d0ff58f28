//! The known limits. Each is one predicate that classifies a failure of the liveness rule after it
//! has happened. None moves a deadline.

use super::Simulation;
use crate::KnownLimit;
use crate::sim::checker::Wait;
use crate::sim::node::{HEARTBEAT, id_of};

impl Simulation {
    /// Returns the known limit that explains an overdue wait.
    pub(super) fn classify(&self, wait: Wait) -> Option<KnownLimit> {
        KnownLimit::all().find(|limit| match limit {
            KnownLimit::WitnessVote => self.is_witness_bound_to_minority(wait),
            KnownLimit::BusyApplication => self.was_application_busy(wait),
        })
    }

    /// Whether the core needs the witness, whose vote counts for the log of a node outside it.
    fn is_witness_bound_to_minority(&self, Wait { guarantee, .. }: Wait) -> bool {
        let checkers = self.world.checkers.borrow();
        let mut minority = (0..self.options.nodes).filter(|&node| !guarantee.core.contains(id_of(node)));
        let needs_witness = !self.members().is_quorum(self.with_log(guarantee.core));
        guarantee.bound > 0 && needs_witness && minority.any(|node| checkers.may_have_only_log(node))
    }

    /// Whether applications in the core were busy for two heartbeat intervals of the wait.
    fn was_application_busy(&self, Wait { since, .. }: Wait) -> bool {
        let periods = self.liveness.busy.iter().rev().take_while(|&&(_, end)| end > since);
        periods.map(|&(begin, end)| end - begin.max(since)).sum::<u64>() >= 2 * HEARTBEAT.0
    }
}
