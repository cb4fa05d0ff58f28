//! Random traces. A trace is a list of actions, so a failing one can be shortened by removing
//! actions.

mod action;
mod shrink;

use std::collections::BTreeMap;

use quoring_core::wire::Message;
use quoring_core::{CloseReason, Duration, EntryId, Event, ForwarderState, LogIndex, NodeId, NodeSet, Role};
use quoring_ring::{Kind, Record};

pub use self::action::{Action, generate};
pub use self::shrink::{failure, shrink};
use crate::cluster::{CLUSTER, Cluster, Settings};
use crate::disk::{Disk, Log};
use crate::model::{Entry, Model, Written};
use crate::short::{envelope, leader};

/// The description of a difference between core and model, or of a failed check.
pub type Mismatch = String;

/// A player of random actions. With [`Reference::Model`] it gives the same inputs to a model of
/// each node and compares the results.
pub struct TracePlayer {
    /// The cluster of cores.
    pub cluster: Cluster,
    models: Option<BTreeMap<NodeId, Model>>,
    /// How often a leader's snapshot replaced the log of a node.
    pub installs: usize,
    /// How often a `TimeoutNow` message started an election.
    pub transfers: usize,
    /// Nodes that store snapshot chunks only in [`Action::ContinueChunk`]. All others store them at
    /// once.
    held_chunks: NodeSet,
    /// Nodes whose deadlines do not fire.
    stalled: NodeSet,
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

impl TracePlayer {
    /// Starts a cluster whose disks flush only in [`Action::Flush`].
    #[must_use]
    pub fn new(settings: Settings, reference: Reference) -> Self {
        let mut cluster = Cluster::new(settings);
        // The clocks drift as far as the leases allow.
        let drift = i64::from(settings.lease_drift.unwrap_or(0));
        cluster.drift = settings.nodes().iter().zip([drift, -drift].into_iter().cycle()).collect();
        settings.nodes().iter().for_each(|id| cluster.start(id));
        (cluster.held_disks, cluster.held_chunks) = (settings.nodes(), settings.nodes());
        cluster.shows_details = false;
        let model = |id| {
            let mut model = Model::new(settings.config(id));
            model.start(cluster.clock(id));
            // Up to here the disks of the cluster flushed at once.
            model.flush(cluster.clock(id), model.written().len());
            model
        };
        let models = || settings.nodes().iter().map(|id| (id, model(id))).collect();
        let models = (reference == Reference::Model).then(models);
        Self { cluster, models, installs: 0, transfers: 0, held_chunks: NodeSet::EMPTY, stalled: NodeSet::EMPTY }
    }

    /// Plays one action.
    ///
    /// # Errors
    /// The core differs from the model.
    pub fn play(&mut self, action: Action) -> Result<(), Mismatch> {
        match action {
            Action::Deliver(frame) => self.deliver(frame)?,
            Action::Drop(frame) => drop(self.frame(frame).and_then(|name| self.cluster.network.take(name))),
            Action::Duplicate(frame) => self.duplicate(frame)?,
            Action::TimeOut(node) => {
                if let Some(id) = Some(self.due(node)).filter(|&id| !self.stalled.contains(id)) {
                    self.time_out(id)?;
                }
            }
            Action::Wait(ms) => self.cluster.now = self.cluster.now + Duration::from_millis(ms.into()),
            Action::Propose(node, size) => self.propose(self.choose(node), size)?,
            Action::ProposeAtLeader(size) => {
                if let Some(id) = leader(&self.cluster) {
                    self.propose(id, size)?;
                }
            }
            Action::Read(node) => {
                let id = self.oldest_leader().filter(|_| node.is_multiple_of(2)).unwrap_or(self.choose(node / 2));
                let asks = self.cluster.read(id).is_ok() && !self.cluster.nodes[&id].is_leader();
                if let Some(model) = self.model(id).filter(|_| asks) {
                    model.incarnation();
                }
                self.compare(id)?;
            }
            // This is rare: a cluster that transfers leadership all the time does no work.
            Action::Transfer(to) => {
                if let Some(id) = leader(&self.cluster).filter(|_| to.is_multiple_of(8)) {
                    let to = to.is_multiple_of(16).then(|| self.choose(to / 16));
                    let (successor, now) = (self.cluster.transfer(id, to), self.cluster.clock(id));
                    if let (Ok(to), Some(model)) = (successor, self.model(id)) {
                        model.transfer(now, to)?;
                    }
                    self.compare(id)?;
                }
            }
            Action::OpenForwarder(node) => {
                let id = self.choose(node);
                let opens = self.cluster.open_forwarder(id).is_ok();
                if let Some(model) = self.model(id).filter(|_| opens) {
                    model.incarnation();
                }
                self.compare(id)?;
            }
            Action::Forward(node, count) => {
                let Some(id) = self.node_with_forwarder(node) else { return Ok(()) };
                let command = [count as u8; 20];
                let batch = &[&command[..], &command[..count as usize % 20], &[]][..count as usize % 4 % 3 + 1];
                let _ = self.cluster.forward(id, batch);
                self.compare(id)?;
            }
            Action::CloseForwarder(node) => {
                let id = self.choose(node);
                self.cluster.with_raft(id, |raft, _| raft.close_forwarder(CloseReason::ByClient));
                self.compare(id)?;
            }
            Action::Flush(node, records) => self.flush(self.choose(node), 1 + records as usize)?,
            Action::Crash(node, kept) => self.crash(self.choose(node), kept),
            Action::Start(node) => self.start(self.choose(node)),
            Action::Save(node, size) => self.save(self.choose(node), size)?,
            Action::Purge(node, records) => self.purge(self.choose(node), records)?,
            Action::HoldChunks(node) => self.held_chunks.insert(self.choose(node)),
            Action::ContinueChunk(node) => {
                let id = self.choose(node);
                self.continue_chunk(id)?;
                self.held_chunks.remove(id);
            }
            Action::HoldApplication(node) => self.cluster.held_applications.insert(self.choose(node)),
            Action::Apply(node) => {
                let id = self.choose(node);
                self.cluster.held_applications.remove(id);
                self.cluster.apply(id);
            }
            Action::Cut(from, to) => {
                let (from, peer) = (self.choose(from), self.choose(to));
                if to.is_multiple_of(4) {
                    self.cluster.set_isolated(from, true);
                } else {
                    self.cluster.network.set_cut(from, peer, true);
                }
            }
            Action::StallLeader => {
                if let Some(id) = leader(&self.cluster) {
                    self.stalled.insert(id);
                    self.cluster.set_isolated(id, true);
                }
            }
            Action::Heal => {
                self.stalled = NodeSet::EMPTY;
                let all = self.cluster.settings.nodes();
                all.iter()
                    .flat_map(|from| all.iter().map(move |to| (from, to)))
                    .for_each(|(from, to)| self.cluster.network.set_cut(from, to, false));
            }
        }
        self.installs +=
            self.cluster.events.iter().filter(|(_, event)| matches!(event, Event::SnapshotInstalled { .. })).count();
        self.cluster.lines.clear();
        self.cluster.sent.clear();
        self.cluster.events.clear();
        Ok(())
    }

    /// Restores all links, nodes and disks, and lets the time go on. The cluster must then elect a
    /// leader, commit a new entry and apply it on every node.
    ///
    /// # Errors
    /// It does not.
    pub fn heal(&mut self) -> Result<(), Mismatch> {
        self.models = None;
        self.play(Action::Heal)?;
        let all = self.cluster.settings.nodes();
        (self.cluster.held_disks, self.cluster.held_chunks) = (NodeSet::EMPTY, NodeSet::EMPTY);
        self.cluster.held_applications = NodeSet::EMPTY;
        for id in all.iter() {
            self.start(id);
            self.cluster.store_chunk(id);
            self.cluster.report_chunk(id);
        }
        all.iter().for_each(|id| drop(self.flush(id, usize::MAX)));
        self.cluster.run(Duration::from_millis(30_000));
        let leader = self.cluster.nodes.values().find(|node| node.is_leader()).map(|node| node.id);
        let leader = leader.ok_or_else(|| format!("no leader is elected{}", self.lines()))?;
        let entry = self.cluster.propose(leader, b"new").map_err(|error| format!("{error}{}", self.lines()))?;
        self.cluster.run(Duration::from_millis(10_000));
        let behind = |node: &crate::node::Node<'_>| node.status().is_none_or(|status| status.applied < entry.index);
        if self.cluster.nodes.values().any(behind) {
            return Err(format!("{entry:?} is not applied{}", self.lines()));
        }
        let waits = |id: &NodeId| self.cluster.clients.waiting(*id) > 0;
        match all.iter().find(waits) {
            Some(id) => Err(format!("reads at node {id} do not finish{}", self.lines())),
            None => Ok(()),
        }
    }

    /// Returns a node whose forwarder is open.
    fn node_with_forwarder(&self, number: u32) -> Option<NodeId> {
        let open = |node: &&crate::node::Node<'_>| {
            node.running.as_ref().is_some_and(|running| running.raft.forwarder().state == ForwarderState::Open)
        };
        let nodes: Vec<_> = self.cluster.nodes.values().filter(open).map(|node| node.id).collect();
        nodes.get(number as usize % nodes.len().max(1)).copied()
    }

    /// Returns the leader of the lowest term, which may not know yet that it was replaced.
    fn oldest_leader(&self) -> Option<NodeId> {
        let leaders = self.cluster.nodes.values().filter(|node| node.is_leader());
        leaders.min_by_key(|node| node.status().map(|status| status.term)).map(|node| node.id)
    }

    fn lines(&self) -> String {
        self.cluster.nodes.values().map(|node| format!("\n{}", crate::script::status_line(node))).collect()
    }

    fn choose(&self, number: u32) -> NodeId {
        let all = self.cluster.settings.nodes();
        all.iter().nth((number % all.len()) as usize).unwrap_or_default()
    }

    fn due(&self, number: u32) -> NodeId {
        let deadline = |id: NodeId| self.cluster.deadline(id).filter(|_| !self.stalled.contains(id));
        let chosen = self.choose(number / 4);
        let first =
            self.cluster.settings.nodes().iter().filter(|&id| deadline(id).is_some()).min_by_key(|&id| deadline(id));
        if number.is_multiple_of(4) { chosen } else { first.unwrap_or(chosen) }
    }

    fn frame(&self, number: u32) -> Option<u32> {
        let frames = &self.cluster.network.frames;
        frames.get(number as usize % frames.len().max(1)).map(|frame| frame.number)
    }

    fn duplicate(&mut self, number: u32) -> Result<(), Mismatch> {
        self.frame(number).and_then(|name| self.cluster.network.duplicate(name).map(drop));
        self.deliver(number)
    }

    fn deliver(&mut self, number: u32) -> Result<(), Mismatch> {
        let Some(frame) = self
            .frame(number)
            .and_then(|name| self.cluster.network.frames.iter().find(|frame| frame.number == name))
            .cloned()
        else {
            return Ok(());
        };
        if self.holds_chunk(frame.to) {
            // The receiver accepts no frame until the disk has stored the chunk.
            return Ok(());
        }
        let role = |player: &Self| player.cluster.nodes[&frame.to].status().map(|status| status.role);
        let starts_transfer = frame.kind(CLUSTER) == "timeout-now" && role(self) != Some(Role::Candidate);
        let before = self.cluster.nodes[&frame.to].refusals();
        let last = self.last(frame.to);
        self.cluster.deliver(frame.number);
        let (now, after) = (self.cluster.clock(frame.to), self.cluster.nodes[&frame.to].refusals());
        let appended = self.last(frame.to).wrapping_sub(last);
        if let (Some(model), Some(before), Some(after)) = (self.model(frame.to), before, after) {
            let decoded = frame.decode(CLUSTER).ok_or("the frame is unreadable")?;
            model.receive(
                now,
                frame.from,
                decoded.term,
                &decoded.message,
                before.stale_response != after.stale_response,
            )?;
            if let Message::Forward(forward) = &decoded.message {
                model.forwarded(frame.from, forward, appended)?;
            }
        }
        self.transfers += usize::from(starts_transfer && role(self) == Some(Role::Candidate));
        self.compare(frame.to)?;
        if !self.held_chunks.contains(frame.to) {
            self.continue_chunk(frame.to)?;
            self.continue_chunk(frame.to)?;
        }
        Ok(())
    }

    fn last(&self, id: NodeId) -> u64 {
        self.cluster.nodes[&id].status().map_or(0, |status| status.last.0)
    }

    /// Stores the received snapshot chunk of a node, or reports it to the core if it is stored.
    fn continue_chunk(&mut self, id: NodeId) -> Result<(), Mismatch> {
        if let Some(stored) = self.cluster.store_chunk(id) {
            if let Some(model) = self.model(id) {
                model.store_chunk(stored);
            }
        } else if let Some((_, stored)) = self.cluster.report_chunk(id) {
            let now = self.cluster.clock(id);
            if let Some(model) = self.model(id) {
                model.report_chunk(now, stored);
            }
        }
        self.compare(id)
    }

    fn save(&mut self, id: NodeId, size: u32) -> Result<(), Mismatch> {
        // Most snapshots of an entry have equal bytes on all nodes, so another leader can continue
        // to send them.
        let saved = self.cluster.save(id, size as usize / 300 * 300, u8::from(size.is_multiple_of(300)));
        match (saved, self.model(id)) {
            (Some(snapshot), Some(model)) => model.save(snapshot)?,
            _ => return Ok(()),
        }
        self.compare(id)
    }

    fn purge(&mut self, id: NodeId, records: u32) -> Result<(), Mismatch> {
        let count = if records.is_multiple_of(2) { usize::MAX } else { records as usize % 16 };
        let start = self.cluster.purge(id, count);
        if let Some(model) = self.model(id) {
            model.purge(start)?;
        }
        self.compare(id)
    }

    fn holds_chunk(&self, id: NodeId) -> bool {
        self.cluster.nodes[&id].running.as_ref().is_some_and(|running| running.holds_chunk())
    }

    fn time_out(&mut self, id: NodeId) -> Result<(), Mismatch> {
        if self.cluster.time_out(id).is_none() {
            return Ok(());
        }
        let asks = self
            .cluster
            .events
            .iter()
            .any(|&(node, event)| node == id && matches!(event, Event::PreVoteStarted { .. }));
        let now = self.cluster.clock(id);
        let status = self.cluster.nodes[&id].status();
        let (role, leader) = (status.map(|status| status.role), status.and_then(|status| status.leader));
        if let Some(model) = self.model(id) {
            match model.role {
                Role::Leader => model.leader_tick(now),
                // The deadline may also be a retry: of a candidate's request for votes, or of a
                // follower's request to its leader.
                Role::Follower if leader.is_none() => model.election_timeout(now),
                Role::Follower => {}
                _ if asks || role == Some(Role::Follower) => model.election_timeout(now),
                _ => {}
            }
        }
        self.compare(id)
    }

    fn propose(&mut self, id: NodeId, size: u32) -> Result<(), Mismatch> {
        let command = vec![size as u8; size as usize];
        let taken = self.cluster.propose(id, &command).is_ok();
        if let Some(model) = self.model(id).filter(|_| taken) {
            model.propose(&command);
        }
        self.compare(id)
    }

    fn flush(&mut self, id: NodeId, records: usize) -> Result<(), Mismatch> {
        let done = self.cluster.flush(id, records);
        let now = self.cluster.clock(id);
        if let Some(model) = self.model(id) {
            model.flush(now, done);
        }
        self.compare(id)
    }

    fn crash(&mut self, id: NodeId, kept: u32) {
        let Some(running) = &self.cluster.nodes[&id].running else { return };
        let kept = kept as usize % (running.pending() + 1);
        self.cluster.crash(id, kept, 8);
        if let Some(model) = self.models.as_mut().and_then(|models| models.get_mut(&id)) {
            model.restart(kept);
        }
    }

    fn start(&mut self, id: NodeId) {
        if self.cluster.nodes[&id].running.is_none() {
            self.cluster.start(id);
            let now = self.cluster.clock(id);
            if let Some(model) = self.model(id) {
                model.start(now);
            }
        }
    }

    /// Returns the model of a node if the node is running.
    fn model(&mut self, id: NodeId) -> Option<&mut Model> {
        let running = self.cluster.nodes[&id].running.is_some();
        self.models.as_mut()?.get_mut(&id).filter(|_| running)
    }

    /// Compares the core with the model after a step: state, written records, and sent frames.
    fn compare(&mut self, id: NodeId) -> Result<(), Mismatch> {
        let sent = std::mem::take(&mut self.cluster.sent);
        let Some(model) = self.models.as_mut().and_then(|models| models.get_mut(&id)) else { return Ok(()) };
        let node = &self.cluster.nodes[&id];
        let Some(running) = &node.running else { return Ok(()) };
        // The model does not know when its lease ends. A former leader elects no other node before.
        model.note_lease(running.raft.lease_end());
        let status = running.raft.status();
        let core = (status.role, status.term, status.leader, status.last.0, status.committed.0, status.durable.0);
        let expected = (model.role, model.term, model.leader, model.last(), model.committed, model.durable());
        let what = "(role, term, leader, last, committed, durable)";
        if core != expected {
            return Err(format!("node {id}, {what}\n core:  {core:?}\n model: {expected:?}"));
        }
        let (core, expected) = ((status.snapshot, running.holds_chunk()), (model.covered(), model.holds_chunk()));
        if core != expected {
            return Err(format!(
                "node {id}, (last entry of the snapshot, receives a chunk)\n core:  {core:?}\n model: {expected:?}"
            ));
        }
        let (core, expected) = (written(running.pending_records(), &node.disk), model.written());
        if !core.iter().eq(expected) {
            return Err(format!("node {id}, records to write\n core:  {core:?}\n model: {expected:?}"));
        }
        for frame in &sent {
            let decoded = envelope(frame.to.get()).decode(&frame.bytes).map_err(|error| format!("{error}"))?;
            model
                .sends(frame.to, decoded.term, &decoded.message)
                .map_err(|error| format!("node {id} {error}\n{}", frame.describe(CLUSTER)))?;
        }
        Ok(())
    }
}

/// Returns the pending records of a node in the form of the model.
fn written<'b>(records: impl Iterator<Item = &'b [u8]>, disk: &Disk) -> Vec<Written> {
    let (mut log, mut incarnation) = (disk.log().clone(), disk.hard_state().incarnation);
    let read = |bytes: &'b [u8]| {
        let record = Record::parse(bytes).expect("whole records");
        let (term, flags) = (quoring_core::Term(record.header.term), record.header.flags);
        match log.insert(&record) {
            Some(index) => {
                Written::Entry(index, Entry { term, kind: record.header.kind, command: record.payload.to_vec() })
            }
            None if record.header.kind == Kind::Vote => {
                let vote = NodeId::new(flags & 0x1F).filter(|_| flags & 0x80 != 0);
                let before = std::mem::replace(&mut incarnation, record.header.index_low);
                if incarnation == before { Written::Vote(term, vote) } else { Written::Incarnation(term, vote) }
            }
            None => {
                let index = LogIndex(record.reset_index().expect("an unknown kind of record"));
                log = disk.reset_state(&record).map(Log::after).unwrap_or_default();
                Written::Reset(EntryId { term, index })
            }
        }
    };
    records.map(read).collect()
}
