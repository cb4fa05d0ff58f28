//! The liveness rule, which is always on. This module gathers the ground truth for
//! [`Health`], computes the bounds, and checks each [`Wait`].

use std::rc::Rc;

use quoring::{Duration, Members, NodeId, NodeSet};

use super::known_limits::{Evidence, Waiter};
use super::probe::Probe;
use super::{Phase, Simulation};
use crate::sim::checker::{Erases, Guarantee, Health, Wait};
use crate::sim::faults::{LONGEST_TASK_DELAY, MILLISECOND};
use crate::sim::node::{ELECTION_TIMEOUT, HEARTBEAT, id_of};
use crate::sim::world::{Micros, Source};

/// The ground truth is sampled at most this often, and whenever the output goes on or off.
const SAMPLING_INTERVAL: Micros = 2 * MILLISECOND;
/// A node is behind if an entry is not on its medium this long after its commit.
const LONGEST_LAG: Micros = ELECTION_TIMEOUT.0 / 2;
/// A store that stalls for at most this long is erasing.
const LONGEST_ERASE: Micros = 1_500 * MILLISECOND;
/// A sporadic loss delays a wait by at most this time. The next heartbeat reveals a lost append,
/// and a leader skips one heartbeat after an append.
const RETRANSMISSION: Micros = 2 * HEARTBEAT.0;

/// The state of the liveness rule.
pub(super) struct Liveness {
    health: Health,
    nodes: Vec<WatchedNode>,
    bounds: Bounds,
    sampled_at: Micros,
    was_driven: bool,
    pub(super) core: NodeSet,
    /// The committed members, and when they last changed while there was no core.
    members: (Option<Members>, Micros),
    output: Option<Wait>,
    pub(super) probe: Probe,
    /// Whether the clients of the core were guaranteed answers at the last sample.
    are_commands_checked: bool,
    pub(super) evidence: Evidence,
}

#[derive(Clone, Copy, Default)]
struct WatchedNode {
    /// The committed entry that the node must store next, and since when.
    due: (u64, Micros),
    /// Since when its store stalls.
    stalled_since: Option<Micros>,
    /// When its last stall ended.
    stall_ended_at: Option<Micros>,
    /// When it last had power.
    ran_at: Micros,
}

/// The bounds for the longest election timeout that a node has had.
#[derive(Clone, Copy, Default)]
struct Bounds {
    timeout: Micros,
    handover: Micros,
    failover: Micros,
}

impl Liveness {
    pub(super) fn new(nodes: usize) -> Self {
        Self {
            health: Health::new(nodes, 2 * ELECTION_TIMEOUT.0),
            nodes: vec![WatchedNode::default(); nodes],
            bounds: Bounds::default(),
            sampled_at: 0,
            was_driven: false,
            core: NodeSet::EMPTY,
            members: (None, 0),
            output: None,
            probe: Probe::default(),
            are_commands_checked: false,
            evidence: Evidence::default(),
        }
    }
}

impl Simulation {
    /// Adapts the bounds to a node that starts with this election timeout.
    pub(super) fn note_timeout(&mut self, timeout: Duration) {
        if timeout.0 <= self.liveness.bounds.timeout {
            return;
        }
        let (round_trip, write) = self.longest_steps();
        let delays = if self.plan.rates.delay > 0 { 2 * LONGEST_TASK_DELAY } else { 0 };
        let round_trip = Duration(round_trip.0 + delays);
        let mut config = self.options.config(0, &self.world.hardware, &self.plan, &mut self.prng.clone());
        config.election_timeout = timeout;
        let on_slowest_clock = |span: Micros| span + span * u64::from(self.plan.clock_drift()) / 1_000_000;
        let handover = on_slowest_clock(2 * HEARTBEAT.0 + 4 * (round_trip.0 + write.0));
        let failover = on_slowest_clock(config.takeover_bound(round_trip, write).0);
        self.liveness.bounds = Bounds { timeout: timeout.0, handover, failover };
        self.liveness.health.settling_time = 2 * timeout.0;
    }

    /// Returns the longest round trip and the longest write, if links and stores have no fault.
    pub(super) fn longest_steps(&self) -> (Duration, Duration) {
        let links = self.plan.fair_links();
        // A write takes several operations of the chip, each of up to twice its latency.
        (Duration(2 * (links.delay + links.jitter)), Duration(16 * self.plan.store_latency))
    }

    /// Applies the liveness rule. Call it whenever time has advanced.
    pub(super) fn check_liveness(&mut self) {
        let (now, before) = (self.world.now(), self.liveness.sampled_at);
        let is_driven = self.world.checkers.borrow().output.is_driven(now);
        if now < before + SAMPLING_INTERVAL && is_driven == self.liveness.was_driven {
            return;
        }
        (self.liveness.sampled_at, self.liveness.was_driven) = (now, is_driven);
        self.count_checked_time(now - before);
        self.sample_health(before);
        let members = Some(self.members());
        if std::mem::replace(&mut self.liveness.members.0, members) != members && self.liveness.core.is_empty() {
            self.liveness.members.1 = now;
        }
        let core = self.core(Erases::Count);
        if std::mem::replace(&mut self.liveness.core, core) != core {
            self.world.trace_line(Source::Simulator, "core", &core);
            self.liveness.probe.on_core_change();
        }
        self.gather_evidence(before);
        if self.plan.lease_drift.is_some() {
            self.check_output();
        }
        self.check_commands();
    }

    fn count_checked_time(&self, span: Micros) {
        let counts = &mut self.world.counts.borrow_mut().liveness;
        counts.commands_checked_micros += span * u64::from(self.liveness.are_commands_checked);
        counts.output_checked_micros += span * u64::from(self.liveness.output.is_some_and(|it| !it.is_classified));
        counts.lease_micros += span * u64::from(self.plan.lease_drift.is_some());
    }

    // The ground truth.

    /// Notes the faults that nodes and links have had since the sample at the time `before`.
    fn sample_health(&mut self, before: Micros) {
        let (world, now) = (Rc::clone(&self.world), self.world.now());
        for node in 0..self.options.nodes {
            if self.slots[node].running.is_some() {
                self.liveness.nodes[node].ran_at = now;
            }
            let is_stalled = world.chips[node].borrow().is_hanging(before);
            let WatchedNode { stalled_since, stall_ended_at, .. } = &mut self.liveness.nodes[node];
            if !is_stalled && stalled_since.is_some() {
                *stall_ended_at = Some(before);
            }
            *stalled_since = stalled_since.or(Some(now)).filter(|_| is_stalled);
            let is_erasing = stalled_since.is_some_and(|since| now <= since + LONGEST_ERASE);
            let is_behind = !self.is_caught_up(node);
            if self.has_fault(node, before) || !is_erasing && (is_stalled || is_behind) {
                self.liveness.health.on_fault(node, now);
            } else if is_erasing {
                self.liveness.health.on_erase(node, now);
            }
            for to in world.network.borrow().unreached(node).iter() {
                self.liveness.health.on_cut(node, to.get().into(), now);
            }
        }
    }

    /// Whether the node has had a fault since this time, other than a stall of its store.
    fn has_fault(&self, node: usize, since: Micros) -> bool {
        let (world, slot, checkers) = (&self.world, &self.slots[node], self.world.checkers.borrow());
        let is_off = slot.running.is_none() || slot.started_at >= since || slot.is_repair_planned;
        let is_frozen = slot.paused_until > since || world.slots[node].clock.borrow().is_stopped(since);
        let has_faulty_firmware = world.faulting.get().is_some_and(|(_, until)| until > since);
        let has_twin = world.conflict.get().is_some_and(|conflict| conflict.node == node);
        let is_starting = world.witness != Some(node) && self.status(node).is_none_or(|status| status.is_recovering);
        let lacks_log = is_starting || !checkers.has_full_log(node) || checkers.may_lose_seat(node);
        let has_faulty_device =
            world.chips[node].borrow().is_faulty(since) || world.network.borrow().is_faulty(node, since);
        is_off || is_frozen || has_faulty_firmware || has_twin || lacks_log || has_faulty_device
    }

    /// Whether the medium of the node contains the entries that were committed a moment ago.
    fn is_caught_up(&mut self, node: usize) -> bool {
        let (checkers, now) = (self.world.checkers.borrow(), self.world.now());
        let (index, since) = &mut self.liveness.nodes[node].due;
        let is_in_time = now <= *since + LONGEST_LAG;
        if self.world.witness == Some(node) || checkers.has_committed(node, *index) {
            let was_idle = *index == checkers.commit.last();
            (*index, *since) = (checkers.commit.last(), now);
            return is_in_time || was_idle || self.world.witness == Some(node);
        }
        is_in_time
    }

    /// Returns the core. It is a quorum of the committed members, and of those in its own logs.
    fn core(&self, erases: Erases) -> NodeSet {
        let (members, active) = (self.members(), self.world.checkers.borrow().output.last_holder());
        if self.world.checkers.borrow().commit.last() == 0 {
            // The first start is not a failover: it needs all nodes, and rounds of its own.
            return NodeSet::EMPTY;
        }
        let is_quorum = |nodes: NodeSet| {
            let mut statuses = nodes.intersection(members.all()).iter().filter_map(|id| self.status(id.get().into()));
            members.is_quorum(nodes) && statuses.all(|status| status.members.is_quorum(nodes))
        };
        let first = active.filter(|&node| node < self.options.nodes).unwrap_or(0);
        self.liveness.health.core(self.world.now(), erases, first, is_quorum).intersection(members.all())
    }

    /// Returns the voters with a log whose control loops have passed their checks for the settling
    /// time. A board whose checks keep failing is never among them.
    pub(super) fn fit_voters(&self) -> NodeSet {
        let is_fit = |id: &NodeId| {
            let node = usize::from(id.get());
            let defect = self.plan.standby.and_then(|standby| standby.defect(node));
            let has_settled = self.liveness.health.has_settled(self.slots[node].unfit_until, self.world.now());
            has_settled && defect.is_none_or(|defect| !defect.needs_control_loop())
        };
        self.with_log(self.members().voters).iter().filter(is_fit).collect()
    }

    /// Returns since when the store of a node stalls.
    pub(super) fn stalled_since(&self, node: usize) -> Option<Micros> {
        self.liveness.nodes[node].stalled_since
    }

    /// Returns whether a stall of the node's store has ended since the node started.
    pub(super) fn has_recovered_from_stall(&self, node: usize) -> bool {
        self.liveness.nodes[node].stall_ended_at > Some(self.slots[node].started_at)
    }

    /// Returns when a node last had power.
    pub(super) fn ran_at(&self, node: usize) -> Micros {
        self.liveness.nodes[node].ran_at
    }

    /// Returns the longest election timeout that a node has had.
    pub(super) const fn longest_timeout(&self) -> Micros {
        self.liveness.bounds.timeout
    }

    /// Returns the longest output gap of a failover.
    pub(super) const fn failover_bound(&self) -> Micros {
        self.liveness.bounds.failover
    }

    // The rule.

    fn check_output(&mut self) {
        let (now, core, fit) = (self.world.now(), self.liveness.core, self.fit_voters());
        let can_fail_over = !core.intersection(fit).is_empty();
        let failover = can_fail_over.then_some(Guarantee { core, bound: self.liveness.bounds.failover });
        let (active, off_from) = (self.guarantee_of_active_node(fit), self.world.checkers.borrow().output.off_from);
        self.liveness.output = Wait::for_output(self.liveness.output, (active, failover), off_from, now);
        self.liveness.output = self.liveness.output.and_then(|wait| self.check_wait(wait, Waiter::Output));
    }

    /// Returns the longest gap after the last active node, if that node is in the core.
    fn guarantee_of_active_node(&self, fit: NodeSet) -> Option<Guarantee> {
        let node = self.world.checkers.borrow().output.last_holder()?;
        let (id, members, Liveness { health, bounds, core, .. }) = (id_of(node), self.members(), &self.liveness);
        let is_asked = !health.has_settled(self.operator.transferring_at(self.world.now()), self.world.now());
        let is_removed = !self.status(node)?.members.voters.contains(id);
        let has_run = |id: NodeId| !health.has_settled(self.ran_at(id.get().into()), self.world.now());
        let prefers_other = self.world.preferred.is_some_and(|other| other != id && has_run(other));
        if is_asked || is_removed || !fit.contains(id) || prefers_other {
            // A successor outside the core can fail, and each unhealthy one passes the output
            // on.
            let has_only_healthy_successors = members.electorate().difference(*core).is_empty();
            let unfit = self.with_log(members.voters).difference(fit);
            let bound = u64::from(unfit.len().max(1)) * bounds.handover;
            let is_routine = has_only_healthy_successors && !fit.is_empty() && !members.is_joint();
            return is_routine.then_some(Guarantee { core: *core, bound });
        }
        // A leader that turns to the witness needs writes for its new term.
        let core = if self.world.witness.is_some() { *core } else { self.core(Erases::Ignore) };
        // The former members may have had no healthy quorum with which to renew the lease.
        let has_had_quorum = health.has_settled(self.liveness.members.1, self.world.now());
        (core.contains(id) && has_had_quorum).then_some(Guarantee { core, bound: 0 })
    }

    fn check_commands(&mut self) {
        let core = self.liveness.core;
        let is_over = matches!(self.phase, Phase::Healing(_)) && self.clients.are_done();
        // A failover, and as long again for the client to open a session and to repeat its command.
        let guarantee = Guarantee { core, bound: 2 * self.liveness.bounds.failover };
        let guarantee = (!core.is_empty() && !is_over && self.plan.script.is_none()).then_some(guarantee);
        let servers = self.with_log(core);
        if let Some((node, wait)) = self.liveness.probe.act(&self.world, servers, guarantee) {
            self.liveness.probe.wait = self.check_wait(wait, Waiter::Client(id_of(node)));
        }
        let is_classified = self.liveness.probe.wait.is_some_and(|wait| wait.is_classified);
        self.liveness.are_commands_checked = guarantee.is_some() && !is_classified;
    }

    /// Fails the run if the wait is overdue, unless a known limit allows for it. Its time then does
    /// not count as checked. Returns the wait if it continues.
    fn check_wait(&self, wait: Wait, waiter: Waiter) -> Option<Wait> {
        let (now, Wait { since, guarantee: Guarantee { core, bound }, .. }) = (self.world.now(), wait);
        // An active node renews its lease often enough to lose a message.
        let losses = if bound == 0 { 0 } else { self.world.network.borrow().sporadic_losses_since(since) };
        let now_without_losses = now.saturating_sub(losses * RETRANSMISSION);
        if !wait.is_overdue(now_without_losses) {
            return Some(wait);
        }
        let what = format_args!("{waiter} for {} us; the core {core} guarantees {bound} us", now - since);
        let Some(limit) = self.classify(wait, waiter, now_without_losses) else {
            self.stuck(&what.to_string());
            return None;
        };
        if !wait.is_classified {
            self.world.trace(Source::Simulator, "known limit", format_args!("{}: {what}", limit.name()));
            let counts = &mut *self.world.counts.borrow_mut();
            counts.limits[limit as usize] += 1;
            match waiter {
                Waiter::Output => counts.liveness.output_checked_micros -= now - since,
                Waiter::Client(_) => counts.liveness.commands_checked_micros -= now - since,
            }
        }
        Some(Wait { is_classified: true, ..wait })
    }
}
