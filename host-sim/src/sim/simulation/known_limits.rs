//! The known limits. Each is one predicate that classifies a failure of the liveness rule after it
//! has happened. None moves a deadline.

use quoring::{Config, NodeId, NodeSet, Role, Status, Term};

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
/// From this many voters on, a bare majority may not agree on one candidate in time.
const MANY_VOTERS: u32 = 16;

/// What the predicates need to know of the past. The rule itself never reads it.
#[derive(Default)]
pub(super) struct Evidence {
    /// The periods in which an application of the core was busy, the newest last.
    busy: Vec<(Micros, Micros)>,
    /// When a leader last waited for a slow store, or for no longer than an erase may take.
    slow_leader_at: Micros,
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
    /// The last tenure that has ended with a power loss.
    crashed: Tenure,
    /// For each node, its early lapses in a row, and when it last led or seemed to have led.
    history: [(u32, Option<Micros>); NodeId::COUNT],
    /// When a leader that is not fit last had a reason to pause its handover.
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

impl Simulation {
    /// Returns the known limit that explains an overdue wait. Only one explains a gap of an active
    /// node in the core, whose bound is 0.
    pub(super) fn classify(&self, wait: Wait) -> Option<KnownLimit> {
        let Evidence {
            busy, slow_leader_at, lossy_leader: (lossy, lossy_at), crashed, paused_at, missing_vote_at, ..
        } = &self.liveness.evidence;
        let noticeable = wait.since + NOTICEABLE;
        let in_wait = busy.iter().rev().take_while(|&&(_, end)| end > wait.since);
        let busy_time: Micros = in_wait.map(|&(begin, end)| end - begin.max(wait.since)).sum();
        KnownLimit::all().find(|limit| match limit {
            KnownLimit::LateWitness => self.has_new_term_with_lossy_voter(wait),
            _ if wait.guarantee.bound == 0 => false,
            KnownLimit::WitnessVote => self.is_witness_bound_to_minority(wait),
            KnownLimit::MissingVote => *missing_vote_at >= noticeable,
            KnownLimit::BusyApplication => busy_time >= NOTICEABLE,
            KnownLimit::SlowLeader => *slow_leader_at >= noticeable,
            KnownLimit::LossyLeader => {
                lossy.leads_since <= wait.since && *lossy_at >= wait.since + wait.guarantee.bound / 2
            }
            KnownLimit::LossySuccessor => {
                lossy.since > wait.since && !lossy.is_self_elected
                    || self.liveness.evidence.lossy_candidate_at >= noticeable
            }
            KnownLimit::RepeatedLapses => *paused_at >= noticeable,
            KnownLimit::CrashedSuccessor => crashed.since > wait.since && !crashed.is_self_elected,
            KnownLimit::BareMajority => self.splits_pre_votes_of_bare_majority(wait),
            KnownLimit::SlowFollower => self.liveness.evidence.slow_follower_at >= noticeable,
        })
    }

    /// Whether a large cluster needs every voter of the core, and none of them has won a pre-vote.
    fn splits_pre_votes_of_bare_majority(&self, Wait { since, guarantee }: Wait) -> bool {
        let (voters, evidence) = (self.members().voters, &self.liveness.evidence);
        let is_bare = guarantee.core.intersection(voters).len() == voters.len() / 2 + 1;
        voters.len() >= MANY_VOTERS && is_bare && evidence.tenure.since <= since && evidence.lone_candidate.1 <= since
    }

    /// Whether the active node needs the witness early in its term, because a voter loses messages.
    fn has_new_term_with_lossy_voter(&self, Wait { since, guarantee }: Wait) -> bool {
        let (senders, receivers, _) = self.world.network.borrow().profile.lossy;
        let has_lossy_voter = !senders.union(receivers).intersection(self.members().voters).is_empty();
        // The first lease of a term may begin after one election timeout, and lasts for up to one.
        let is_new_term = since <= self.liveness.evidence.tenure.since + 2 * ELECTION_TIMEOUT.0;
        guarantee.bound == 0 && self.needs_witness(guarantee.core) && has_lossy_voter && is_new_term
    }

    fn needs_witness(&self, core: NodeSet) -> bool {
        !self.members().is_quorum(self.with_log(core))
    }

    /// Whether the core needs the witness, whose vote counts for the log of a node outside it.
    fn is_witness_bound_to_minority(&self, Wait { guarantee, .. }: Wait) -> bool {
        let checkers = self.world.checkers.borrow();
        let voted = checkers.witness.last.map(|(_, id)| id).filter(|&id| !guarantee.core.contains(id));
        self.needs_witness(guarantee.core) && voted.is_some_and(|id| checkers.may_have_only_log(id.get().into()))
    }

    /// Notes what has happened since the sample at the time `before`.
    pub(super) fn gather_evidence(&mut self, before: Micros) {
        let now = self.world.now();
        if self.liveness.core.iter().any(|id| self.is_application_busy(id)) {
            let busy = &mut self.liveness.evidence.busy;
            let since = busy.pop_if(|(_, end)| *end == before).map_or(before, |(since, _)| since);
            busy.push((since, now));
        }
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
            *crashed = *tenure;
        }
        tenure.has_stepped_down |= !matches!(last_leader, Some(Role::Leader | Role::Candidate));
        if let Some(leader @ Status { id, term, .. }) = self.newest_leader() {
            let node = usize::from(id.get());
            self.note_tenure(node, term);
            let may_erase = self.stalled_since(node).is_some_and(|since| now <= since + Config::LONGEST_ERASE.0);
            if may_erase || self.world.chips[node].borrow().slow_until > before {
                self.liveness.evidence.slow_leader_at = now;
            }
            if self.world.slots[node].is_log_half_full.get() && self.keeps_snapshot_for_follower(&leader) {
                self.liveness.evidence.slow_follower_at = now;
            }
        }
        self.note_lossy_leader(before);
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
        if !is_fit && history[node].0 > 1 && successors.iter().all(has_led_lately) {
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
