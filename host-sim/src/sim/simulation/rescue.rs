//! Rescues: all logs but one are lost, and the cluster continues from that log, as "Rescue a
//! cluster" in the guide's Operations page describes. The operator then adds the blank boards.
//!
//! The survivor has all committed entries, so the clients keep all their guarantees. Known limit:
//! "A majority loses its logs". All other boards are erased. Known limit: "A rescue creates a
//! second cluster".

use quoring::NodeSet;
use quoring::repair::Repair;

use super::Simulation;
use crate::sim::node::id_of;
use crate::sim::world::Micros;
use crate::{Checker, Fault};

impl Simulation {
    /// Cuts the power of all nodes, and rescues the cluster from one that can be the survivor. The
    /// new voters are that node and, if it `has_partner`, one blank member.
    pub(super) fn rescue(&mut self, outage: Micros, has_partner: bool) {
        self.cut_all_power(outage);
        let candidates = (0..self.options.nodes).filter(|&node| self.can_survive(node)).map(id_of).collect();
        let Some(survivor) = self.pick_one(candidates) else { return };
        let others = self.with_log(self.members_in_log(survivor)).without(id_of(survivor));
        let partner = self.pick_one(others).filter(|_| has_partner);
        let voters: NodeSet = partner.into_iter().chain([survivor]).map(id_of).collect();

        let repair = self.world.continue_log(survivor, voters);
        self.world.trace(survivor, "rescue", format_args!("with the voters {voters}: {repair:?}"));
        match repair {
            Ok(Repair::Done) => self.begin_rescued_cluster(survivor, voters),
            // The log must be reset first, so the old cluster continues.
            Ok(Repair::Impossible) if self.world.checkers.borrow().logs[survivor].needs_reset() => {}
            other => self.world.report_failure(survivor, format_args!("its log was not continued: {other:?}")),
        }
    }

    /// Whether the node is a member with a sound medium that contains all committed entries.
    fn can_survive(&self, node: usize) -> bool {
        let is_member = self.members_in_log(node).contains(id_of(node));
        let is_sound = !self.world.chips[node].borrow().is_failing();
        is_member && is_sound && self.world.checkers.borrow().has_all_committed(node)
    }

    /// Removes all that is left of the old cluster beside the continued log.
    fn begin_rescued_cluster(&mut self, survivor: usize, voters: NodeSet) {
        self.world.count_fault(Fault::Rescues);
        for node in 0..self.options.nodes {
            self.slots[node].old_boards.clear();
            self.slots[node].backup = None;
            if node != survivor {
                self.insert_medium(node, None);
            }
        }
        // A manual rescue takes longer than any message is in flight.
        self.world.drop_messages(|_| true);
        let found = self.world.replayed_state(survivor);
        self.world.check(Checker::Recovery, survivor, |all| all.on_rescue(survivor, voters, (*found).as_ref()?));
    }
}
