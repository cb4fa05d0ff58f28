//! The end of a run: what the nodes must agree on, and the time in which they must get there.

use std::rc::Rc;

use quoring_core::Status;

use super::Simulation;
use crate::sim::world::Micros;
use crate::{Action, Checker, NodeOutcome, Options, Outcome, Workload};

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

    /// Reports that the cluster makes no progress.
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

    /// Returns the members that have a log.
    fn replicas(&self) -> impl Iterator<Item = usize> {
        self.with_log(self.members().all()).iter().map(|node| node.get().into())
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
        } else if !self.is_witness_ready() {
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
