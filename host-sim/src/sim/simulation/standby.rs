//! The control loops of the boards, and their defects.

use std::rc::Rc;

use quoring::{Instant, Role, Status};

use super::Simulation;
use crate::sim::faults::{Defect, MILLISECOND};
use crate::sim::node::id_of;
use crate::sim::world::{Micros, SimEvent};
use crate::{Checker, FurtherFault};

/// The cycle of a control loop and its fitness deadline.
const CYCLE: Micros = 10 * MILLISECOND;
const DEADLINE: Micros = 30 * MILLISECOND;
/// For how long the sensor of a flickering board fails.
const FLICKER: Micros = DEADLINE + CYCLE;

impl Simulation {
    /// Runs one cycle of each board: its defect may strike, and it says until when it is fit.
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

    /// Returns whether a healthy board could get the output from the holder. Otherwise a marginal
    /// one rightly gets or keeps it. This stands for the known limits "A takeover waits for the
    /// application" and "With authentication, a board has just started".
    fn has_healthy_successor(&self, holder: usize) -> bool {
        let is_healthy = |&node: &usize| self.plan.standby.is_none_or(|standby| standby.defect(node).is_none());
        let lacks_session = |status: &Status| self.world.attacker.is_some() && status.leader != Some(id_of(holder));
        let is_prevented = |status: Status| status.applied < status.committed || lacks_session(&status);
        self.boards().filter(is_healthy).any(|node| !self.status(node).is_some_and(is_prevented))
    }

    /// Returns whether the checks of a node's control loop pass.
    pub(super) fn is_fit(&self, node: usize) -> bool {
        self.world.now() >= self.slots[node].paused_until.max(self.slots[node].unfit_until)
    }

    /// Lets the checks of a node's control loop fail for this time.
    pub(super) fn make_unfit(&mut self, node: usize, span: Micros) {
        self.world.count_further(FurtherFault::UnfitNodes);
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
        // This stands for the known limit "The node for which a witness has voted fails".
        let leads = self.status(node).is_some_and(|status| status.role != Role::Follower);
        let is_needed = self.has_few_faults() && (leads || self.longest_gap.is_some()) && !self.is_witness_ready();
        if !is_due || !is_sound || is_needed || world.have_faults_ended.get() || self.are_faults_paused() {
            return;
        }
        world.trace(node, "defect", format_args!("{defect:?}"));
        world.count_further(FurtherFault::Defects);
        if driven.is_some() && self.has_healthy_successor(node) {
            let follows = |other| self.status(other).is_none_or(|status| status.leader == Some(id_of(node)));
            let is_seen_by_all = self.boards().all(follows);
            world.check(Checker::Liveness, node, |checkers| checkers.output.check_failure(is_seen_by_all));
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

    /// Takes all boards off the link for this time. A gap counts from its end.
    pub(super) fn short_link(&mut self, span: Micros) {
        let end = self.world.now() + span;
        (0..self.options.nodes).for_each(|node| self.world.unplug(node, end));
        self.world.checkers.borrow_mut().output.count_from(end);
    }
}
