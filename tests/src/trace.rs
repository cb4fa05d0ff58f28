//! Random traces. A trace is a list of actions, so a failing one can be shortened by removing
//! actions.

use std::collections::BTreeMap;

use quoring_core::wire::Message;
use quoring_core::{CloseReason, Duration, EntryId, Event, ForwarderState, HardState, Instant, LogIndex, Role, Term};
use quoring_ring::Record;

use crate::model::{Entry, Model, Written};
use crate::node::Node;
use crate::{Cluster, Id, Random, Settings, catch, ids, ms, node};

/// What happens in a trace, mostly to a random node or message.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Verb {
    Deliver,
    Lose,
    /// A message arrives, and a copy stays in flight.
    Duplicate,
    /// The next deadline fires, or sometimes a later one, as if all other clocks stood still.
    TimeOut,
    /// The time advances, and no node acts.
    Wait,
    Propose,
    ProposeAtLeader,
    Flush,
    /// A node loses power. Some of the pending records are durable, and the next one is torn.
    Crash,
    Start,
    /// A link is cut, or all links of a node.
    Cut,
    Heal,
    Save,
    Purge,
    /// From now on, a node does not store the snapshot chunks that it receives.
    HoldChunks,
    /// A node stores the received chunk, or reports it to its core if it is stored.
    ContinueChunk,
    HoldApplication,
    Apply,
    /// A client reads, often at the leader of the lowest term, which may have been replaced.
    Read,
    Transfer,
    OpenForwarder,
    Forward,
    CloseForwarder,
    /// The leader is isolated and its deadlines do not fire until `Heal`. Clients still reach it.
    StallLeader,
}

/// A verb and three numbers. They select the message, the node and the rest among what exists at
/// that moment, so every action is valid after any other.
pub type Action = (Verb, [u32; 3]);

/// Returns the trace of a seed. Each seed has its own weights for the verbs, and some are 0.
pub fn generate(seed: u64) -> Vec<Action> {
    let mut random = Random::new(seed);
    let mut weight = |usual: u64| if random.below(4) == 0 { 0 } else { usual * (1 + random.below(4)) };
    let verbs = [
        (Verb::Deliver, 140),
        (Verb::Lose, weight(6)),
        (Verb::Duplicate, weight(6)),
        (Verb::TimeOut, 6 + weight(2)),
        (Verb::Wait, weight(2)),
        (Verb::Propose, weight(2)),
        (Verb::ProposeAtLeader, 3 + weight(8)),
        (Verb::Flush, 40 + weight(20)),
        (Verb::Crash, weight(1)),
        (Verb::Start, 4),
        (Verb::Cut, weight(2)),
        (Verb::Heal, 1 + weight(1)),
        (Verb::Save, weight(3)),
        (Verb::Purge, weight(3)),
        (Verb::HoldChunks, weight(1)),
        (Verb::ContinueChunk, weight(6)),
        (Verb::HoldApplication, weight(1)),
        (Verb::Apply, weight(4)),
        (Verb::Read, weight(8)),
        (Verb::Transfer, weight(1)),
        (Verb::OpenForwarder, weight(4)),
        (Verb::Forward, weight(12)),
        (Verb::CloseForwarder, weight(1) / 2),
        (Verb::StallLeader, weight(2)),
    ];
    let action = |_| {
        let verb = random.weighted(&verbs).expect("a weight");
        // In most cases the oldest message, as on a real network.
        let message = if random.below(3) == 0 { random.word() as u32 } else { 0 };
        (verb, [message, random.word() as u32, random.word() as u32])
    };
    (0..3200).map(action).collect()
}

/// What the cores are checked against.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Reference {
    /// The model, after every step, and the oracle. The rings must be large, because the model has
    /// no limits.
    Model,
    /// The oracle alone.
    Oracle,
}

/// Plays a trace, then restores the cluster and checks that it works again. Returns the failure, if
/// there is one.
pub fn failure(settings: Settings, reference: Reference, actions: &[Action]) -> Option<String> {
    let mut player = TracePlayer::new(settings, reference);
    let mut steps = actions.iter().enumerate();
    let play = |(step, &action)| Some(format!("step {step}, {action:?}: {}", catch(|| player.play(action)).err()?));
    steps.find_map(play).or_else(|| catch(|| player.heal()).err())
}

/// A player of random actions. It gives the same inputs to the cores and their models.
#[derive(Default)]
pub struct TracePlayer {
    pub cluster: Cluster,
    /// How often a `TimeoutNow` message started an election.
    pub transfers: u64,
    models: BTreeMap<Id, Model>,
    /// The number of sent messages that were compared with a model.
    compared: usize,
    /// Nodes that store snapshot chunks only in [`Verb::ContinueChunk`].
    slow_chunks: Vec<Id>,
    /// Nodes whose deadlines do not fire.
    stalled: Vec<Id>,
}

impl TracePlayer {
    /// Starts a cluster whose disks flush only in [`Verb::Flush`].
    pub fn new(settings: Settings, reference: Reference) -> Self {
        let (mut cluster, mut models) = (Cluster::new(settings), BTreeMap::new());
        for id in ids(settings.nodes()) {
            // The clocks drift as far as the leases allow.
            cluster[id].drift = i64::from(settings.lease_drift.unwrap_or(0)) * if id % 2 == 0 { 1 } else { -1 };
            start(&mut cluster, id);
            let mut model = Model::new(&settings.config(id));
            model.start(cluster.clock(id));
            model.flush(cluster.clock(id), model.written.len());
            models.extend((reference == Reference::Model).then_some((id, model)));
        }
        cluster.play("hold disk; hold chunks");
        Self { cluster, models, ..Self::default() }
    }

    /// Plays an action. The history of the cluster then has what happened in it.
    pub fn play(&mut self, (verb, [message, a, b]): Action) {
        let cluster = &mut self.cluster;
        cluster.clear_history();
        self.compared = 0;
        let count = cluster.nodes.len() as u32;
        let choose = |number: u32| (number % count) as Id;
        let place = message as usize % cluster.network.messages.len().max(1);
        let target = match verb {
            Verb::Deliver | Verb::Lose | Verb::Duplicate => {
                cluster.network.messages.get(place).map(|message| message.to)
            }
            Verb::ProposeAtLeader | Verb::StallLeader => cluster.leader(),
            // This is rare: a cluster that transfers leadership all the time does no work.
            Verb::Transfer => cluster.leader().filter(|_| a % 8 == 0),
            Verb::Read => {
                let oldest = cluster.running().filter_map(|node| Some((node.raft().leads()?, node.id))).min();
                Some(oldest.filter(|_| a % 2 == 0).map_or(choose(a / 2), |(_, id)| id))
            }
            Verb::TimeOut => {
                let deadline = |id: Id| (!self.stalled.contains(&id)).then_some((cluster[id].deadline()?, id));
                let next =
                    if a % 4 == 0 { deadline(choose(a / 4)) } else { (0..count as Id).filter_map(deadline).min() };
                next.map(|(_, id)| id)
            }
            Verb::Forward => {
                let open = Vec::from_iter(
                    cluster.running().filter(|node| node.raft().forwarder().state == ForwarderState::Open),
                );
                open.get(a as usize % open.len().max(1)).map(|node| node.id)
            }
            _ => Some(choose(a)),
        };
        let Some(id) = target else { return };
        match verb {
            Verb::Deliver => self.deliver(place),
            Verb::Lose => _ = cluster.network.messages.remove(place),
            Verb::Duplicate => {
                cluster.network.duplicate(&cluster.network.messages[place].clone());
                self.deliver(message as usize % self.cluster.network.messages.len());
            }
            Verb::Wait => cluster.now = cluster.now + ms(u64::from(a % 400)),
            Verb::Cut if b % 4 == 0 => cluster.set_cut(id, true),
            Verb::Cut => _ = cluster.network.cut.insert((id, choose(b))),
            Verb::Heal => (self.stalled, cluster.network.cut) = Default::default(),
            Verb::StallLeader => {
                self.stalled.push(id);
                cluster.set_cut(id, true);
            }
            Verb::HoldChunks => self.slow_chunks.push(id),
            Verb::ContinueChunk => {
                self.continue_chunk(id);
                self.slow_chunks.retain(|&slow| slow != id);
            }
            Verb::HoldApplication => cluster[id].holds_application = true,
            Verb::Apply => cluster.play(&format!("release application {id}")),
            Verb::Start if !cluster[id].is_running() => {
                start(cluster, id);
                self.models.entry(id).and_modify(|model| model.start(cluster.clock(id)));
            }
            _ if cluster[id].is_running() => self.input(verb, id, b, (a % 16 == 0).then(|| choose(a / 16))),
            _ => {}
        }
    }

    /// Gives a running node an input of its clients, its clock or its disk.
    fn input(&mut self, verb: Verb, id: Id, number: u32, successor: Option<Id>) {
        let (size, now, cluster) = (number as usize, self.cluster.clock(id), &mut self.cluster);
        let model = self.models.get_mut(&id).into_iter();
        match verb {
            Verb::TimeOut => {
                cluster.time_out(id);
                let asks = cluster.events.iter().any(|event| matches!(event, Event::PreVoteStarted { .. }));
                let target = cluster[id].raft().transfer_target();
                // A follower that finds its application behind lets the others ask first.
                let next_timeout = cluster.clock(id) + cluster[id].raft().config().election_timeout;
                let is_follower = cluster[id].status().role == Role::Follower;
                let is_early = cluster[id].raft().poll_timeout() < Some(next_timeout);
                // One whose store is busy also looks again soon, but has forgotten its leader.
                let status = cluster[id].status();
                let is_delayed = is_follower && is_early && (status.leader.is_some() || status.durable >= status.last);
                model
                    .filter(|_| !is_delayed)
                    .for_each(|model| model.time_out(cluster.clock(id), &cluster[id].status(), asks, target));
            }
            Verb::Propose | Verb::ProposeAtLeader => {
                let command = vec![number as u8 % 64; size % 64];
                model.zip(cluster.propose(id, &command)).for_each(|(model, _)| model.propose(&command));
            }
            Verb::Read if cluster.read(id).is_ok() && !cluster[id].is_leader() => {
                model.for_each(Model::new_incarnation)
            }
            Verb::OpenForwarder if cluster.call(id, |raft, now| raft.open_forwarder(now)).is_ok() => {
                model.for_each(Model::new_incarnation)
            }
            Verb::CloseForwarder => cluster.call(id, |raft, _| raft.close_forwarder(CloseReason::ByClient)),
            Verb::Forward => {
                let command = [number as u8; 20];
                _ = cluster.forward(id, &[&command[..], &command[..size % 20], &[]][..=size % 4 % 3]);
            }
            Verb::Transfer => {
                let to = cluster.call(id, |raft, now| raft.transfer_at_once(now, successor.map(node)));
                model.zip(to).for_each(|(model, to)| model.transfer(now, to));
            }
            Verb::Flush => {
                let done = cluster.flush(id, 1 + size % 6);
                model.for_each(|model| model.flush(now, done));
            }
            Verb::Crash => {
                let kept = size % (cluster[id].running().pending.len() + 1);
                cluster.crash(id, kept, 8);
                model.for_each(|model| model.crash(kept));
            }
            Verb::Save => {
                // Most snapshots of an entry have equal bytes on all nodes, so another leader can
                // continue to send them.
                let saved = cluster.input(id, |node, _| node.save(size % 1200 / 300 * 300, u8::from(size % 300 == 0)));
                model.zip(saved).for_each(|(model, snapshot)| model.save(snapshot));
            }
            Verb::Purge => {
                let start = cluster.input(id, |node, _| node.purge(if size % 2 == 0 { usize::MAX } else { size % 16 }));
                model.for_each(|model| model.purge(start));
            }
            _ => {}
        }
        self.compare(id);
    }

    fn deliver(&mut self, place: usize) {
        let (message, cluster) = (self.cluster.network.messages[place].clone(), &mut self.cluster);
        let observe = |node: &Node| node.is_running().then(|| (node.status(), node.raft().refusals().stale_response));
        let (id, before) = (message.to, observe(&cluster[message.to]));
        if cluster[id].has_chunk() {
            return;
        }
        cluster.deliver(message.number);
        let Some(((old, stale), (new, now_stale))) = before.zip(observe(&cluster[id])) else { return };
        self.transfers +=
            u64::from(message.kind == "timeout-now" && old.role != new.role && new.role == Role::Candidate);
        if let Some(model) = self.models.get_mut(&id) {
            let decoded = message.decode();
            model.receive(cluster.clock(id), decoded.from, decoded.term, &decoded.message, stale != now_stale);
            if let Message::Forward(forward) = &decoded.message {
                model.append_forwarded(decoded.from, forward, new.last.0 - old.last.0);
            }
        }
        self.compare(id);
        if !self.slow_chunks.contains(&id) {
            (0..2).for_each(|_| self.continue_chunk(id));
        }
    }

    /// Stores the received snapshot chunk of a node, or reports it to the core if it is stored.
    fn continue_chunk(&mut self, id: Id) {
        let (now, model) = (self.cluster.clock(id), self.models.get_mut(&id).into_iter());
        if let Some(result) = self.cluster.input(id, |node, _| node.store_chunk()) {
            model.for_each(|model| model.store_chunk(result));
        } else if let Some((_, result)) = self.cluster.input(id, Node::report_chunk) {
            model.for_each(|model| model.report_chunk(now, result));
        }
        self.compare(id);
    }

    /// Compares the core with the model after a step: state, written records, and sent messages.
    fn compare(&mut self, id: Id) {
        let (node, sent) = (&self.cluster[id], &self.cluster.sent);
        let new = &sent[std::mem::replace(&mut self.compared, sent.len())..];
        let Some(model) = self.models.get_mut(&id).filter(|_| node.is_running()) else { return };
        // The model does not know when its lease ends. A former leader elects no other node before.
        model.lock_out(node.raft().lease_end().unwrap_or(Instant(0)));
        model.follow_offer(self.cluster.clock(id), node.raft().transfer_target());
        model.assert_status(&node.status(), node.has_chunk());
        assert_eq!(model.written, written(node), "node {id} writes other records than the model");
        for message in new {
            let decoded = message.decode();
            assert!(
                model.may_send(crate::node(message.to), decoded.term, &decoded.message),
                "the model would not send {message}"
            );
        }
    }

    /// Restores all links, nodes and disks, and lets the time go on. The cluster must then elect a
    /// leader, finish all reads, and apply a new entry on every node.
    fn heal(&mut self) {
        let cluster = &mut self.cluster;
        cluster.play("heal; release application; release chunks; release disk");
        let down: Vec<_> = ids(cluster.settings.nodes()).filter(|&id| !cluster[id].is_running()).collect();
        down.into_iter().for_each(|id| cluster.start(id));
        cluster.run(30_000);
        let leader = cluster.leader().unwrap_or_else(|| panic!("no leader is elected:{cluster}"));
        let entry = cluster.propose(leader, b"new").expect("the leader takes commands");
        cluster.run(10_000);
        assert!(
            cluster.applied() >= entry.index && cluster.clients.reads.is_empty(),
            "the work does not end:{cluster}"
        );
    }
}

/// Returns the pending records of a node in the form of the model.
fn written(node: &Node) -> Vec<Written> {
    let mut incarnation = node.disk.hard_state().incarnation;
    let read = |(bytes, index): &(Vec<u8>, Option<LogIndex>)| {
        let record = Record::parse(bytes).expect("a whole record");
        let (header, term) = (record.header, Term(record.header.term));
        let vote = HardState::decode(term, header.flags, header.index_low).vote;
        match (index, record.reset_index()) {
            (Some(index), _) => {
                Written::Entry(index.0, Entry { term, kind: header.kind, command: record.payload.into() })
            }
            (_, Some(index)) => Written::Reset(EntryId { term, index: LogIndex(index) }),
            _ if std::mem::replace(&mut incarnation, header.index_low) == header.index_low => Written::Vote(term, vote),
            _ => Written::Incarnation(term, vote),
        }
    };
    node.running().pending.iter().map(read).collect()
}

/// Starts a node that stays fit while its application is held, because the model has no fitness.
fn start(cluster: &mut Cluster, id: Id) {
    cluster.start(id);
    cluster.call(id, |raft, _| raft.set_application_timeout(Duration(u64::MAX)));
}
