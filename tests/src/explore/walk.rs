//! Random schedules, for clusters with too many states to visit all of them.

use super::{Cause, ClusterState, Explorer, Fate, Input, Transition};
use crate::search::{Schedule, Space, shrink};
use crate::{Id, Random, catch};

/// The longest calm time between two phases. It is about what a new board needs to get its seat.
const MAX_CALM_STEPS: usize = 50;

impl Explorer {
    /// Follows a random schedule. Each phase of it has its own weights: some transitions are
    /// frequent, and others do not occur. A violation is a panic with a shortened schedule.
    pub fn walk(&mut self, seed: u64, steps: usize) -> Schedule<Self> {
        let mut random = Random::new(seed);
        let first = random.pick(&self.first_states());
        let (mut state, mut schedule, phase) = (first, Vec::new(), 5 + random.place(20));
        for step in 0..steps {
            if step % phase == 0 {
                state = self.run_calmly(state, &mut schedule, &mut random, seed);
            }
            let weigh = |transition| (transition, weight(seed << 8 | (step / phase) as u64, transition));
            let choices = Vec::from_iter(self.steps(&state).into_iter().map(weigh));
            let Some(next) = random.weighted(&choices) else { continue };
            state = self.extend(&mut schedule, state, next, seed);
        }
        schedule
    }

    /// Delivers messages and completes writes for a while, perhaps with one node cut off. A board
    /// needs dozens of messages under one leader to get its seat, which random weights rarely
    /// allow.
    fn run_calmly(
        &mut self,
        mut state: ClusterState,
        schedule: &mut Schedule<Self>,
        random: &mut Random,
        seed: u64,
    ) -> ClusterState {
        let cut = random.place(2 * self.ids().len()) as Id;
        let asked_witness = self.bounds.witness.filter(|_| random.place(2) == 0);
        let is_calm = |transition: &Transition| match *transition {
            Transition::Send(_, to, Cause::Silence, _) if Some(to) != asked_witness => false,
            Transition::Send(from, to, _, Fate::Arrives) => from != cut && to != cut,
            transition => matches!(transition, Transition::Input(_, Input::Flush)),
        };
        let end = schedule.len() + random.place(MAX_CALM_STEPS);
        let mut choices = Vec::from_iter(self.steps(&state).into_iter().filter(is_calm));
        while schedule.len() < end && !choices.is_empty() {
            let next = choices.swap_remove(random.place(choices.len()));
            let after = self.extend(schedule, state, next, seed);
            if after == state {
                schedule.pop();
            } else {
                state = after;
                choices = Vec::from_iter(self.steps(&state).into_iter().filter(is_calm));
            }
        }
        state
    }

    /// Adds a transition to the schedule of this seed, and returns the state after it.
    fn extend(
        &mut self,
        schedule: &mut Schedule<Self>,
        state: ClusterState,
        next: Transition,
        seed: u64,
    ) -> ClusterState {
        schedule.push((state, next));
        catch(|| self.take(state, next)).unwrap_or_else(|_| {
            let first = schedule[0].0;
            let needed = shrink(schedule.clone(), |steps| self.violation(first, steps).is_some());
            let shortest = self.violation(first, &needed).expect("a violation");
            panic!("{:?}, seed {seed}: {}", { self.bounds }, self.describe(&shortest))
        })
    }

    /// Takes those of the transitions that are possible. Returns them up to the first violation.
    fn violation(&mut self, mut state: ClusterState, steps: &[(ClusterState, Transition)]) -> Option<Schedule<Self>> {
        let mut schedule = Vec::new();
        for &(_, step) in steps {
            if self.steps(&state).contains(&step) {
                schedule.push((state, step));
                let Ok(after) = catch(|| self.take(state, step)) else { return Some(schedule) };
                state = after;
            }
        }
        None
    }

    /// Runs each node through all its inputs in a schedule since its last start. Checks that the
    /// results are those of the table, which may know another history of the same state.
    pub fn assert_repeatable(&mut self, schedule: Schedule<Self>) {
        let mut histories = schedule[0].0.nodes.map(|start| (start, Vec::new()));
        for (mut state, transition) in schedule {
            let after = self.take(state, transition);
            if let Transition::Return(id) = transition {
                histories[usize::from(id)] = (after.nodes[usize::from(id)], Vec::new());
            }
            for (id, input) in self.inputs.clone() {
                let (node, (start, inputs)) = (&mut state.nodes[usize::from(id)], &mut histories[usize::from(id)]);
                let outcome = self.table.step(*node, input);
                *node = outcome.0;
                inputs.push(input);
                match input {
                    Input::Crash | Input::Replace(_) => (*start, *inputs) = (*node, Vec::new()),
                    _ => assert_eq!(self.table.replay(*start, inputs), Some(outcome), "node {id} after {inputs:?}"),
                }
            }
        }
    }
}

/// Returns how frequent a transition is in the phase with this seed.
fn weight(seed: u64, transition: Transition) -> u64 {
    const WEIGHTS: [u64; 6] = [0, 1, 4, 8, 16, 32];
    let (kind, weights) = match transition {
        Transition::Input(_, Input::Flush) => (1, &WEIGHTS[1..]),
        Transition::Input(id, Input::Campaign) => (8 + id, &WEIGHTS[..3]),
        Transition::Input(id, Input::StepDown) => (16 + id, &WEIGHTS[..3]),
        Transition::Input(_, Input::Propose) => (2, &WEIGHTS[..]),
        Transition::Input(..) | Transition::Return(_) => (3, &WEIGHTS[..3]),
        Transition::Send(.., Fate::Delayed | Fate::ResponseDelayed) => (4, &WEIGHTS[..4]),
        Transition::Send(.., Fate::ResponseLost) => (6, &WEIGHTS[..4]),
        Transition::Send(from, to, _, Fate::Arrives) => (32 + 8 * from + to, &WEIGHTS[..]),
        Transition::Late(_) => (5, &WEIGHTS[..]),
    };
    Random::new(seed ^ u64::from(kind) << 32).pick(weights)
}
