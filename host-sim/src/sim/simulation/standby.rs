//! The control loops of the boards, their defects, and what the guide promises for the output.

use std::rc::Rc;

use quoring::{Duration, Instant};

use super::Simulation;
use crate::sim::checker::{GapPromise, MarginalBoards};
use crate::sim::faults::{Defect, MILLISECOND, StandbyPlan, Trouble};
use crate::sim::node::HEARTBEAT;
use crate::sim::world::{Micros, SimEvent};
use crate::{Checker, FaultSet, FurtherFault};

/// The cycle of a control loop and its fitness deadline, as in the guide.
const CYCLE: Micros = 10 * MILLISECOND;
const DEADLINE: Micros = 30 * MILLISECOND;
/// For how long the sensor of a flickering board fails.
const FLICKER: Micros = DEADLINE + CYCLE;

impl Simulation {
    /// Runs one cycle of each board: its defect may strike, and it says until when it is fit.
    pub(super) fn run_control_cycle(&mut self) {
        let (world, now) = (Rc::clone(&self.world), self.world.now());
        for node in (0..self.options.nodes).filter(|&node| world.witness != Some(node)) {
            if let Some(defect) = self.plan.standby.and_then(|standby| standby.defect(node)) {
                self.show_defect(node, defect);
            }
            let slot = &self.slots[node];
            let is_fit = world.has_control_loops && now >= slot.paused_until.max(slot.unfit_until);
            if let Some((.., waker)) = slot.running.as_ref().filter(|_| is_fit) {
                let time = world.slots[node].clock.borrow().local_time(now);
                world.slots[node].fit_until.set(Some(Instant(time + DEADLINE)));
                waker.wake_by_ref();
            }
        }
        world.schedule_after(CYCLE, SimEvent::ControlCycle);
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
            Defect::Flickers { period } | Defect::LosesLink { period } => {
                (now + 7 * CYCLE * node as u64).is_multiple_of(period)
            }
            Defect::Overheats { after, .. } | Defect::BrownsOut { after } => driven >= Some(after),
        };
        let is_sound = self.slots[node].running.is_some() && now >= self.slots[node].unfit_until;
        if !is_due || !is_sound || world.have_faults_ended.get() || self.are_faults_paused() {
            return;
        }
        world.trace(node, "defect", format_args!("{defect:?}"));
        world.count_further(FurtherFault::Defects);
        if driven.is_some() {
            world.check(Checker::Liveness, node, |checkers| checkers.output.check_failure());
        }
        match defect {
            Defect::Flickers { .. } => self.make_unfit(node, FLICKER),
            Defect::Overheats { span, .. } => self.make_unfit(node, span),
            Defect::BrownsOut { .. } => {
                let outage = self.reset_time();
                self.crash(node, outage);
            }
            Defect::LosesLink { .. } => {
                world.drop_frames(|frame| frame.from == node || frame.to == node);
                world.slots[node].has_lost_link.set(true);
            }
        }
    }

    /// Checks the present gap. In a run with few faults, a promise holds from the first driver on.
    pub(super) fn watch_output(&mut self) {
        let (world, now) = (Rc::clone(&self.world), self.world.now());
        let checked = world.checkers.borrow().output.check_gap(now);
        checked.unwrap_or_else(|what| self.stuck(&what));
        if world.checkers.borrow().output.is_driven(now)
            && let Some(longest) = self.longest_gap.take()
        {
            world.checkers.borrow_mut().output.promise = Some(GapPromise { from: now, longest });
        }
    }

    /// Whether the faults of this run are so few that the guide promises a longest gap.
    pub(super) fn has_few_faults(&self) -> bool {
        let is_calm = self.plan.standby.is_some_and(|standby| standby.is_calm);
        is_calm || matches!(self.options.faults, FaultSet::None | FaultSet::Leader) && self.plan.script.is_none()
    }

    /// Sets what the guide promises for the faults of this run.
    pub(super) fn promise_output(&mut self) {
        if self.plan.lease_drift.is_none() || !self.has_few_faults() {
            return;
        }
        let (round_trip, write) = self.longest_steps();
        let config = self.options.config(0, &self.world.hardware, &self.plan, &mut self.prng.clone());
        // A successor may be saving a snapshot, and drives only when its application has caught up.
        let saving = self.world.hardware.saving_span(32, self.plan.store_latency);
        let takeover = config.takeover_bound(round_trip, write).0 + saving;
        let Some(StandbyPlan { trouble, has_control_loops, preferred, .. }) = self.plan.standby else {
            self.longest_gap = Some(if self.options.faults == FaultSet::Leader { takeover } else { 0 });
            return;
        };
        let Trouble::Marginal(boards, defect) = trouble else {
            self.longest_gap = Some(0);
            return;
        };
        // Each marginal board may turn out to be unfit as the successor.
        let handovers = u64::from(boards.len()) * (2 * HEARTBEAT.0 + 4 * (round_trip.0 + write.0)) + saving;
        let (longest, failures_of_each) = match defect {
            // A board that has reset may win the election.
            Defect::BrownsOut { .. } => (takeover, u32::MAX),
            Defect::LosesLink { .. } if !has_control_loops => (takeover, 4),
            Defect::Overheats { .. } => (handovers, 1),
            // The next failure may come before the handover.
            Defect::Flickers { .. } | Defect::LosesLink { .. } => (handovers, 2),
        };
        self.longest_gap = Some(longest);
        let marginal = MarginalBoards::new(boards, preferred.is_some(), failures_of_each.saturating_mul(boards.len()));
        self.world.checkers.borrow_mut().output.marginal = Some(marginal);
    }

    /// Returns the longest round trip and the longest write, if links and stores have no fault.
    pub(super) fn longest_steps(&self) -> (Duration, Duration) {
        let links = self.plan.fair_links();
        // A write takes several operations of the chip, each of up to twice its latency.
        (Duration(2 * (links.delay + links.jitter)), Duration(16 * self.plan.store_latency))
    }
}
