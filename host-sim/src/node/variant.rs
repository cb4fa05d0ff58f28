//! The ways in which programs run a node. The seed chooses one for all nodes of a run.

use std::fmt;

use quoring_core::Planted;

use crate::Options;
use crate::prng::Prng;

/// How the tasks of a node are polled.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Scheduler {
    /// `Runner::run` polls all of them in one future.
    OneFuture,
    /// `Runner::split` gives each one to the executor.
    SeparateTasks,
}

/// The code with which the core handles appends and their responses.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum CorePath {
    /// Only the general rules, as on a microcontroller.
    GeneralRules,
    /// The shorter rules of the steady state where they apply, as on a host with 64 bits.
    SteadyState,
}

/// The way in which the nodes of a run are run.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct Variant {
    pub(crate) scheduler: Scheduler,
    pub(crate) core_path: CorePath,
}

impl Variant {
    pub(crate) fn of(seed: u64) -> Self {
        let mut prng = Prng::new(seed, "variant");
        let scheduler = if prng.below(2) == 0 { Scheduler::OneFuture } else { Scheduler::SeparateTasks };
        let core_path = if prng.below(2) == 0 { CorePath::GeneralRules } else { CorePath::SteadyState };
        Self { scheduler, core_path }
    }
}

impl Options {
    /// Returns whether the nodes hold the generations, as during an update. Blank boards then
    /// recover by asking all others, and only these rules can have the planted faults of recovery.
    pub(crate) fn holds_generations(&self) -> bool {
        match self.core_plant() {
            Some(fault) => Planted::OF_RECOVERY.contains(&fault) || fault == Planted::BlankWitnessVotes,
            None => Prng::new(self.seed, "generations").below(4) == 0,
        }
    }
}

impl fmt::Display for Variant {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let scheduler = match self.scheduler {
            Scheduler::OneFuture => "all tasks in one future",
            Scheduler::SeparateTasks => "separate tasks",
        };
        let core_path = match self.core_path {
            CorePath::GeneralRules => "the core as on a microcontroller",
            CorePath::SteadyState => "the core as on a host",
        };
        write!(f, "{scheduler}; {core_path}")
    }
}
