//! Hot standby: marginal boards, outages of the whole link, and routine work that must not switch
//! the output off.
//!
//! Half of the runs with a marginal board are *calm*, and so are all with another disturbance: they
//! have no fault storms, so that the disturbance hits an otherwise healthy cluster.

use quoring::NodeSet;

use super::{Injection, MILLISECOND, SECOND, choose_witness};
use crate::sim::node::{ELECTION_TIMEOUT, HEARTBEAT, id_of};
use crate::sim::prng::Prng;
use crate::sim::world::Micros;
use crate::{FaultSet, Options, Workload};

/// The length of an epoch, and its injections with their times and their nodes.
type Schedule = (Micros, Vec<(Micros, usize, Injection)>);

/// The part of a run's faults that is about the output.
#[derive(Clone, Copy, Debug)]
pub(crate) struct StandbyPlan {
    pub(crate) disturbance: Disturbance,
    pub(crate) is_calm: bool,
    /// Whether the boards renew their health deadlines.
    pub(crate) has_control_loops: bool,
    /// The node that all nodes prefer as their leader.
    pub(crate) preferred: Option<usize>,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Disturbance {
    /// An operator changes the members, and keeps the leader among the voters.
    Changes,
    /// Stores erase in the background, for longer than the election timeout.
    Erases,
    /// All boards lose the link at once, repeatedly. In between, the active node loses power.
    Outages,
    /// These boards have a defect. At least one voter with a log is healthy.
    Marginal(NodeSet, Defect),
}

/// What is wrong with a marginal board.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Defect {
    /// Its sensor fails for a moment in each period.
    Flickers { period: Micros },
    /// When it has driven for some time, its health checks fail for a while.
    Overheats { after: Micros, span: Micros },
    /// When it has driven for some time, it resets.
    BrownsOut { after: Micros },
    /// Its plug is loose, so it is off the link for a while in each period.
    LosesLink { period: Micros, span: Micros },
}

impl StandbyPlan {
    /// Draws a plan for a quarter of the seeds with all faults.
    pub(crate) fn new(options: &Options) -> Option<Self> {
        let prng = &mut Prng::new(options.seed, "standby");
        let is_usual = matches!(options.workload, Workload::Registers(_)) && options.subject.is_none();
        if options.faults != FaultSet::All || options.nodes < 3 || !is_usual || prng.below(4) > 0 {
            return None;
        }
        let is_calm = prng.below(2) == 0;
        let witness = choose_witness(options);
        let mut plan = Self { disturbance: Disturbance::Changes, is_calm, has_control_loops: true, preferred: None };
        if is_calm && prng.below(5) < 2 {
            // Routine changes keep no witness. An erase that delays a renewal is a known limit.
            let disturbances = [Disturbance::Outages, Disturbance::Changes, Disturbance::Erases];
            plan.disturbance = disturbances[prng.below(if witness.is_some() { 1 } else { 3 }) as usize];
            plan.has_control_loops = prng.below(2) == 0;
            return Some(plan);
        }
        let with_log = Vec::from_iter((0..options.nodes).filter(|&node| Some(node) != witness));
        let defect = Defect::draw(prng);
        let count = match defect {
            // Two such boards could be off at once.
            Defect::BrownsOut { .. } | Defect::LosesLink { .. } => 1,
            _ => prng.between(1, with_log.len() as u64 - 1) as usize,
        };
        let place = prng.below(with_log.len() as u64) as usize;
        let first = with_log[place];
        let boards = with_log.iter().cycle().skip(place).take(count).map(|&node| id_of(node)).collect();
        plan.disturbance = Disturbance::Marginal(boards, defect);
        plan.has_control_loops = defect.needs_control_loop() || prng.below(2) == 0;
        plan.preferred = (count == 1 && prng.below(2) == 0).then_some(first);
        Some(plan)
    }

    /// Draws the length and the injections of an epoch, if the disturbance has epochs of its own.
    pub(super) fn draw_epoch(&self, prng: &mut Prng, nodes: usize) -> Option<Schedule> {
        match self.disturbance {
            Disturbance::Erases => Some(draw_erases(prng, nodes)),
            Disturbance::Outages => Some(draw_outage(prng)),
            Disturbance::Changes | Disturbance::Marginal(..) => None,
        }
    }

    /// Returns the defect of a node, if it is marginal.
    pub(crate) fn defect(&self, node: usize) -> Option<Defect> {
        let Disturbance::Marginal(boards, defect) = self.disturbance else { return None };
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
            _ => {
                // The board is back for long enough to follow a leader again.
                let span = prng.octaves(HEARTBEAT.0 / 2, 2 * ELECTION_TIMEOUT.0);
                Self::LosesLink { period: period + 4 * ELECTION_TIMEOUT.0, span }
            }
        }
    }

    /// Returns how often a board with this defect may fail at the output before a healthy board
    /// drives.
    pub(crate) const fn allowed_failures(self) -> u32 {
        match self {
            // A board that has reset may win the election.
            Self::BrownsOut { .. } => u32::MAX,
            // A board keeps its lease through a short loss.
            Self::LosesLink { span, .. } if span < ELECTION_TIMEOUT.0 => u32::MAX,
            // The next failure may come before the handover.
            Self::LosesLink { .. } | Self::Flickers { .. } => 2,
            Self::Overheats { .. } => 1,
        }
    }

    pub(crate) const fn needs_control_loop(self) -> bool {
        matches!(self, Self::Flickers { .. } | Self::Overheats { .. })
    }
}

/// Draws the length of an epoch, and lets about half of the stores erase in it.
fn draw_erases(prng: &mut Prng, nodes: usize) -> Schedule {
    let erase = |node| {
        let (at, span) = (prng.below(SECOND / 4), prng.between(SECOND / 4, 3 * SECOND / 2));
        (prng.below(2) == 0).then_some((at, node, Injection::StallStore { span }))
    };
    (2 * SECOND, (0..nodes).filter_map(erase).collect())
}

/// Draws an epoch that begins with a failure of the whole link, or less often of the leader.
fn draw_outage(prng: &mut Prng) -> Schedule {
    let span = prng.octaves(ELECTION_TIMEOUT.0 / 2, 4 * ELECTION_TIMEOUT.0);
    let failure =
        if prng.below(4) == 0 { Injection::FailLeader { outage: span } } else { Injection::ShortLink { span } };
    (span + SECOND, vec![(0, 0, failure)])
}
