//! A cluster of Raft cores without I/O. A test gives one input to one node at a time; the cluster
//! then handles the outputs of that node and runs the checks of the oracle.

mod outputs;
mod released;
mod settings;

use std::collections::{BTreeMap, BTreeSet};

use quoring_core::{
    Chunk, ChunkResult, ClientId, ClusterId, Duration, EntryId, Event, Instant, LogIndex, NodeId, NodeSet, Raft,
    Refused, RequestId, Snapshot, Term, TransferError, Witness, WitnessAction,
};
use quoring_ring::{DEFAULT_CRC32C, Kind};

pub use self::settings::Settings;
use crate::clients::Clients;
use crate::disk::{Disk, digest};
use crate::network::{InFlight, Network};
use crate::node::Node;
use crate::oracle::Oracle;
use crate::replicator::{Built, FrameBuilder};

/// The cluster id of all tests.
pub const CLUSTER: ClusterId = ClusterId(0x51_0A);

/// The bootstrap id of all tests.
pub const BOOTSTRAP_ID: u32 = 0xB1A7;

/// A cluster: its nodes, its network, and the record of what happened.
pub struct Cluster {
    /// The settings that it was made with.
    pub settings: Settings,
    /// The true time. Each node has a clock of its own, see [`clock`](Self::clock).
    pub now: Instant,
    /// The drift of each node's clock in parts per million. Set it before the node starts.
    pub drift: BTreeMap<NodeId, i64>,
    /// The reads and the forwarders that clients of the nodes wait for.
    pub clients: Clients,
    /// The nodes by id.
    pub nodes: BTreeMap<NodeId, Node<'static>>,
    /// The witness, if the cluster has one. Its vote is durable at once.
    pub witness: Option<Witness>,
    /// The frames in flight, and the links.
    pub network: Network,
    /// The safety checks.
    pub oracle: Oracle,
    /// Nodes whose records become durable only when the test says so. All other nodes flush at
    /// once.
    pub held_disks: NodeSet,
    /// Nodes whose application applies entries only when the test says so.
    pub held_applications: NodeSet,
    /// Nodes that store a received snapshot chunk only when the test says so.
    pub held_chunks: NodeSet,
    /// Replicators (from, to) that send only when the test says so.
    pub held_replicators: BTreeSet<(NodeId, NodeId)>,
    /// Held replicators that the core had frames for, and that have not asked for them since.
    unpolled: BTreeSet<(NodeId, NodeId)>,
    /// What happened since the last [`clear_history`](Self::clear_history), as scripts show it.
    pub lines: Vec<String>,
    /// The events of the nodes since then.
    pub events: Vec<(NodeId, Event)>,
    /// The frames that nodes sent since then, including those that a cut link lost.
    pub sent: Vec<InFlight>,
    /// The newest pipeline on each link: the leader's term, and the number that responses must
    /// carry.
    pub pipelines: BTreeMap<(NodeId, NodeId), (Term, u32)>,
    /// Whether `lines` includes frames and minor events.
    pub shows_details: bool,
    /// How many frames were shared; see [`Settings::shares_appends`].
    pub shared_appends: u64,
    writes: u32,
    builders: BTreeMap<(NodeId, NodeId), FrameBuilder>,
}

impl Cluster {
    /// Returns a cluster of nodes that are not started. Their disks are empty.
    #[must_use]
    pub fn new(settings: Settings) -> Self {
        let disk = Disk::after(settings.base, settings.voters);
        let disk_of = |id| if settings.voters.contains(id) { disk.clone() } else { Disk::default() };
        let nodes = settings.nodes_with_log().iter().map(|id| (id, Node::new(id, disk_of(id)))).collect();
        Self {
            settings,
            now: Instant(1),
            drift: BTreeMap::new(),
            clients: Clients::default(),
            nodes,
            witness: settings.witness.map(|id| Witness::new(id, CLUSTER, DEFAULT_CRC32C, 1, None)),
            network: Network::default(),
            oracle: Oracle::new(CLUSTER, settings.voters, settings.base.index),
            held_disks: NodeSet::EMPTY,
            held_applications: NodeSet::EMPTY,
            held_chunks: NodeSet::EMPTY,
            held_replicators: BTreeSet::new(),
            unpolled: BTreeSet::new(),
            lines: Vec::new(),
            events: Vec::new(),
            sent: Vec::new(),
            pipelines: BTreeMap::new(),
            shows_details: true,
            shared_appends: 0,
            writes: 0,
            builders: BTreeMap::new(),
        }
    }

    /// Returns a cluster whose nodes are all started.
    #[must_use]
    pub fn started(settings: Settings) -> Self {
        let mut cluster = Self::new(settings);
        settings.nodes_with_log().iter().for_each(|id| cluster.start(id));
        cluster
    }

    /// Returns a cluster in which the first node leads and has committed its no-op on all nodes.
    ///
    /// # Panics
    /// The first node is not elected.
    #[must_use]
    pub fn with_leader(settings: Settings) -> Self {
        let mut cluster = Self::started(settings);
        let first = settings.voters.iter().next().expect("a node");
        cluster.elect(first, settings.nodes()).expect("a deadline");
        cluster.settle(settings.nodes());
        assert!(cluster.nodes[&first].is_leader());
        cluster.clear_history();
        cluster
    }

    /// Clears `lines`, `events` and `sent`.
    pub fn clear_history(&mut self) {
        (self.lines, self.events, self.sent) = Default::default();
    }

    /// Cuts or restores all links of a node.
    pub fn set_isolated(&mut self, id: NodeId, cut: bool) {
        for peer in self.settings.nodes().without(id).iter() {
            self.network.set_cut(id, peer, cut);
            self.network.set_cut(peer, id, cut);
        }
    }

    /// Returns the numbers of the frames of this kind that are in flight, the oldest first.
    #[must_use]
    pub fn of_kind(&self, kind: &str) -> Vec<u32> {
        self.network.frames.iter().filter(|frame| frame.kind(CLUSTER) == kind).map(|frame| frame.number).collect()
    }

    /// Returns how many frames of this kind were sent since [`clear_history`](Self::clear_history).
    #[must_use]
    pub fn count_sent(&self, kind: &str) -> usize {
        self.sent.iter().filter(|frame| frame.kind(CLUSTER) == kind).count()
    }

    /// Starts a node from what its disk holds.
    pub fn start(&mut self, id: NodeId) {
        let (settings, now) = (self.settings, self.clock(id));
        self.node(id).start(settings.config(id), settings.ring, settings.frame, settings.forward_buffer, now);
        self.process_outputs(id);
    }

    /// Cuts the power of a node; see [`Node::crash`].
    pub fn crash(&mut self, id: NodeId, kept: usize, torn: usize) {
        self.node(id).crash(kept, torn);
        self.builders.retain(|&(from, _), _| from != id);
        self.process_outputs(id);
    }

    /// Cuts the power of a node, which loses all that is not durable, and starts it again.
    pub fn restart(&mut self, id: NodeId) {
        self.crash(id, 0, 0);
        self.start(id);
    }

    /// Replaces a node by one with a blank disk.
    pub fn replace(&mut self, id: NodeId) {
        self.crash(id, 0, 0);
        self.node(id).disk = Disk::default();
        self.start(id);
    }

    /// Delivers all frames of this kind that are in flight.
    pub fn deliver_kind(&mut self, kind: &str) {
        self.of_kind(kind).into_iter().for_each(|number| _ = self.deliver(number));
    }

    /// Delivers a frame. Returns `None` if no such frame is in flight.
    pub fn deliver(&mut self, number: u32) -> Option<()> {
        let frame = self.network.take(number)?;
        self.deliver_bytes(frame.to, &frame.bytes);
        Some(())
    }

    /// Passes the bytes of a frame to a node.
    pub fn deliver_bytes(&mut self, to: NodeId, bytes: &[u8]) {
        if Some(to) == self.settings.witness {
            return self.deliver_to_witness(to, bytes);
        }
        let now = self.clock(to);
        self.node(to).receive(now, bytes);
        if !self.held_chunks.contains(to) {
            self.node(to).store_chunk();
            self.node(to).report_chunk(now);
        }
        self.process_outputs(to);
    }

    fn deliver_to_witness(&mut self, id: NodeId, bytes: &[u8]) {
        let Some(witness) = &mut self.witness else { return };
        let mut response = [0; Witness::FRAME];
        if let Ok(WitnessAction::Respond { to, len, .. }) = witness.handle_message(bytes, &mut response) {
            let number = self.network.next_number();
            self.network.send(InFlight { number, from: id, to, bytes: response[..len].to_vec() });
        }
    }

    /// Starts the witness again, with its last vote or a blank medium.
    pub fn restart_witness(&mut self, seed: u64, is_blank: bool) {
        let vote = self.witness.as_ref().and_then(Witness::vote).filter(|_| !is_blank);
        let id = self.settings.witness.expect("a witness");
        self.witness = Some(Witness::new(id, CLUSTER, DEFAULT_CRC32C, seed, vote));
    }

    /// Writes the received snapshot chunk of a node to its disk. Returns `None` if there is none.
    pub fn store_chunk(&mut self, id: NodeId) -> Option<ChunkResult> {
        let stored = self.node(id).store_chunk();
        self.process_outputs(id);
        stored
    }

    /// Reports the stored chunk to the core of the node. Returns `None` if no chunk was stored.
    pub fn report_chunk(&mut self, id: NodeId) -> Option<(Chunk, ChunkResult)> {
        let now = self.clock(id);
        let reported = self.node(id).report_chunk(now);
        self.process_outputs(id);
        reported
    }

    /// Makes the application of a node save a snapshot; see [`Node::save`].
    pub fn save(&mut self, id: NodeId, length: usize, filler: u8) -> Option<Snapshot> {
        let saved = self.node(id).save(length, filler);
        self.process_outputs(id);
        saved
    }

    /// Removes up to `count` purgeable records from the disk of a node. Returns where its log now
    /// begins.
    pub fn purge(&mut self, id: NodeId, count: usize) -> LogIndex {
        self.node(id).purge(count);
        self.process_outputs(id);
        self.node(id).disk.start()
    }

    /// Advances the time to the deadline of a node and fires it. No other node notices. Returns
    /// `None` if the node has no deadline.
    pub fn time_out(&mut self, id: NodeId) -> Option<()> {
        self.now = self.now.max(self.deadline(id)?);
        let now = self.clock(id);
        self.node(id).time_out(now);
        self.process_outputs(id);
        Some(())
    }

    /// Proposes a command at a node.
    ///
    /// # Errors
    /// Those of the core.
    pub fn propose(&mut self, id: NodeId, command: &[u8]) -> Result<EntryId, Refused> {
        let now = self.now;
        let result = self.node(id).propose(now, command);
        self.process_outputs(id);
        result
    }

    /// Starts a linearizable read at a node. Returns the number of the read.
    ///
    /// # Errors
    /// Those of the core, and `Halted` if the node is down.
    pub fn read(&mut self, id: NodeId) -> Result<u32, Refused> {
        let (now, asked) = (self.clock(id), self.oracle.committed());
        let round = self.node(id).with_raft(|raft| raft.begin_read(now)).unwrap_or(Err(Refused::Halted))?;
        let number = self.clients.wait(id, round, asked);
        self.process_outputs(id);
        Ok(number)
    }

    /// Opens the forwarder of a follower.
    ///
    /// # Errors
    /// Those of the core, and `Halted` if the node is down.
    pub fn open_forwarder(&mut self, id: NodeId) -> Result<ClientId, Refused> {
        self.with_raft(id, Raft::open_forwarder).unwrap_or(Err(Refused::Halted))
    }

    /// Forwards a batch of commands to the leader. Returns the number of the first one.
    ///
    /// # Errors
    /// Those of the core, and `Halted` if the node is down.
    pub fn forward(&mut self, id: NodeId, commands: &[&[u8]]) -> Result<u32, Refused> {
        let now = self.clock(id);
        let Some(forwarder) = self.node(id).with_raft(|raft| raft.forwarder()) else { return Err(Refused::Halted) };
        let request = |number| RequestId { client: forwarder.client, sequence: number, session: 0 };
        let numbers = (0..commands.len() as u32).map(|more| forwarder.next.wrapping_add(more));
        let requests = numbers.clone().map(request).zip(commands.iter().copied());
        let first =
            self.node(id).with_raft(|raft| raft.forward(now, Kind::Stream, requests)).expect("the node runs")?;
        assert_eq!(first, forwarder.next, "commands are numbered in order");
        for (number, command) in numbers.zip(commands) {
            let more = number.wrapping_sub(first) as usize + 1 < commands.len();
            self.oracle.record_forwarded(forwarder.client, number, digest(command), more);
        }
        self.process_outputs(id);
        Ok(first)
    }

    /// Starts a leadership transfer. Returns the successor.
    ///
    /// # Errors
    /// Those of the core, and `Halted` if the node is down.
    pub fn transfer(&mut self, id: NodeId, to: Option<NodeId>) -> Result<NodeId, TransferError> {
        self.with_raft(id, |raft, now| raft.transfer(now, to)).unwrap_or(Err(TransferError::Refused(Refused::Halted)))
    }

    /// Starts a disk write of up to `records` records. Returns its number, or `None` if nothing
    /// waits to be written.
    pub fn write(&mut self, id: NodeId, records: usize) -> Option<u32> {
        self.writes += 1;
        let number = self.writes;
        self.node(id).write(number, records).map(|write| write.number)
    }

    /// Completes a disk write. Returns how many records became durable by it, or `None` if there is
    /// no such write.
    pub fn complete(&mut self, id: NodeId, write: u32) -> Option<usize> {
        let now = self.clock(id);
        let flushed = self.node(id).complete(now, write);
        self.process_outputs(id);
        flushed
    }

    /// Writes up to `records` records of a node at once. Returns how many.
    pub fn flush(&mut self, id: NodeId, records: usize) -> usize {
        let now = self.clock(id);
        let flushed = self.node(id).flush(now, records);
        self.process_outputs(id);
        flushed
    }

    /// Lets the application of a node apply everything that it can.
    pub fn apply(&mut self, id: NodeId) {
        let applied = self.node(id).apply();
        self.oracle.check_applied(&applied);
        self.oracle.check_node(id, &self.nodes);
        // Applying frees space in the log, so forwarded commands may fit now.
        self.replicate(id);
    }

    /// Returns the time that the clock of a node shows.
    #[must_use]
    pub fn clock(&self, id: NodeId) -> Instant {
        const MILLION: i128 = 1_000_000;
        let drift = i128::from(self.drift.get(&id).copied().unwrap_or(0));
        Instant((i128::from(self.now.0) * (MILLION + drift) / MILLION) as u64)
    }

    /// Returns the first true time at which the clock of a node shows `time`.
    #[must_use]
    pub fn true_time(&self, id: NodeId, time: Instant) -> Instant {
        const MILLION: i128 = 1_000_000;
        let drift = i128::from(self.drift.get(&id).copied().unwrap_or(0));
        Instant(((i128::from(time.0) * MILLION + MILLION + drift - 1) / (MILLION + drift)) as u64)
    }

    /// Returns the true time of a node's next deadline, or `None` if it has none.
    #[must_use]
    pub fn deadline(&self, id: NodeId) -> Option<Instant> {
        Some(self.true_time(id, self.nodes.get(&id)?.running.as_ref()?.raft.poll_timeout()?))
    }

    /// Calls the core of a node. Returns `None` if the node is down.
    pub fn with_raft<T>(&mut self, id: NodeId, call: impl FnOnce(&mut Raft<'static>, Instant) -> T) -> Option<T> {
        let now = self.clock(id);
        let result = self.node(id).with_raft(|raft| call(raft, now));
        self.process_outputs(id);
        result
    }

    /// Halts a node as if its store had failed.
    pub fn halt(&mut self, id: NodeId) {
        self.node(id).with_raft(Raft::halt);
        self.process_outputs(id);
    }

    /// Makes a replicator plan its next frame and pause. Returns whether there was something to
    /// send.
    pub fn plan(&mut self, from: NodeId, to: NodeId) -> bool {
        let (now, size) = (self.clock(from), self.settings.frame);
        let Some(running) = &mut self.node(from).running else { return false };
        let builder = FrameBuilder::plan(running, now, to, size);
        let planned = builder.is_some();
        if let Some(builder) = builder {
            self.builders.insert((from, to), builder);
        }
        planned
    }

    /// Makes a replicator copy the next entry of its plan and pause. Returns whether there was one,
    /// and `None` if the entry has left the ring.
    pub fn copy(&mut self, from: NodeId, to: NodeId) -> Option<bool> {
        let running = self.nodes.get(&from)?.running.as_ref()?;
        self.builders.get_mut(&(from, to))?.copy(running)
    }

    /// Makes a replicator finish its plan. Returns `None` if it has none.
    pub fn finish(&mut self, from: NodeId, to: NodeId) -> Option<Built> {
        let (now, builder) = (self.clock(from), self.builders.remove(&(from, to))?);
        let built = builder.finish(self.node(from), now);
        if let Built::Frame(bytes) = &built {
            self.send(from, to, bytes.clone());
        }
        self.process_outputs(from);
        Some(built)
    }

    /// Delivers all frames between the nodes of `among` and drops all others, until none is in
    /// flight. No time passes.
    ///
    /// # Panics
    /// The nodes send frames to each other without end.
    pub fn settle(&mut self, among: NodeSet) {
        self.settle_kinds(among, |_| true);
    }

    /// Fires the deadline of a node and delivers the election messages between the nodes of
    /// `among`. All other frames stay in flight. Returns `None` if the node has no deadline.
    pub fn elect(&mut self, id: NodeId, among: NodeSet) -> Option<()> {
        self.time_out(id)?;
        self.settle_kinds(among, |kind| {
            ["request-pre-vote", "pre-vote-granted", "pre-vote-refused", "request-vote", "vote-granted", "vote-refused"]
                .contains(&kind)
        });
        Some(())
    }

    fn settle_kinds(&mut self, among: NodeSet, which: impl Fn(&str) -> bool) {
        let arrives = |frame: &InFlight| among.contains(frame.from) && among.contains(frame.to);
        self.settle_frames(|frame| which(frame.kind(CLUSTER)), arrives);
    }

    /// Delivers all frames that `which` returns true for, and loses those that do not arrive.
    fn settle_frames(&mut self, which: impl Fn(&InFlight) -> bool, arrives: impl Fn(&InFlight) -> bool) {
        for _ in 0..100_000 {
            let Some(frame) = self.network.frames.iter().find(|frame| which(frame)) else { return };
            let number = frame.number;
            if arrives(frame) {
                self.deliver(number);
            } else {
                self.network.take(number);
            }
        }
        panic!("the cluster does not settle");
    }

    /// Advances the time by `span`. Frames arrive at once, and deadlines fire when they are due.
    pub fn run(&mut self, span: Duration) {
        self.run_with_losses(span, |_| false);
    }

    /// Advances the time like [`run`](Self::run), and loses the frames that `is_lost` returns true
    /// for.
    pub fn run_with_losses(&mut self, span: Duration, is_lost: impl Fn(&InFlight) -> bool) {
        let end = self.now + span;
        loop {
            self.settle_frames(|_| true, |frame| !is_lost(frame));
            let deadline = |node: &Node<'_>| Some((self.deadline(node.id)?, node.id));
            match self.nodes.values().filter_map(deadline).min() {
                Some((at, id)) if at <= end => drop(self.time_out(id)),
                _ => break,
            }
        }
        self.now = self.now.max(end);
    }

    /// Returns a node.
    ///
    /// # Panics
    /// The cluster has no node with this id.
    pub fn node(&mut self, id: NodeId) -> &mut Node<'static> {
        self.nodes.get_mut(&id).expect("a node of the cluster")
    }
}
