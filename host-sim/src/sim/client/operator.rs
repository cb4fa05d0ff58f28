//! The operator, who changes the members of the cluster.
//!
//! The operator requests a membership from the leader, again after each leader change, until it is
//! in force. Sometimes it gives up halfway and requests another. After the faults, a last change
//! must complete before the run ends.

use std::collections::{BTreeMap, BTreeSet};

use quoring::{Members, NodeSet};

use crate::Action;
use crate::sim::faults::{MembershipPlan, SECOND};
use crate::sim::node::{Request, RequestBody, RequestKey, RequestKind, RequestOutcome, Response};
use crate::sim::prng::Prng;
use crate::sim::world::{Micros, SimEvent, Source, World};

/// The operator's number in place of that of a client.
pub(crate) const OPERATOR: usize = usize::MAX;

pub(crate) struct Operator {
    pub(crate) plan: MembershipPlan,
    change: Option<MembersRequest>,
    /// The members that it has asked for since the last change succeeded. A leader may still aim at
    /// them after the operator has given up.
    asked: Vec<Members>,
    /// The requests without a response, by their numbers. One can take effect after a later one.
    unanswered: BTreeMap<u32, Members>,
    /// The node that is probably the leader.
    node: usize,
    /// The numbers of requests for members and for leadership transfers so far.
    requests: u32,
    transfers: u32,
    /// The numbers of the transfers without a response. One can wait behind a change of members.
    open_transfers: BTreeSet<u32>,
    /// When a transfer was last answered.
    transferred_at: Micros,
    /// The number of the newest timer event. Earlier ones have no effect.
    timer: u32,
    /// Whether the operator asks for nothing more, because the last members are in force.
    pub(crate) is_done: bool,
    /// The faulty nodes, between two fault storms. The operator then asks for fewer changes, and
    /// for none that needs these nodes for a quorum.
    pub(crate) faulty: Option<NodeSet>,
    prng: Prng,
}

#[derive(Clone, Copy)]
struct MembersRequest {
    target: Members,
    /// Whether they differ from the members at the time of the first request.
    is_change: bool,
    /// The time at which the operator gives up; `Micros::MAX` for the last change.
    until: Micros,
}

impl Operator {
    pub(crate) fn new(seed: u64, plan: MembershipPlan) -> Self {
        let (is_done, prng) = (!plan.has_changes, Prng::new(seed, "operator"));
        Self {
            plan,
            change: None,
            asked: Vec::new(),
            unanswered: BTreeMap::new(),
            node: 0,
            requests: 0,
            transfers: 0,
            open_transfers: BTreeSet::new(),
            transferred_at: 0,
            timer: 0,
            is_done,
            faulty: None,
            prng,
        }
    }

    /// Schedules the next change.
    pub(crate) fn pause(&mut self, world: &World) {
        self.change = None;
        let pause = self.plan.pause().max(if self.faulty.is_some() { SECOND } else { 0 });
        self.act_after(world, pause);
    }

    /// Tells a node to transfer leadership, and ignores the result.
    pub(crate) fn transfer(&mut self, world: &World, node: usize, to: Option<usize>) {
        self.transfers += 1;
        self.open_transfers.insert(self.transfers);
        let key = RequestKey { client: OPERATOR, kind: RequestKind::Unawaited, sequence: 0, attempt: self.transfers };
        world.send_request(Request::new(key, node, RequestBody::Transfer(to), None));
    }

    /// Returns the last time at which a transfer was open.
    pub(crate) fn transferring_at(&self, now: Micros) -> Micros {
        if self.open_transfers.is_empty() { self.transferred_at } else { now }
    }

    /// The faults have ended: begins the last change. `all` is whether all nodes must vote after
    /// it. They also do if the nodes `lost` would be a majority.
    pub(crate) fn finish(&mut self, world: &World, all: bool, lost: NodeSet) {
        if !self.is_done {
            let target = self.plan.last_members(all);
            let target = if lost.is_quorum_of(target.voters) { self.plan.last_members(true) } else { target };
            self.want(world, target, Micros::MAX);
            self.ask(world);
        }
    }

    /// Returns the members that a leader may be aiming at.
    pub(crate) fn targets(&self) -> impl Iterator<Item = Members> {
        self.asked.iter().chain(self.unanswered.values()).copied()
    }

    /// Handles a timer event: asks again, or for other members, unless the nodes `lost` are
    /// a majority of them.
    pub(crate) fn act(&mut self, world: &World, timer: u32, leader: Option<usize>, lost: NodeSet) {
        if timer != self.timer || self.is_done {
            return;
        }
        if self.change.is_none_or(|change| change.until <= world.now()) {
            let target = self.plan.next_members(&world.checkers.borrow().commit.configuration().1, leader);
            let needs_faulty = self.faulty.is_some_and(|faulty| !target.is_quorum(target.voters.difference(faulty)));
            if needs_faulty || lost.is_quorum_of(target.voters) {
                return self.pause(world);
            }
            let timeout = self.plan.timeout();
            self.want(world, target, world.now() + timeout);
        }
        self.ask(world);
    }

    /// Handles a response. Only that to the newest request for members decides what follows.
    pub(crate) fn receive(&mut self, world: &World, &Response { key, node, outcome }: &Response) {
        if key.kind != RequestKind::Command {
            if self.open_transfers.remove(&key.attempt) {
                self.transferred_at = world.now();
            }
            return;
        }
        let target = self.unanswered.remove(&key.attempt);
        if self.is_done && outcome != RequestOutcome::Done {
            // A request that has outlasted the last one may have left an entry in a log.
            self.asked.extend(target);
        }
        let is_awaited = key.attempt == self.requests;
        let Some(change) = self.change.filter(|_| is_awaited) else { return };
        let prng = &mut self.prng;
        let pause;
        (self.node, pause) = match outcome {
            RequestOutcome::Done => {
                self.asked.clear();
                if change.is_change {
                    world.count_action(Action::MemberChanges);
                }
                if change.until < Micros::MAX {
                    return self.pause(world);
                }
                (self.change, self.is_done) = (None, true);
                return;
            }
            RequestOutcome::NotLeader(Some(leader)) if leader != node => (leader, prng.between(100, 1_000)),
            RequestOutcome::NotLeader(_) | RequestOutcome::Disconnected => {
                (prng.below(world.nodes() as u64) as usize, prng.between(2_000, 40_000))
            }
            _ => (self.node, prng.octaves(1_000, 100_000)),
        };
        self.act_after(world, pause);
    }

    fn want(&mut self, world: &World, target: Members, until: Micros) {
        let is_change = world.checkers.borrow().commit.configuration().1 != target;
        world.trace(Source::Operator, "members", format_args!("wants {target}"));
        self.asked.push(target);
        self.change = Some(MembersRequest { target, is_change, until });
    }

    /// Sends the request to the node that is probably the leader.
    fn ask(&mut self, world: &World) {
        let Some(MembersRequest { target, until, .. }) = self.change else { return };
        self.requests += 1;
        self.unanswered.insert(self.requests, target);
        world.trace(Source::Operator, "request", format_args!("to {}: {target}", self.node));
        let key = RequestKey { client: OPERATOR, kind: RequestKind::Command, sequence: 0, attempt: self.requests };
        let body = RequestBody::SetMembers(target);
        world.send_request(Request::new(key, self.node, body, None));
        if until < Micros::MAX {
            self.act_after(world, until.saturating_sub(world.now()).max(1));
        }
    }

    fn act_after(&mut self, world: &World, pause: Micros) {
        self.timer += 1;
        world.schedule_after(pause, SimEvent::OperatorTimer(self.timer));
    }
}
