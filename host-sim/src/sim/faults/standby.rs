//! Hot standby: marginal boards, and routine work that must not switch the output off.
//!
//! The guide promises how long nobody drives only if nothing else fails. So half of the runs with a
//! marginal board are *calm*, and so are all with routine work: they have no other fault.

use quoring::NodeSet;

use super::{Injection, MILLISECOND, SECOND, choose_witness};
use crate::sim::node::{HEARTBEAT, id_of};
use crate::sim::prng::Prng;
use crate::sim::world::Micros;
use crate::{FaultSet, Options, Workload};

/// The part of a run's faults that is about the output.
#[derive(Clone, Copy, Debug)]
pub(crate) struct StandbyPlan {
    pub(crate) trouble: Trouble,
    pub(crate) is_calm: bool,
    /// Whether the boards renew their fitness deadlines.
    pub(crate) has_control_loops: bool,
    /// The node that all nodes prefer as their leader.
    pub(crate) preferred: Option<usize>,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Trouble {
    /// An operator changes the members, and keeps the leader among the voters.
    Changes,
    /// Stores erase in the background, for longer than the election timeout.
    Erases,
    /// These boards have a defect. At least one voter is healthy.
    Marginal(NodeSet, Defect),
}

/// What is wrong with a marginal board.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Defect {
    /// Its sensor fails for a moment in each period.
    Flickers { period: Micros },
    /// When it has driven for some time, it is unfit for a while.
    Overheats { after: Micros, span: Micros },
    /// When it has driven for some time, it resets.
    BrownsOut { after: Micros },
    /// Its transceiver takes it off the bus for a moment in each period.
    LosesLink { period: Micros },
}

impl StandbyPlan {
    /// Draws a plan for a quarter of the seeds with all faults.
    pub(crate) fn new(options: &Options) -> Option<Self> {
        let prng = &mut Prng::new(options.seed, "standby");
        let is_usual = matches!(options.workload, Workload::Registers(_)) && options.subject.is_none();
        if options.faults != FaultSet::All || options.nodes < 3 || !is_usual || prng.below(4) > 0 {
            return None;
        }
        // A witness does not drive, and its leader begins new terms by itself.
        let is_calm = choose_witness(options).is_none() && prng.below(2) == 0;
        let first = prng.below(options.nodes as u64) as usize;
        let mut plan = Self { trouble: Trouble::Changes, is_calm, has_control_loops: true, preferred: None };
        if is_calm && prng.below(3) == 0 {
            plan.trouble = [Trouble::Changes, Trouble::Erases][prng.below(2) as usize];
            plan.has_control_loops = prng.below(2) == 0;
            return Some(plan);
        }
        let defect = Defect::draw(prng);
        let count = match defect {
            // Two such boards could be off at once.
            Defect::BrownsOut { .. } => 1,
            _ => prng.between(1, options.nodes as u64 - 1) as usize,
        };
        let boards = (first..first + count).map(|node| id_of(node % options.nodes)).collect();
        plan.trouble = Trouble::Marginal(boards, defect);
        plan.has_control_loops = defect.needs_control_loop() || prng.below(2) == 0;
        plan.preferred = Some(first).filter(|_| count == 1 && prng.below(2) == 0);
        Some(plan)
    }

    /// Returns the defect of a node, if it is marginal.
    pub(crate) fn defect(&self, node: usize) -> Option<Defect> {
        let Trouble::Marginal(boards, defect) = self.trouble else { return None };
        boards.contains(id_of(node)).then_some(defect)
    }
}

impl Defect {
    fn draw(prng: &mut Prng) -> Self {
        // With such a period, a fault can come between two heartbeats each time.
        let period = prng.between(10, 25) * HEARTBEAT.0;
        let after = prng.octaves(10 * MILLISECOND, 2 * SECOND);
        match prng.below(4) {
            0 => Self::Flickers { period },
            1 => Self::Overheats { after, span: prng.octaves(100 * MILLISECOND, 2 * SECOND) },
            2 => Self::BrownsOut { after },
            _ => Self::LosesLink { period },
        }
    }

    const fn needs_control_loop(self) -> bool {
        matches!(self, Self::Flickers { .. } | Self::Overheats { .. })
    }
}

/// Draws the length of an epoch, and lets about half of the stores erase in it.
pub(super) fn draw_erases(prng: &mut Prng, nodes: usize) -> (Micros, Vec<(Micros, usize, Injection)>) {
    let erase = |node| {
        let (at, span) = (prng.below(SECOND / 4), prng.between(SECOND / 4, 3 * SECOND / 2));
        (prng.below(2) == 0).then_some((at, node, Injection::StallStore { span }))
    };
    (2 * SECOND, (0..nodes).filter_map(erase).collect())
}
