//! Membership changes, which an operator requests.

use quoring::{Members, NodeSet};

use super::{MILLISECOND, SECOND};
use crate::FaultSet;
use crate::sim::node::id_of;
use crate::sim::prng::Prng;
use crate::sim::world::Micros;

/// The first members of a run, and how they change. Rates are per million.
pub(crate) struct MembershipPlan {
    pub(crate) has_changes: bool,
    /// The voters of the new cluster. All other nodes are spares.
    pub(crate) first_voters: NodeSet,
    nodes: NodeSet,
    witness: NodeSet,
    /// The relative frequency of each kind of change.
    weights: [u32; 7],
    /// The longest time between two changes.
    longest_pause: Micros,
    /// Changes that the operator gives up early, to ask for other members.
    give_up_rate: u32,
    /// Whether the leader always stays a voter.
    keeps_leader: bool,
    prng: Prng,
}

impl MembershipPlan {
    pub(crate) fn new(seed: u64, set: FaultSet, nodes: usize, witness: Option<usize>) -> Self {
        let mut prng = Prng::new(seed, "members");
        let has_changes = set == FaultSet::All && nodes > 1 && prng.below(2) == 0;
        let nodes = NodeSet::first(nodes as u32);
        let mut plan = Self {
            has_changes,
            first_voters: nodes,
            nodes,
            witness: witness.map(id_of).into_iter().collect(),
            weights: [(); _].map(|()| if prng.below(3) == 0 { 0 } else { prng.octaves(4, 64) as u32 }),
            longest_pause: prng.octaves(50 * MILLISECOND, 8 * SECOND),
            give_up_rate: if prng.below(3) == 0 { 0 } else { prng.octaves(20_000, 600_000) as u32 },
            keeps_leader: false,
            prng,
        };
        if has_changes && plan.prng.below(4) > 0 {
            let voters = plan.some_of(nodes);
            plan.first_voters = plan.with_voters(voters, NodeSet::EMPTY).voters;
        }
        plan
    }

    /// Returns a plan with changes that all keep the leader.
    pub(crate) fn routine(seed: u64, nodes: usize) -> Self {
        Self { has_changes: true, keeps_leader: true, ..Self::new(seed, FaultSet::All, nodes, None) }
    }

    pub(crate) fn pause(&mut self) -> Micros {
        self.prng.octaves(MILLISECOND, self.longest_pause)
    }

    /// Returns the time after which the operator gives up, and asks for other members.
    pub(crate) fn timeout(&mut self) -> Micros {
        let gives_up = self.prng.chance(self.give_up_rate);
        if gives_up { self.prng.octaves(MILLISECOND, SECOND) } else { self.prng.octaves(2 * SECOND, 10 * SECOND) }
    }

    pub(crate) fn next_members(&mut self, current: &Members, leader: Option<usize>) -> Members {
        let (voters, others) = (current.voters, self.nodes.difference(current.voters));
        let leaders = leader.map(id_of).into_iter().collect();
        let kept = if self.keeps_leader { leader.map_or(self.nodes, |_| leaders) } else { NodeSet::EMPTY };
        let target = match self.prng.weighted(&self.weights) {
            // Another node replaces a voter; more nodes vote; fewer do; the leader is removed.
            Some(0) => voters.difference(self.one_of(voters)).union(self.one_of(others)),
            Some(1) => voters.union(self.some_of(others)),
            Some(2) => self.some_of(voters),
            Some(3) => voters.difference(leaders),
            // No voter remains one; a voter becomes a learner; the new voters are random.
            Some(4) => self.some_of(others),
            Some(5) => {
                let learner = self.one_of(voters);
                return self.with_voters(voters.difference(learner).union(kept), current.learners.union(learner));
            }
            _ => self.some_of(self.nodes),
        };
        let learners = if self.prng.below(2) == 0 { NodeSet::EMPTY } else { self.some_of(self.nodes) };
        self.with_voters(target.union(kept), learners)
    }

    pub(crate) fn last_members(&mut self, all: bool) -> Members {
        if all || self.keeps_leader || self.prng.below(2) == 0 {
            return Members::voters(self.nodes);
        }
        let (voters, learners) = (self.some_of(self.nodes), self.some_of(self.nodes));
        self.with_voters(voters, learners)
    }

    /// Returns members with these voters, or with all nodes as voters if there are none. A witness
    /// needs two other voters, and cannot be a learner.
    const fn with_voters(&self, voters: NodeSet, learners: NodeSet) -> Members {
        let voters = if voters.len() > 2 { voters } else { voters.difference(self.witness) };
        let voters = if voters.is_empty() { self.nodes } else { voters };
        Members { voters, outgoing: NodeSet::EMPTY, learners: learners.difference(voters.union(self.witness)) }
    }

    /// Returns a random node of this set, if it has any.
    fn one_of(&mut self, nodes: NodeSet) -> NodeSet {
        self.prng.pick_bit(nodes.bits().into()).map_or(NodeSet::EMPTY, |node| NodeSet::from_bits(1 << node))
    }

    /// Returns at least one random node of this set, if it has any.
    fn some_of(&mut self, nodes: NodeSet) -> NodeSet {
        NodeSet::from_bits(nodes.bits() & self.prng.next() as u32).union(self.one_of(nodes))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn plans(nodes: usize) -> impl Iterator<Item = MembershipPlan> {
        (0..100).map(move |seed| MembershipPlan::new(seed, FaultSet::All, nodes, None)).filter(|plan| plan.has_changes)
    }

    #[test]
    fn every_request_is_valid_and_all_kinds_of_changes_occur() {
        let (mut disjoint, mut demoted, mut without_leader, mut sizes) = (0, 0, 0, [0; 6]);
        for mut plan in plans(5) {
            let mut members = Members::voters(plan.first_voters);
            for _ in 0..20 {
                let next = plan.next_members(&members, Some(1));
                assert!(!next.voters.is_empty() && !next.is_joint() && next.all().difference(plan.nodes).is_empty());
                assert!(next.learners.difference(next.voters) == next.learners);
                disjoint += u32::from(next.voters.difference(members.voters) == next.voters);
                demoted += u32::from(next.learners.difference(members.voters) != next.learners);
                without_leader += u32::from(next.voters == members.voters.difference(NodeSet::from_bits(2)));
                sizes[next.voters.len() as usize] += 1;
                members = next;
            }
        }
        assert!(disjoint > 50 && demoted > 50 && without_leader > 50, "{disjoint} {demoted} {without_leader}");
        assert!(sizes[1..].iter().all(|&count| count > 50), "{sizes:?}");
    }

    #[test]
    fn half_of_the_runs_with_all_faults_change_members() {
        assert!((30..70).contains(&plans(5).count()));
        assert_eq!(plans(1).count(), 0);
        let plan = MembershipPlan::new(1, FaultSet::Crash, 5, None);
        assert_eq!((plan.has_changes, plan.first_voters), (false, NodeSet::first(5)));
    }
}
