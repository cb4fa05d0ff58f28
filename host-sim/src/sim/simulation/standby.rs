//! The control loops of the boards, and their defects.

use std::rc::Rc;

use quoring::Instant;

use super::Simulation;
use crate::sim::checker::MarginalBoards;
use crate::sim::faults::{Defect, Disturbance, MILLISECOND, StandbyPlan};
use crate::sim::node::id_of;
use crate::sim::world::{Micros, SimEvent};
use crate::{Checker, Fault};

/// The cycle of a control loop and its health deadline.
const CYCLE: Micros = 10 * MILLISECOND;
const DEADLINE: Micros = 30 * MILLISECOND;
/// For how long the sensor of a flickering board fails.
const FLICKER: Micros = DEADLINE + CYCLE;

impl Simulation {
    /// Begins to count the failures of marginal boards, in a run without other faults.
    pub(super) fn watch_marginal_boards(&self) {
        if let Some(StandbyPlan { disturbance: Disturbance::Marginal(boards, defect), is_calm: true, .. }) =
            self.plan.standby
        {
            let failures = defect.allowed_failures().saturating_mul(boards.len());
            self.world.checkers.borrow_mut().output.marginal = Some(MarginalBoards::new(boards, failures));
        }
    }

    /// Runs one cycle of each board: its defect may strike, and it reports until when it is
    /// healthy.
    pub(super) fn run_control_cycle(&mut self) {
        let (world, now) = (Rc::clone(&self.world), self.world.now());
        for node in self.boards() {
            if let Some(defect) = self.plan.standby.and_then(|standby| standby.defect(node)) {
                self.show_defect(node, defect);
            }
            let is_fit = world.has_control_loops && self.is_fit(node);
            if let Some((.., waker)) = self.slots[node].running.as_ref().filter(|_| is_fit) {
                let time = world.slots[node].clock.borrow().local_time(now);
                world.slots[node].fit_until.set(Some(Instant(time + DEADLINE)));
                waker.wake_by_ref();
            }
        }
        world.schedule_after(CYCLE, SimEvent::ControlCycle);
    }

    /// Returns the nodes that have a control loop, which are all but the witness.
    fn boards(&self) -> impl Iterator<Item = usize> + use<> {
        let witness = self.world.witness;
        (0..self.options.nodes).filter(move |&node| Some(node) != witness)
    }

    /// Checks the failure of a marginal board that drives.
    fn check_marginal_failure(&self, node: usize) {
        let follows = |other| self.status(other).is_none_or(|status| status.leader == Some(id_of(node)));
        let is_seen_by_all = self.boards().all(follows);
        // While the leader needs the vote of the witness, no other node may lead.
        let has_successor = self.is_witness_ready()
            && !self.liveness.core.intersection(self.fit_voters()).without(id_of(node)).is_empty();
        self.world.check(Checker::Liveness, node, |checkers| {
            let Some(marginal) = &mut checkers.output.marginal else { return Ok(()) };
            if !is_seen_by_all {
                marginal.on_unseen_failure();
            }
            if has_successor { marginal.check_failure() } else { Ok(()) }
        });
    }

    /// Returns whether the checks of a node's control loop pass.
    pub(super) fn is_fit(&self, node: usize) -> bool {
        self.world.now() >= self.slots[node].paused_until.max(self.slots[node].unfit_until)
    }

    /// Lets the checks of a node's control loop fail for this time.
    pub(super) fn make_unfit(&mut self, node: usize, span: Micros) {
        self.world.count_fault(Fault::UnfitNodes);
        self.slots[node].unfit_until = self.world.now() + span;
    }

    fn show_defect(&mut self, node: usize, defect: Defect) {
        let (world, now) = (Rc::clone(&self.world), self.world.now());
        let driven = world.checkers.borrow().output.has_driven(node, now);
        let is_due = match defect {
            // Each board has its own phase.
            Defect::Flickers { period } | Defect::LosesLink { period, .. } => {
                (now + 7 * CYCLE * node as u64).is_multiple_of(period)
            }
            Defect::Overheats { after, .. } | Defect::BrownsOut { after } => driven >= Some(after),
        };
        let is_sound = self.slots[node].running.is_some() && now >= self.slots[node].unfit_until;
        if !is_due || !is_sound || world.have_faults_ended.get() || self.are_faults_paused() {
            return;
        }
        world.trace(node, "defect", format_args!("{defect:?}"));
        world.count_fault(Fault::Defects);
        if driven.is_some() {
            self.check_marginal_failure(node);
        }
        match defect {
            Defect::Flickers { .. } => self.make_unfit(node, FLICKER),
            Defect::Overheats { span, .. } => self.make_unfit(node, span),
            Defect::BrownsOut { .. } => {
                let outage = self.reset_time();
                self.crash(node, outage);
            }
            Defect::LosesLink { span, .. } => world.unplug(node, now + span),
        }
    }
}
