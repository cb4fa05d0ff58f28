//! The known limits. Each one applies to some kinds of wait, and gives an overdue wait a deadline
//! of its own: the end of the cause, and then the time for one recovery.

use std::fmt;

use quoring::status::Term;
use quoring::{Config, NodeId, NodeSet, Role, Status};

use super::Simulation;
use crate::KnownLimit;
use crate::sim::checker::Wait;
use crate::sim::node::{ELECTION_TIMEOUT, HEARTBEAT, id_of};
use crate::sim::world::Micros;

/// A delay that is shorter than this explains no failure.
const NOTICEABLE: Micros = 2 * HEARTBEAT.0;
/// A leader that fails its health checks within this time has an early lapse.
const EARLY: Micros = 2 * ELECTION_TIMEOUT.0;
/// How long a node has a penalty after a lapse.
const PENALTY: Micros = 60 * ELECTION_TIMEOUT.0;
/// For so many election timeouts, a leader waits for a follower that makes no progress.
const STALL_TIMEOUTS: Micros = 4;
/// A leader that commits nothing steps down after so many election timeouts, or the longest erase.
const COMMIT_TIMEOUTS: Micros = 8;
/// For so many election timeouts, an unhealthy leader may pause its handover.
const BACKOFF_TIMEOUTS: Micros = 4;

/// The subject of a wait: the output, or a client.
#[derive(Clone, Copy)]
pub(super) enum Waiter {
    Output,
    /// A client of this node.
    Client(NodeId),
}

impl fmt::Display for Waiter {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Output => f.write_str("no node has driven the output"),
            Self::Client(node) => write!(f, "node {node} has answered no client"),
        }
    }
}

/// A period in which applications of the core were busy.
struct Busy {
    begin: Micros,
    end: Micros,
    nodes: NodeSet,
    /// Whether all nodes wait for them: one is the leader, or needs space in its log.
    blocks_all: bool,
}

/// What the limits need to know of the past. The rule itself never reads it.
#[derive(Default)]
pub(super) struct Evidence {
    /// The newest is last.
    busy: Vec<Busy>,
    /// When the core last needed the witness, whose vote counted for a node outside it.
    witness_vote_at: Micros,
    /// The last tenure that waited for a slow store, or for no longer than an erase may take, and
    /// when it last did.
    slow_leader: (Tenure, Micros),
    /// When a leader with a half-full log last kept its snapshot for a follower.
    slow_follower_at: Micros,
    /// The last period in which the core had one candidate, and a faulty voter was running.
    lone_candidate: (Micros, Micros),
    /// When such a period has last lasted for a noticeable time.
    missing_vote_at: Micros,
    /// The tenure of the newest leader.
    tenure: Tenure,
    /// The last tenure with lossy links, and when it last had them.
    lossy_leader: (Tenure, Micros),
    /// When a node with lossy links, other than the last leader, was last a candidate.
    lossy_candidate_at: Micros,
    /// The last tenure that has ended with a power loss, and when.
    crashed: (Tenure, Micros),
    /// For each node, its early lapses in a row, and when it last led or seemed to have led.
    history: [(u32, Option<Micros>); NodeId::COUNT],
    /// When an unhealthy leader last had a reason to pause its handover.
    paused_at: Micros,
}

#[derive(Clone, Copy, Default)]
struct Tenure {
    node: usize,
    term: Term,
    since: Micros,
    /// The same, but a term renewal after a vote of the witness does not count as a new start.
    leads_since: Micros,
    /// Whether its node has begun this term as the leader of the last one, without a pre-vote.
    is_self_elected: bool,
    has_stepped_down: bool,
    has_lapsed: bool,
}

/// Returns the end of a cause, if it has lasted long enough into the wait to explain a delay.
fn if_noticeable(wait: Wait, end: Micros) -> Option<Micros> {
    (end >= wait.since + NOTICEABLE).then_some(end)
}

impl Simulation {
    /// Returns the known limit that allows an overdue wait to last until `now`. None allows a gap
    /// of an active node in the core, whose bound is 0.
    pub(super) fn classify(&self, wait: Wait, waiter: Waiter, now: Micros) -> Option<KnownLimit> {
        let allows = |&limit: &KnownLimit| self.deadline(limit, wait, waiter).is_some_and(|deadline| now <= deadline);
        KnownLimit::ALL.into_iter().find(allows).filter(|_| wait.guarantee.bound > 0)
    }

    /// Returns the deadline that a limit gives to a wait, if it applies.
    fn deadline(&self, limit: KnownLimit, wait: Wait, waiter: Waiter) -> Option<Micros> {
        let (evidence, bound) = (&self.liveness.evidence, wait.guarantee.bound);
        let end_of_cause = match (limit, waiter) {
            (KnownLimit::WitnessVote, _) => Some(evidence.witness_vote_at).filter(|&at| wait.is_overdue(at)),
            (KnownLimit::BusyApplication, _) => {
                let busy_time = self.busy_time(wait.since, waiter);
                return (busy_time >= NOTICEABLE).then_some(wait.since + bound + busy_time);
            }
            (KnownLimit::SlowLeader, Waiter::Client(_)) => if_noticeable(wait, evidence.slow_leader.1),
            (KnownLimit::SlowFollower, Waiter::Client(_)) => if_noticeable(wait, evidence.slow_follower_at),
            (KnownLimit::LossyLeader, _) => self.end_of_lossy_leader(wait),
            (KnownLimit::RepeatedLapses, Waiter::Output) => if_noticeable(wait, evidence.paused_at),
            (KnownLimit::SecondFailure, _) => self.last_second_failure(wait),
            _ => None,
        };
        // A handover that has failed ends in a failover.
        Some(end_of_cause? + bound.max(self.failover_bound()))
    }

    /// Returns for how long applications have delayed the waiter since this time.
    fn busy_time(&self, since: Micros, waiter: Waiter) -> Micros {
        let holds_up =
            |busy: &&Busy| busy.blocks_all || matches!(waiter, Waiter::Client(id) if busy.nodes.contains(id));
        let in_wait = self.liveness.evidence.busy.iter().rev().take_while(|busy| busy.end > since);
        in_wait.filter(holds_up).map(|busy| busy.end - busy.begin.max(since)).sum()
    }

    /// Returns until when a lossy leader has bound the core, if it did so for half of the bound.
    /// It may do so only for as long as a leader waits for a commit.
    fn end_of_lossy_leader(&self, wait: Wait) -> Option<Micros> {
        let (tenure, lossy_at) = self.liveness.evidence.lossy_leader;
        let begin = tenure.leads_since.max(wait.since);
        let has_kept_itself = tenure.is_self_elected && tenure.leads_since > wait.since;
        let longest = Config::LONGEST_ERASE.0.max(COMMIT_TIMEOUTS * self.longest_timeout());
        (!has_kept_itself && lossy_at >= begin + wait.guarantee.bound / 2).then_some(lossy_at.min(begin + longest))
    }

    /// Returns when a faulty node has last spoiled an election during the wait: as a voter, as a
    /// candidate, or as the winner.
    fn last_second_failure(&self, wait: Wait) -> Option<Micros> {
        let evidence = &self.liveness.evidence;
        let in_election = if_noticeable(wait, evidence.missing_vote_at.max(evidence.lossy_candidate_at));
        let as_winner = |(tenure, at): (Tenure, Micros)| {
            let is_successor = tenure.since > wait.since && !tenure.is_self_elected;
            is_successor.then_some(at.min(tenure.since + wait.guarantee.bound / 2))
        };
        [evidence.lossy_leader, evidence.slow_leader, evidence.crashed]
            .into_iter()
            .filter_map(as_winner)
            .chain(in_election)
            .max()
    }

    /// Whether the core needs the witness, whose vote counts for the log of a node outside it.
    fn is_witness_bound_to_minority(&self) -> bool {
        let (core, checkers) = (self.liveness.core, self.world.checkers.borrow());
        let voted = checkers.witness.last.map(|(_, id)| id).filter(|&id| !core.contains(id));
        voted.is_some_and(|id| checkers.may_have_only_log(id.get().into()))
            && !self.members().is_quorum(self.with_log(core))
    }

    /// Notes what has happened since the sample at the time `before`.
    pub(super) fn gather_evidence(&mut self, before: Micros) {
        let now = self.world.now();
        if self.is_witness_bound_to_minority() {
            self.liveness.evidence.witness_vote_at = now;
        }
        self.note_busy_applications(before);
        self.note_restarts(before);
        self.note_lone_candidate(before);
        let is_lossy_candidate = |node: usize| {
            let is_candidate = self.status(node).is_some_and(|status| status.role == Role::Candidate);
            is_candidate && self.world.network.borrow().is_faulty(node, before)
        };
        if (0..self.options.nodes).filter(|&node| node != self.liveness.evidence.tenure.node).any(is_lossy_candidate) {
            self.liveness.evidence.lossy_candidate_at = now;
        }
        let last_leader = self.status(self.liveness.evidence.tenure.node).map(|status| status.role);
        let Evidence { tenure, crashed, .. } = &mut self.liveness.evidence;
        if last_leader.is_none() && !tenure.has_stepped_down {
            *crashed = (*tenure, now);
        }
        tenure.has_stepped_down |= !matches!(last_leader, Some(Role::Leader | Role::Candidate));
        if let Some(leader @ Status { id, term, .. }) = self.newest_leader() {
            let node = usize::from(id.get());
            self.note_tenure(node, term);
            let may_erase = self.stalled_since(node).is_some_and(|since| now <= since + Config::LONGEST_ERASE.0);
            if may_erase && !self.must_fail_over_early(node) || self.world.chips[node].borrow().slow_until > before {
                self.liveness.evidence.slow_leader = (self.liveness.evidence.tenure, now);
            }
            if self.world.slots[node].is_log_half_full.get() && self.keeps_snapshot_for_follower(&leader) {
                self.liveness.evidence.slow_follower_at = now;
            }
        }
        self.note_lossy_leader(before);
    }

    /// Whether a leader must not wait for a stall, because the witness can replace it at no cost.
    fn must_fail_over_early(&self, node: usize) -> bool {
        let has_witness = self.world.witness.is_some_and(|witness| self.liveness.core.contains(id_of(witness)));
        has_witness && self.plan.lease_drift.is_none() && !self.has_recovered_from_stall(node)
    }

    fn note_busy_applications(&mut self, before: Micros) {
        let nodes: NodeSet = self.liveness.core.iter().filter(|&id| self.is_application_busy(id)).collect();
        if nodes.is_empty() {
            return;
        }
        let needs_space = |id: NodeId| self.world.slots[usize::from(id.get())].is_log_half_full.get();
        let blocks_all = nodes.iter().any(needs_space) || self.newest_leader().is_some_and(|it| nodes.contains(it.id));
        let busy = &mut self.liveness.evidence.busy;
        let continued = busy.pop_if(|last| (last.end, last.nodes, last.blocks_all) == (before, nodes, blocks_all));
        let begin = continued.map_or(before, |last| last.begin);
        busy.push(Busy { begin, end: self.world.now(), nodes, blocks_all });
    }

    /// Whether a node outside the core still catches up from the leader's newest snapshot. A leader
    /// also waits for one that has lost power just now.
    fn keeps_snapshot_for_follower(&self, leader: &Status) -> bool {
        let checkers = self.world.checkers.borrow();
        let now = self.world.now();
        (0..self.options.nodes).filter(|&node| !self.liveness.core.contains(id_of(node))).any(|node| {
            let has_snapshot = checkers.catch_up.snapshot_for(id_of(node), leader.term) == Some(leader.snapshot);
            let is_behind = !checkers.has_committed(node, leader.committed.0);
            has_snapshot && is_behind && now <= self.ran_at(node) + self.longest_timeout() * STALL_TIMEOUTS
        })
    }

    /// Notes whether the core is bound to a leader whose messages arrive only in part, or late.
    fn note_lossy_leader(&mut self, before: Micros) {
        let (tenure, core, network) = (self.liveness.evidence.tenure, self.liveness.core, self.world.network.borrow());
        let follows = |id: NodeId| self.status(id.get().into()).is_some_and(|it| it.leader == Some(id_of(tenure.node)));
        // An attacker passes on some of the messages that a partition stops.
        let is_relayed = self.world.attacker.is_some() && network.is_partitioned(tenure.node);
        let reached = core.difference(network.unreached(tenure.node));
        let is_lossy = is_relayed || !reached.is_empty() && reached != core || network.is_faulty(tenure.node, before);
        if is_lossy && (!tenure.has_stepped_down || core.iter().any(follows)) {
            self.liveness.evidence.lossy_leader = (tenure, self.world.now());
        }
    }

    /// Notes whether a candidate waits for a faulty voter. Two candidates in the core would be a
    /// split vote, which no limit explains.
    fn note_lone_candidate(&mut self, before: Micros) {
        let (core, role) = (self.liveness.core, |id: NodeId| self.status(id.get().into()).map(|status| status.role));
        let candidates = core.iter().filter(|&id| role(id) == Some(Role::Candidate)).count();
        if candidates == 1 && self.members().electorate().difference(core).iter().any(|id| role(id).is_some()) {
            let Evidence { lone_candidate: (since, until), missing_vote_at, .. } = &mut self.liveness.evidence;
            if *until != before {
                *since = before;
            }
            *until = self.world.now();
            if *until >= *since + NOTICEABLE {
                *missing_vote_at = *until;
            }
        }
    }

    /// Notes the nodes that have restarted with a vote for themselves. For all they know they were
    /// the leader, so they take a penalty.
    fn note_restarts(&mut self, before: Micros) {
        let logs = &self.world.checkers.borrow().logs;
        for node in (0..self.options.nodes).filter(|&node| self.slots[node].started_at >= before) {
            if logs[node].has_vote_for(node) {
                self.liveness.evidence.history[node].1 = Some(self.slots[node].started_at);
            }
        }
    }

    /// Notes how the newest leader has got its term, and whether it lapses early.
    fn note_tenure(&mut self, node: usize, term: Term) {
        let (now, is_fit, successors) = (self.world.now(), self.is_fit(node), self.fit_voters());
        let successors = successors.intersection(self.liveness.core);
        let longest_pause = BACKOFF_TIMEOUTS * self.longest_timeout();
        let Evidence { tenure, history, paused_at, .. } = &mut self.liveness.evidence;
        if tenure.term != term {
            let is_self_elected = tenure.node == node && !tenure.has_stepped_down;
            let has_used_witness = self.world.checkers.borrow().witness.voter_for(node, tenure.term.0).is_some();
            let leads_since = if is_self_elected && has_used_witness { tenure.leads_since } else { now };
            *tenure = Tenure { node, term, since: now, leads_since, is_self_elected, ..Tenure::default() };
        }
        let (lapses, led_at) = &mut history[node];
        *led_at = Some(now);
        if !is_fit && !std::mem::replace(&mut tenure.has_lapsed, true) {
            *lapses = if now <= tenure.since + EARLY { *lapses + 1 } else { 0 };
        }
        let has_led_lately = |id: NodeId| history[usize::from(id.get())].1.is_some_and(|at| now <= at + PENALTY);
        if !is_fit
            && history[node].0 > 1
            && successors.iter().all(has_led_lately)
            && now <= tenure.since + longest_pause
        {
            *paused_at = now;
        }
    }

    /// Whether the application of a node has entries to apply, writes a snapshot, or must repeat
    /// one.
    fn is_application_busy(&self, id: NodeId) -> bool {
        let node = usize::from(id.get());
        let slot = &self.world.slots[node];
        let must_repeat = slot.has_aborted_save.get() && slot.is_log_half_full.get();
        self.status(node).is_some_and(|Status { applied, committed, durable, snapshot, .. }| {
            let is_saving = slot.saving_up_to.get() > Some(snapshot.0);
            applied < committed.min(durable) || is_saving && (must_repeat || self.world.chips[node].borrow().is_writing)
        })
    }
}
