//! Marginal boards in a run without other faults. The liveness rule bounds each output gap; this
//! bounds their number. A healthy board soon becomes active, and a preferred one backs off.

use quoring_core::NodeSet;

use super::CheckResult;
use crate::sim::node::{ELECTION_TIMEOUT, id_of};
use crate::sim::world::Micros;

/// How long a preferred board waits after its second failure, less the drift of the clocks.
const WAIT_OF_PREFERRED: Micros = 55 * ELECTION_TIMEOUT.0;

#[derive(Default)]
pub(crate) struct MarginalBoards {
    boards: NodeSet,
    /// How often they may fail at the output before a healthy board drives.
    allowed_failures: u32,
    /// How often they have done so since a healthy board drove.
    failures: u32,
    /// How often a healthy board has taken over after a failure, and when it last did.
    failovers: (u32, Micros),
    /// How many failures another board has missed, and so does not count against the preferred one.
    unseen_failures: u32,
}

impl MarginalBoards {
    pub(crate) fn new(boards: NodeSet, allowed_failures: u32) -> Self {
        Self { boards, allowed_failures, ..Self::default() }
    }

    /// The output passes from one node to another.
    pub(super) fn check_successor(&mut self, from: usize, to: usize, now: Micros) -> CheckResult {
        let [was_healthy, is_healthy] = [from, to].map(|node| !self.boards.contains(id_of(node)));
        let (count, last) = self.failovers;
        if is_healthy && !was_healthy {
            (self.failures, self.failovers) = (0, (count + 1, now));
        }
        let has_waited = count < 2 + self.unseen_failures || now >= last + WAIT_OF_PREFERRED;
        let what = format_args!("took the output from the healthy node {from}");
        require!(!was_healthy || is_healthy || has_waited, "{what}, after {count} failovers")
    }

    /// Another board does not follow the marginal one that is about to fail.
    pub(crate) const fn on_unseen_failure(&mut self) {
        self.unseen_failures += 1;
    }

    /// A marginal board fails while it drives, and the core has a healthy board.
    pub(crate) fn check_failure(&mut self) -> CheckResult {
        self.failures += 1;
        let Self { failures, allowed_failures, .. } = *self;
        require!(failures <= allowed_failures, "marginal boards have failed {failures} times beside a healthy one")
    }
}
