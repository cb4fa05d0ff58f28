//! Spare boards that were prepared in the factory, as the first boards were.
//!
//! Known limit: "Spares were prepared at the factory". So there is one such spare at a time, and
//! all other boards have their logs until it knows that it is a spare. Spares are blank after a
//! rescue, and while a late request of the first election could still get their vote.

use quoring::store::DEFAULT_CRC32C;

use super::Simulation;
use crate::Fault;
use crate::sim::node::id_of;
use crate::sim::world::CLUSTER;

impl Simulation {
    /// Writes the records of the factory to the blank board of `node`, in runs with such spares.
    pub(super) fn prepare_spare(&mut self, node: usize) {
        let Some(bootstrap) = self.world.bootstrap.filter(|_| self.plan.boards.has_prepared_spares) else { return };
        let (voters, own) = (bootstrap.voters, id_of(node));
        let has_predecessor = self.world.checkers.borrow().logs.lost_log(node).is_some_and(|log| log.end() > 1);
        let is_single = voters.len() > 1 && self.lost_logs().without(own).is_empty();
        let was_rescued = self.world.checkers.borrow().rescue_index > 0;
        let is_past_first_election = self.world.now() > self.world.first_election_until.get();
        if voters.contains(own) && has_predecessor && is_single && is_past_first_election && !was_rescued {
            let records = bootstrap.records(CLUSTER, DEFAULT_CRC32C);
            self.world.count_fault(Fault::PreparedSpares);
            self.world.trace(node, "medium", "prepared in the factory");
            self.world.prepare(node, &records);
            self.world.checkers.borrow_mut().on_spare_prepared(node, &records);
        }
    }

    /// Whether the node has a prepared spare that believes that it is one of the first boards.
    pub(super) fn has_prepared_spare(&self, node: usize) -> bool {
        let logs = &self.world.checkers.borrow().logs;
        logs[node].is_voter && logs[node].end() == 1 && logs.lost_log(node).is_some()
    }
}
