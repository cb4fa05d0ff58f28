//! All schedules within a budget, and random ones, in which messages are lost, repeated, delayed
//! and reordered.

use std::hash::BuildHasher;

use rustc_hash::FxBuildHasher;

use super::system::{Frame, Message, System};
use super::{Ids, Rule, Setup, Step};
use crate::Random;
use crate::search::{Space, search};

/// How often a schedule may take a step. There is no limit for replication, recovery requests and
/// final configurations.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default)]
pub struct Budget {
    pub elections: u8,
    pub commands: u8,
    pub changes: u8,
    pub erasures: u8,
    pub restarts: u8,
}

/// Tries all schedules within the budget. Changes choose one of `targets`. Returns the number of
/// states, or a shortest schedule that breaks safety. If all are safe, one of them must finish all
/// changes and recoveries.
pub fn explore(setup: Setup, budget: Budget, targets: &[Ids]) -> Result<usize, Vec<Step>> {
    let mut has_finished = false;
    let found = search(&mut Targets(targets), &[(setup.system(), budget)], 150_000, |_, (system, left)| {
        let first = system.replicas[0].newest;
        let busy = || system.nodes(|id, node| node.is_recovering || system.witness != Some(id) && node.newest != first);
        has_finished |= left.changes == 0 && left.erasures == 0 && !first.1.is_joint() && busy() == Ids(0);
        false
    });
    let coverage = found.map_err(|schedule| Vec::from_iter(schedule.into_iter().map(|(_, step)| step)))?;
    assert!(coverage.is_complete && has_finished, "{setup:?}, {budget:?}: too many states, or no schedule finishes");
    Ok(coverage.states)
}

struct Targets<'t>(&'t [Ids]);

impl Space for Targets<'_> {
    type State = (System, Budget);
    type Step = Step;

    fn steps(&self, (system, left): &Self::State) -> Vec<Step> {
        let (count, mut steps) = (system.replicas.len(), Vec::new());
        let highest = system.replicas.iter().map(|replica| replica.term).max().unwrap_or(0);
        for (node, replica) in system.replicas.iter().enumerate() {
            let (leader, others) = (node, (0..count).filter(|&other| other != node));
            if left.elections > 0 && system.can_campaign(node) {
                let is_enough = |asks: Ids| system.is_quorum(node, asks.with([node]), Rule::ElectByBoth);
                let is_smallest = |asks: &Ids| is_enough(*asks) && !asks.iter().any(|id| is_enough(asks.without(id)));
                for term in replica.next_term().into_iter().chain((highest > replica.term).then_some(highest + 1)) {
                    let quorums = Ids::subsets(count).filter(is_smallest);
                    steps.extend(quorums.map(|asks| Step::Campaign { node, term, asks }));
                }
            }
            if replica.is_leader() {
                steps.extend([Step::Command { leader }, Step::Finish { leader }, Step::AskWitness { leader }]);
                steps.extend(self.0.iter().map(|&voters| Step::Change { leader, voters }));
                let replicate = |to| [1, u8::MAX].map(|entries| Step::Replicate { leader, to, entries });
                steps.extend(others.clone().flat_map(replicate));
            }
            steps.extend(others.filter(|_| replica.is_recovering).map(|asks| Step::Recover { node, asks }));
            let lengths = 0..replica.last().1.min(2) + u8::from(system.witness == Some(node));
            steps.extend(lengths.map(|kept| Step::Erase { node, kept }).chain([Step::Restart { node }]));
        }
        steps
    }

    fn after(&mut self, (system, left): &Self::State, step: Step) -> Result<Option<Self::State>, String> {
        let mut left = *left;
        let budget = match step {
            Step::Campaign { .. } => &mut left.elections,
            Step::Command { .. } => &mut left.commands,
            Step::Change { .. } => &mut left.changes,
            Step::Erase { .. } => &mut left.erasures,
            Step::Restart { .. } => &mut left.restarts,
            _ => &mut 1,
        };
        let Some(less) = budget.checked_sub(1) else { return Ok(None) };
        *budget = less;
        let mut system = system.clone();
        let is_allowed = system.take(step)?;
        // A lost election only makes others enter the term, which a later election does as well.
        let is_lost = matches!(step, Step::Campaign { node, .. } if !system.replicas[node].is_leader());
        Ok((is_allowed && !is_lost).then_some((system, left)))
    }

    fn key(&mut self, state: &Self::State) -> u64 {
        FxBuildHasher.hash_one(state)
    }
}

/// What safe random schedules have reached.
#[derive(Default, Debug)]
pub struct Walks {
    pub committed: usize,
    pub changes: usize,
    pub recovered: usize,
}

#[derive(Clone, Copy)]
enum Event {
    Deliver,
    Repeat,
    Campaign,
    Command,
    Replicate,
    Restart,
    Erase,
    RequestRecovery,
    Change,
    AskWitness,
}

impl Walks {
    /// Runs a random schedule. Voters change only if `has_changes`.
    pub fn walk(&mut self, seed: u64, setup: Setup, has_changes: bool) -> Result<(), String> {
        let (mut system, mut random, mut channel) = (setup.system(), Random(seed), Vec::new());
        if seed.is_multiple_of(4) {
            // All nodes of a new cluster start without a log.
            system = System::new(setup);
            (0..setup.nodes).for_each(|id| system.erase(id, 0));
        }
        // Each schedule has its own weights: some events are frequent, others do not occur.
        let mut weight = |usual: u64| usual * random.pick(&[0, 1, 1, 2, 4]);
        let events = [
            (Event::Deliver, weight(24).max(24)),
            (Event::Repeat, weight(6)),
            (Event::Campaign, weight(2).max(1)),
            (Event::Command, weight(2)),
            (Event::Replicate, weight(16)),
            (Event::Restart, weight(1)),
            (Event::Erase, weight(1)),
            (Event::RequestRecovery, weight(4).max(4)),
            (Event::Change, weight(if has_changes { 3 } else { 0 })),
            (Event::AskWitness, weight(if setup.witness.is_some() { 2 } else { 0 })),
        ];
        let recovering = |system: &System| system.replicas.iter().filter(|replica| replica.is_recovering).count();
        for _ in 0..600 {
            let (event, before) = (random.weighted(&events).expect("a weight"), recovering(&system));
            for frame in self.happen(event, &mut system, &mut random, &mut channel)? {
                // If too many frames are on their way, each replaces a random one.
                if channel.len() < 96 { channel.push(frame) } else { channel[random.place(96)] = frame }
            }
            self.recovered += before.saturating_sub(recovering(&system));
            system.check_reads()?;
        }
        self.committed += system.committed.len();
        Ok(())
    }

    /// Returns the frames that the event causes.
    fn happen(
        &mut self,
        event: Event,
        system: &mut System,
        random: &mut Random,
        channel: &mut Vec<Frame>,
    ) -> Result<Vec<Frame>, String> {
        let (count, mut frames) = (system.replicas.len(), Vec::new());
        let (node, other) = (random.place(count), random.place(count));
        let replica = &system.replicas[node];
        match (event, replica.next_term()) {
            (Event::Deliver, _) if !channel.is_empty() => {
                system.receive(channel.swap_remove(random.place(channel.len())), &mut frames)?
            }
            (Event::Repeat, _) if !channel.is_empty() => {
                system.receive(channel[random.place(channel.len())].clone(), &mut frames)?
            }
            (Event::Campaign, Some(term)) if system.can_campaign(node) => frames = system.campaign(node, term)?,
            (Event::Replicate, _) if replica.is_leader() && node != other => {
                let indices = [replica.matched[other], random.place(replica.log.len() + 1) as u8];
                frames.push(system.append_request(node, other, random.pick(&indices), 2));
            }
            (Event::RequestRecovery, _) => {
                let request = Message::Recover { nonce: replica.recovery.nonce };
                system.finish_recovery(node);
                if system.replicas[node].is_recovering && system.witness != Some(node) {
                    frames = system.to_others(node, &request);
                }
            }
            (Event::Command, _) => _ = system.take(Step::Command { leader: node })?,
            (Event::Restart, _) => _ = system.take(Step::Restart { node })?,
            (Event::AskWitness, _) => _ = system.take(Step::AskWitness { leader: node })?,
            (Event::Erase, _) => _ = system.take(Step::Erase { node, kept: u8::from(random.below(4) == 0) })?,
            (Event::Change, _) => {
                // A witness needs at least two nodes with logs beside it.
                let least = |voters: &Ids| if system.witness.is_some_and(|id| voters.has(id)) { 3 } else { 1 };
                let voters =
                    random.pick(&Vec::from_iter(Ids::subsets(count).filter(|set| set.iter().count() >= least(set))));
                self.changes += usize::from(system.take(Step::Finish { leader: node })?);
                system.take(Step::Change { leader: node, voters })?;
            }
            _ => {}
        }
        Ok(frames)
    }
}
