//! The end of a run: what the nodes must agree on, and the time in which they must get there.

use std::rc::Rc;

use quoring_core::Status;

use super::Simulation;
use crate::sim::checker::GapPromise;
use crate::sim::client::REQUEST_TIMEOUT;
use crate::sim::node::ELECTION_TIMEOUT;
use crate::sim::world::Micros;
use crate::{Action, Checker, NodeOutcome, Options, Outcome, Workload};

/// After the faults, clients wait at most this long for the next complete command, plus the time
/// for a few snapshots. The last call that has a timeout ends first, and then elections may fail.
const MAX_STALL: Micros = REQUEST_TIMEOUT + 10 * ELECTION_TIMEOUT.0;

/// A leader has failed, and no other one has committed an entry yet. This is watched in runs in
/// which nothing else fails.
#[derive(Clone, Copy, Debug)]
pub(super) struct Failover {
    began: Micros,
    /// When another one must have committed an entry.
    deadline: Micros,
    /// The last entry that was committed before.
    committed: u64,
}

impl Simulation {
    /// Lets the leader lose power, if the last one has come back and all nodes keep up with it.
    pub(super) fn fail_leader(&mut self, outage: Micros) {
        let world = Rc::clone(&self.world);
        let Some(leader) = self.newest_leader().filter(|_| self.failover.is_none()) else { return };
        // A node whose application is busy, for instance with a snapshot, has no space for entries.
        let is_ready = |status: Status| {
            status.leader == Some(leader.id) && !status.is_recovering && status.applied.0 + 4 >= leader.committed.0
        };
        let mut nodes = (0..self.options.nodes).filter(|&node| world.witness != Some(node));
        if !self.is_witness_ready() || !nodes.all(|node| world.slots[node].status.get().is_some_and(is_ready)) {
            return;
        }
        let node = usize::from(leader.id.get());
        let (round_trip, write) = self.longest_steps();
        let config = self.options.config(node, &world.hardware, &self.plan, &mut self.prng);
        let (began, committed) = (world.now(), world.checkers.borrow().commit.last());
        let deadline = began + config.failover_bound(round_trip, write).0;
        self.failover = Some(Failover { began, deadline, committed });
        self.crash(node, outage);
    }

    pub(super) fn watch_failover(&mut self) {
        let Some(Failover { began, deadline, committed }) = self.failover else { return };
        let (now, last) = (self.world.now(), self.world.checkers.borrow().commit.last());
        if last > committed {
            self.world.count_action(Action::Failovers);
            self.failover = None;
        } else if now > deadline {
            self.stuck(&format!("no leader has committed an entry for {} us after the last one failed", now - began));
        }
    }

    /// Checks that commands keep being completed and that the output is driven, once the faults
    /// have ended and the members last.
    pub(super) fn watch_commands(&mut self) {
        let (world, done) = (&self.world, self.clients.done());
        let is_calm = !self.has_fault_in_effect() && !world.lasting_members.get().is_empty();
        let (before, since) = self.last_completion;
        let saving_span = world.hardware.saving_span(32, self.plan.store_latency);
        if self.plan.lease_drift.is_some() && !self.has_bound_of_guide() {
            let promise = &mut world.checkers.borrow_mut().output.promise;
            let from_now = GapPromise { from: world.now(), longest: MAX_STALL };
            *promise = promise.or(Some(from_now)).filter(|_| is_calm);
        }
        if done > before || !is_calm || !self.clients.are_waiting() {
            self.last_completion = (done, Micros::MAX);
        } else if since == Micros::MAX {
            // A client may wait on a node that saves snapshots while it catches up.
            self.last_completion.1 = world.now() + world.hardware.saving_span(self.backlog(), self.plan.store_latency);
        } else if world.now() > since + MAX_STALL + saving_span {
            self.stuck(&format!("no command was completed for {} us", world.now() - since));
        }
    }

    /// Returns whether a fault that was injected earlier can still disturb the cluster.
    pub(super) fn has_fault_in_effect(&self) -> bool {
        let (world, now) = (&self.world, self.world.now());
        let is_faulting = world.faulting.get().is_some_and(|(_, until)| now < until);
        let is_slow = world.chips.iter().any(|chip| chip.borrow().has_lasting_fault(now));
        is_faulting || is_slow || now <= world.disturbed_until.get() || self.are_faults_paused()
    }

    /// Returns how many committed entries the slowest member has yet to apply.
    pub(super) fn backlog(&self) -> u64 {
        let last = self.world.checkers.borrow().commit.last_command;
        let applied = self.replicas().filter_map(|node| self.status(node)).map(|status| status.applied.0);
        applied.min().map_or(0, |applied| last.saturating_sub(applied))
    }

    /// Reports that the cluster does not get on.
    pub(super) fn stuck(&self, why: &str) {
        let describe = |Status { role, term, last, durable, committed, applied, .. }| {
            format!("{role:?} of term {term} {last}/{durable}/{committed}/{applied}")
        };
        let slots = self.world.slots[..self.options.nodes].iter();
        let nodes: Vec<_> = slots.map(|slot| slot.status.get().map_or("down".into(), describe)).collect();
        let (done, entries, nodes) = (self.clients.done(), self.options.workload.entries(), nodes.join("; "));
        let commands = format!("{done} of {entries} commands are complete");
        let what = format!("{why}: {commands}; accepted/flushed/committed/applied of each node: {nodes}");
        self.world.report(Checker::Liveness, None, what);
    }

    /// Returns the members that have a log and are not dead.
    fn replicas(&self) -> impl Iterator<Item = usize> {
        self.with_log(self.members().all().difference(self.dead)).iter().map(|node| node.get().into())
    }

    /// Returns the first thing that must still happen before the run ends.
    pub(super) fn unfinished(&self) -> Option<&'static str> {
        let last = self.world.checkers.borrow().commit.last_command;
        let is_behind = |node| self.status(node).is_none_or(|status| status.applied.0 < last);
        let is_recovering = |node| self.status(node).is_some_and(|status| status.is_recovering);
        let has_alarm = |node: usize| self.world.slots[node].application.borrow().alarm().is_some();
        Some(if !self.clients.are_done() {
            "a client waits"
        } else if !self.operator.is_done {
            "the last change of members is not complete"
        } else if self.replicas().any(is_behind) {
            "a member has not applied all commands"
        } else if self.replicas().any(is_recovering) {
            "a member has not recovered"
        } else if self.replicas().any(has_alarm) {
            "a timer has not fired"
        } else if self.dead.is_empty() && !self.is_witness_ready() {
            "the witness is blank, or the leader still needs its vote"
        } else if self.world.slots.iter().any(|slot| !slot.inbox.borrow().is_idle()) {
            "a node has not answered a request"
        } else if self.plan.lease_drift.is_some() && !self.world.checkers.borrow().output.is_driven(self.world.now()) {
            "nobody drives the output"
        } else if self.world.conflict.get().is_some() {
            "two boards have the same id"
        } else {
            return None;
        })
    }

    /// Checks that all nodes have the same state, and that all commands took effect.
    pub(super) fn compare_nodes(&self) {
        let Options { workload, subject, .. } = &self.options;
        let Some(one) = self.replicas().next() else { return };
        for node in self.replicas() {
            let [first, own] = [one, node].map(|node| self.world.slots[node].application.borrow());
            let (effects, entries) = (own.machine.command_count(), workload.entries());
            let wrong = if own.machine != first.machine {
                format!("its state differs from that of node {one}")
            } else if effects != entries {
                format!("{effects} of {entries} commands took effect")
            } else if subject.is_none() && matches!(workload, Workload::Lines(lines) if lines.concat() != own.text) {
                "its text differs from the one that was sent".into()
            } else {
                continue;
            };
            self.world.report(Checker::StateMachineSafety, node, wrong);
        }
    }

    /// Completes the history and the trace, and returns the outcome.
    pub(crate) fn finish(&mut self) -> Outcome {
        self.clients.finish(self.world.now());
        self.world.trace.text.iter().for_each(|text| drop(text.borrow_mut().flush()));
        let (world, checkers) = (&self.world, self.world.checkers.borrow());
        let application = |node: usize| world.slots[node].application.borrow();
        let node = |node| NodeOutcome { text: application(node).text.clone(), status: world.slots[node].status.get() };
        let wear = Vec::from_iter(world.chips[..world.nodes()].iter().map(|chip| chip.borrow().flash.wear().to_vec()));
        let log_pages = usize::from(world.hardware.layout.log_pages);
        Outcome {
            options: self.options.clone(),
            committed: checkers.linearizability.effects,
            applied_min: self.replicas().map(|node| application(node).machine.command_count()).min().unwrap_or(0),
            last_index: checkers.commit.last(),
            elections: checkers.election.count(),
            replaced_entries: checkers.logs.replaced,
            witness_commits: checkers.commit.with_witness,
            snapshots_saved: world.snapshots_saved.get(),
            purged_pages: wear.iter().flat_map(|wear| &wear[..log_pages]).copied().map(u64::from).sum(),
            erases: wear.iter().flatten().copied().map(u64::from).sum(),
            most_erases: wear.iter().flatten().copied().max().unwrap_or(0),
            virtual_micros: world.now(),
            ram_bytes_per_node: world.size.ram,
            allocations: world.allocations.get().0,
            allocated_bytes: world.allocations.get().1,
            counts: *world.counts.borrow(),
            steps: self.steps,
            violations: checkers.report.violations.clone(),
            members: self.members(),
            witness: world.witness,
            nodes: (0..world.nodes()).map(node).collect(),
        }
    }
}
