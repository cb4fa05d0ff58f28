//! The periods between two fault storms, in which only a minority is faulty.

use quoring::NodeSet;

use super::{Period, Simulation};
use crate::Fault;
use crate::sim::faults::{Epoch, MinorityFault};
use crate::sim::node::id_of;
use crate::sim::world::{Micros, Source};

impl Simulation {
    /// Returns the next epoch between two storms, of at most `longest`. Rests and faults alternate.
    pub(super) fn minority_epoch(&mut self, longest: Micros) -> Epoch {
        let links = self.plan.fair_links();
        // Without a core, one more fault would only keep the rule from applying.
        if self.period != Period::Rest || self.liveness.core.is_empty() {
            self.period = Period::Rest;
            self.operator.faulty = Some(NodeSet::EMPTY);
            self.clear_faults();
            // A node that is to start late stays off.
            self.restart_soon(|slot| slot.starts > 0);
            return self.plan.minority.rest(links);
        }
        self.period = Period::MinorityFault;
        let faulty = self.choose_minority();
        self.operator.faulty = Some(faulty);
        let (kind, mut epoch) = self.plan.minority.fault(faulty, links, longest);
        if self.plan.minority.has_sporadic_losses() {
            // A leader asks its witness only when the lease has no time left for a retransmission.
            epoch.links.sporadic = self.with_log(NodeSet::first(self.options.nodes as u32)).difference(faulty);
        }
        if !faulty.is_empty() {
            self.world.trace(Source::Simulator, "minority", format_args!("{kind:?}: nodes {faulty}"));
            self.world.count_fault(Fault::MinorityFaults);
        }
        if kind == MinorityFault::Dead {
            faulty.iter().for_each(|_| self.world.count_fault(Fault::DeadNodes));
        }
        epoch
    }

    /// Chooses nodes without which the core is still a quorum: one node, or as many as
    /// the cluster tolerates. Half of the time, the leader comes first.
    fn choose_minority(&mut self) -> NodeSet {
        let (nodes, members) = (self.options.nodes, self.members());
        let any = self.prng.below(nodes as u64) as usize;
        let first = self.first_leader().filter(|_| self.prng.below(2) == 0).unwrap_or(any);
        let most = if self.prng.below(2) == 0 { 1 } else { nodes as u32 };
        let is_marginal =
            |node: usize| self.plan.standby.and_then(|it| it.defect(node)).is_some_and(|it| !it.needs_control_loop());
        // Non-members catch up when they are added.
        let lagging = members.all().difference(self.liveness.core);
        let sound: NodeSet = (0..nodes).filter(|&node| !is_marginal(node)).map(id_of).collect();
        let is_quorum = |nodes| self.operator.targets().chain([members]).all(|members| members.is_quorum(nodes));
        let add = |faulty: NodeSet, node: usize| {
            let more = faulty.with(id_of(node));
            if more.len() <= most && is_quorum(sound.difference(lagging.union(more))) { more } else { faulty }
        };
        [first].into_iter().chain((any..nodes).chain(0..any)).fold(NodeSet::EMPTY, add)
    }
}
