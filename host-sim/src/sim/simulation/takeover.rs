//! What the guide promises for the time without a driver.

use std::rc::Rc;

use quoring::{Duration, Role, Status};

use super::{HEALING_SPAN, LAST_OUTAGE, Phase, Simulation};
use crate::FaultSet;
use crate::sim::checker::{GapPromise, MarginalBoards};
use crate::sim::faults::{Defect, LONGEST_TASK_DELAY, StandbyPlan, Trouble};
use crate::sim::node::{ELECTION_TIMEOUT, HEARTBEAT, id_of};
use crate::sim::world::{Micros, Source};

impl Simulation {
    /// Checks the present gap. In a run with few faults, a promise holds from the first driver on.
    pub(super) fn watch_output(&mut self) {
        let (world, now) = (Rc::clone(&self.world), self.world.now());
        let is_driven = world.checkers.borrow().output.is_driven(now);
        self.allow_for_catch_up();
        if !is_driven {
            self.allow_for_application();
            self.allow_for_split_vote();
        }
        let checked = world.checkers.borrow().output.check_gap(now);
        checked.unwrap_or_else(|what| self.stuck(&what));
        if is_driven
            && self.longest_gap.is_some()
            && self.is_witness_ready()
            && let Some(longest) = self.longest_gap.take()
        {
            world.checkers.borrow_mut().output.promise = Some(GapPromise { from: now, longest });
        }
    }

    /// Stands for the known limit "A takeover waits for the application". The gap counts anew when
    /// a leader turns out to be busy, and for as long as no other fit node has got further.
    fn allow_for_application(&mut self) {
        let is_busy = |status: &Status| status.applied < status.committed;
        let Some(leader) = self.newest_leader().filter(is_busy) else { return };
        let is_free = |node: usize| {
            let has_got_further = |status: Status| status.applied > leader.applied && !is_busy(&status);
            self.is_fit(node) && self.status(node).is_some_and(has_got_further)
        };
        let has_successor = self.with_log(self.members().voters).iter().any(|node| is_free(node.get().into()));
        if self.busy_term.replace(leader.term) != Some(leader.term) || !has_successor {
            self.world.checkers.borrow_mut().output.on_busy_leader(leader.id, self.world.now());
        }
    }

    /// Stands for the known limit "The old leader's link returns during the election". The gap
    /// counts anew while the last holder and another one of four voters are candidates.
    fn allow_for_split_vote(&self) {
        let output = &mut self.world.checkers.borrow_mut().output;
        let term_as_candidate =
            |node| self.status(node).filter(|status| status.role == Role::Candidate).map(|it| it.term);
        let Some(term) = output.last_holder().and_then(term_as_candidate) else { return };
        let candidates = (0..self.options.nodes).filter(|&node| term_as_candidate(node) == Some(term)).count();
        if candidates >= 2 && self.options.nodes == 4 && !self.has_last_takeover {
            output.count_from(self.world.now());
        }
    }

    /// Stands for the known limit "The majority needs a follower that is far behind". Each step of
    /// such a follower lets the waits for a driver and for a command count anew. On links that lose
    /// all long messages, its own clients may wait for it even if the majority does not.
    fn allow_for_catch_up(&mut self) {
        let now = self.world.now();
        let loses_long_messages = self.world.network.borrow().longest_message < self.world.size.message;
        let has_sent_chunk = self.has_snapshot_advanced();
        let has_applied_entries = loses_long_messages && self.has_long_backlog_fallen();
        if !has_sent_chunk && !has_applied_entries {
            return;
        }
        let does_majority_wait = !self.has_bound_of_guide() && !self.has_quorum_with_committed_entries();
        if does_majority_wait {
            self.world.checkers.borrow_mut().output.count_from(now);
        }
        if does_majority_wait || loses_long_messages {
            self.last_completion.1 = self.last_completion.1.max(now);
        }
    }

    /// Returns whether the transfer of a snapshot has got further since the last call.
    fn has_snapshot_advanced(&mut self) -> bool {
        let sent = self.world.network.borrow().snapshot_bytes_sent();
        std::mem::replace(&mut self.snapshot_bytes_sent, sent) < sent
    }

    /// Returns whether the slowest member has come nearer since the last call, and is still more
    /// than a ring of entries behind.
    fn has_long_backlog_fallen(&mut self) -> bool {
        let backlog = self.backlog();
        std::mem::replace(&mut self.last_backlog, backlog) > backlog && backlog > self.world.size.entries as u64
    }

    fn has_quorum_with_committed_entries(&self) -> bool {
        let committed = self.world.checkers.borrow().commit.last();
        let has_them = |node: &usize| self.status(*node).is_some_and(|status| status.durable.0 >= committed);
        let nodes = (0..self.options.nodes).filter(has_them).map(id_of).collect();
        self.members().is_quorum(nodes)
    }

    /// Whether a gap must now end within a bound that the guide gives.
    pub(super) fn has_bound_of_guide(&self) -> bool {
        self.has_few_faults() || self.has_last_takeover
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
        let takeover = self.takeover_bound();
        self.longest_gap = Some(match self.plan.standby {
            None if self.options.faults == FaultSet::Leader => takeover,
            None | Some(StandbyPlan { trouble: Trouble::Changes | Trouble::Erases, .. }) => 0,
            Some(StandbyPlan { trouble: Trouble::Outages, .. }) => takeover,
            Some(StandbyPlan { trouble: Trouble::Marginal(boards, defect), preferred, .. }) => {
                let (longest, failures_of_each) = self.cost_of(defect, boards.len());
                let failures = failures_of_each.saturating_mul(boards.len());
                let marginal = MarginalBoards::new(boards, preferred.map(id_of), failures);
                self.world.checkers.borrow_mut().output.marginal = Some(marginal);
                longest
            }
        });
    }

    /// Returns the longest gap that so many boards with this defect cause, and how often each of
    /// them may fail at the output before a healthy board drives.
    fn cost_of(&self, defect: Defect, boards: u32) -> (Micros, u32) {
        let (round_trip, write) = self.longest_steps();
        // Each marginal board may turn out to be unfit as the successor.
        let handovers = u64::from(boards) * (2 * HEARTBEAT.0 + 4 * (round_trip.0 + write.0));
        match defect {
            // A board that has reset may win the election.
            Defect::BrownsOut { .. } => (self.takeover_bound(), u32::MAX),
            // A board keeps its lease through a short loss.
            Defect::LosesLink { span, .. } if span < ELECTION_TIMEOUT.0 => (self.takeover_bound(), u32::MAX),
            Defect::LosesLink { .. } => (self.takeover_bound(), 2),
            Defect::Overheats { .. } => (handovers, 1),
            // The next failure may come before the handover.
            Defect::Flickers { .. } => (handovers, 2),
        }
    }

    /// Lets the holder lose power at the end of a run with all faults, because the bound of a
    /// takeover holds after any history. Returns whether it has.
    pub(super) fn fail_last_holder(&mut self) -> bool {
        let (world, now) = (Rc::clone(&self.world), self.world.now());
        let is_sound = !self.has_fault_in_effect() && self.dead.is_empty() && !world.is_power_loss_scheduled();
        // The bound is that of one election timeout, and needs a majority without the holder.
        let has_bound = !self.plan.firmware.has_unequal_timeouts && self.members().voters.len() >= 3;
        let is_due = self.options.faults == FaultSet::All && !self.has_bound_of_guide();
        let holder =
            (0..self.options.nodes).find(|&node| world.checkers.borrow().output.has_driven(node, now).is_some());
        let Some(holder) = holder.filter(|_| is_due && is_sound && has_bound) else { return false };
        world.trace(Source::Simulator, "last takeover", format_args!("node {holder} loses power"));
        // The slowest clock lengthens each timeout.
        let bound = self.takeover_bound();
        let longest = bound + bound * u64::from(self.plan.lease_drift.unwrap_or(0)) / 1_000_000;
        world.checkers.borrow_mut().output.promise = Some(GapPromise { from: now, longest });
        self.has_last_takeover = true;
        self.phase = Phase::Healing(now + HEALING_SPAN + self.saving_span());
        self.crash(holder, LAST_OUTAGE);
        true
    }

    fn takeover_bound(&self) -> Micros {
        let (round_trip, write) = self.longest_steps();
        let delays = if self.plan.rates.delay > 0 { 2 * LONGEST_TASK_DELAY } else { 0 };
        let round_trip = Duration(round_trip.0 + delays);
        let config = self.options.config(0, &self.world.hardware, &self.plan, &mut self.prng.clone());
        config.takeover_bound(round_trip, write).0
    }

    /// Returns the longest round trip and the longest write, if links and stores have no fault.
    pub(super) fn longest_steps(&self) -> (Duration, Duration) {
        let links = self.plan.fair_links();
        // A write takes several operations of the chip, each of up to twice its latency.
        (Duration(2 * (links.delay + links.jitter)), Duration(16 * self.plan.store_latency))
    }
}
