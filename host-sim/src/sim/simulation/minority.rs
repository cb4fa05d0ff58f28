//! Runs that end with a dead minority. The other nodes must complete all commands.

use quoring::NodeSet;

use super::Simulation;
use crate::FurtherFault;
use crate::sim::node::id_of;

impl Simulation {
    /// Switches as many members off for ever as the cluster tolerates. Those that are off already,
    /// or lack their logs, come first.
    pub(super) fn kill_minority(&mut self) {
        let (members, lost) = (self.members(), self.lost_logs());
        let mut candidates = Vec::from_iter(members.all().iter().map(|id| usize::from(id.get())));
        let first = self.prng.below(candidates.len() as u64) as usize;
        candidates.rotate_left(first);
        candidates.sort_by_key(|&node| !lost.contains(id_of(node)) && self.slots[node].running.is_some());
        let add = |dead: NodeSet, node| Some(dead.with(id_of(node))).filter(|&more| self.goes_on_without(more));
        let dead = candidates.into_iter().fold(NodeSet::EMPTY, |dead, node| add(dead, node).unwrap_or(dead));
        // The first start needs all nodes, and so does a recovery without generations.
        let has_begun = self.world.checkers.borrow().commit.last() > 1;
        let stay_blank = lost.difference(dead).iter().any(|node| members.all().contains(node));
        if !has_begun || stay_blank && self.options.holds_generations() || self.are_faults_paused() {
            return;
        }
        self.dead = dead;
        for node in dead.iter().map(|id| usize::from(id.get())) {
            self.world.count_further(FurtherFault::DeadNodes);
            self.world.trace(node, "dead", "until the end");
            self.switch_off(node);
        }
    }

    /// Whether a majority of the voters has its logs without these nodes.
    fn goes_on_without(&self, dead: NodeSet) -> bool {
        // Known limit: "The node for which a witness has voted fails". The witness is then among
        // the lost ones.
        let members = self.members();
        members.is_quorum(members.all().difference(self.lost_logs_with(dead)))
    }
}
