//! A cluster of Raft cores without I/O. A test gives one input to one node at a time; the cluster
//! then handles the outputs of that node and runs the checks of the oracle.

mod clients;
mod outputs;
mod settings;

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::ops::{Index, IndexMut};

use quoring_core::wire::Message;
use quoring_core::{Config, Duration, EntryId, Event, Instant, LogIndex, Raft, Refused, Term, Witness, WitnessAction};

pub use self::settings::{Settings, THREE};
use crate::disk::Disk;
use crate::network::{Network, names_link};
use crate::node::Node;
use crate::oracle::Oracle;
use crate::replicator::MessageBuilder;
use crate::{Id, InFlight, encode, envelope, ids, ms, node};

/// A cluster: its nodes, its network, and the record of what happened. `cluster[1]` is a node.
#[derive(Default)]
pub struct Cluster {
    pub settings: Settings,
    /// The true time. Each node has a clock of its own.
    pub now: Instant,
    /// All nodes but the witness.
    pub nodes: BTreeMap<Id, Node>,
    /// The witness, whose vote is durable at once.
    pub witness: Option<Witness>,
    pub network: Network,
    pub oracle: Oracle,
    pub clients: clients::Clients,
    /// What happened since [`clear_history`](Self::clear_history), as scripts show it.
    pub lines: Vec<String>,
    /// The events of the nodes since then.
    pub events: Vec<Event>,
    /// The messages that nodes sent since then, including those that a cut link lost.
    pub sent: Vec<InFlight>,
    /// The newest pipeline on each link: the leader's term, and the number that responses carry.
    pub pipelines: BTreeMap<(Id, Id), (Term, u32)>,
    /// How many messages were shared; see [`Settings::shares_appends`].
    pub shared_appends: u64,
    /// Whether `lines` includes messages and minor events.
    pub(crate) shows_details: bool,
    /// Replicators that send only when the test says so, and the messages that they are building.
    pub(crate) held_replicators: BTreeSet<(Id, Id)>,
    pub(crate) builders: BTreeMap<(Id, Id), MessageBuilder>,
    /// Held replicators that the core had messages for, and that have not asked for them since.
    unpolled: BTreeSet<(Id, Id)>,
    /// The number of the last disk write of a script.
    pub(crate) writes: u32,
}

impl Cluster {
    /// Returns a cluster of nodes that are down. Their logs are empty.
    pub fn new(settings: Settings) -> Self {
        let oracle = Oracle::new(settings.voters, settings.base);
        let mut cluster = Self { settings, now: Instant(1), oracle, ..Self::default() };
        for id in ids(settings.nodes()).filter(|&id| settings.witness != Some(id)) {
            let disk = settings.voters.contains(node(id)).then(|| Disk::after(settings.base, settings.voters));
            cluster.nodes.insert(id, Node { id, disk: disk.unwrap_or_default(), ..Node::default() });
        }
        cluster.replace_witness(1);
        cluster
    }

    pub fn started(settings: Settings) -> Self {
        let mut cluster = Self::new(settings);
        cluster.play("start");
        cluster
    }

    /// Returns a cluster in which the first voter leads and has committed its no-op on all nodes.
    pub fn with_leader(settings: Settings) -> Self {
        let (mut cluster, first) = (Self::started(settings), ids(settings.voters).next().expect("a voter"));
        cluster.play(&format!("elect {first}; settle"));
        assert!(cluster[first].is_leader());
        cluster.clear_history();
        cluster
    }

    pub fn clear_history(&mut self) {
        (self.lines, self.events, self.sent) = Default::default();
    }

    /// Gives a node an input at the time of its clock, and handles its outputs.
    pub fn input<T>(&mut self, id: Id, input: impl FnOnce(&mut Node, Instant) -> T) -> T {
        let now = self.clock(id);
        let result = input(&mut self[id], now);
        self.process_outputs(id);
        result
    }

    /// Calls the core of a running node, and handles its outputs.
    pub fn call<T>(&mut self, id: Id, call: impl FnOnce(&mut Raft<'_>, Instant) -> T) -> T {
        self.input(id, |node, now| node.call(|raft| call(raft, now)))
    }

    /// Starts a node from what its disk holds.
    pub fn start(&mut self, id: Id) {
        let settings = self.settings;
        self.input(id, |node, now| node.start(&settings, now));
    }

    /// Restarts a node with this election timeout.
    pub fn restart_with_timeout(&mut self, id: Id, timeout: Duration) {
        (self.settings.election_timeout, self.settings.heartbeat_interval) = (timeout, Duration(timeout.0 / 10));
        self.play(&format!("restart {id}"));
    }

    /// Cuts the power of a node; see [`Node::crash`].
    pub fn crash(&mut self, id: Id, kept: usize, torn: usize) {
        self.builders.retain(|&(from, _), _| from != id);
        self.input(id, |node, _| node.crash(kept, torn));
    }

    /// Cuts the power of a node and starts it with another disk. Returns the old one.
    pub fn replace(&mut self, id: Id, disk: Disk) -> Disk {
        self.crash(id, 0, 0);
        let old = std::mem::replace(&mut self[id].disk, disk);
        self.oracle.change_disk(id, &self.nodes[&id].disk);
        self.start(id);
        old
    }

    /// Starts a witness with a blank medium.
    pub fn replace_witness(&mut self, seed: u64) {
        self.witness =
            self.settings.witness.map(|id| Witness::from_record(&Config { seed, ..self.settings.config(id) }, None));
    }

    /// Cuts or restores the links that a word names, as in scripts.
    pub fn set_cut(&mut self, word: impl ToString, is_cut: bool) {
        let (word, all) = (word.to_string(), self.settings.nodes());
        let links = ids(all).flat_map(|from| ids(all).map(move |to| (from, to)));
        self.network.cut.retain(|&(from, to)| !names_link(&word, from, to));
        self.network.cut.extend(links.filter(|&(from, to)| is_cut && from != to && names_link(&word, from, to)));
    }

    /// Delivers a message if it is in flight.
    pub fn deliver(&mut self, number: u32) {
        if let Some(message) = self.network.take(number) {
            self.receive(message.to, &message.bytes);
        }
    }

    /// Passes the bytes of a message to a node.
    pub fn receive(&mut self, id: Id, bytes: &[u8]) {
        if Some(id) != self.settings.witness {
            return self.input(id, |node, now| {
                node.receive(now, bytes);
                if !node.holds_chunks {
                    node.store_chunk();
                    node.report_chunk(now);
                }
            });
        }
        let mut response = [0; Witness::FRAME];
        let action = self.witness.as_mut().map(|witness| witness.handle_message(bytes, &mut response));
        if let Some(Ok(WitnessAction::Respond { to, len, .. })) = action {
            self.network.send(&mut InFlight::new(id, to.get(), response[..len].to_vec()));
        }
    }

    /// Delivers a message that its sender has not sent.
    pub fn forge(&mut self, (from, to): (Id, Id), term: u32, message: &Message<'_>) {
        self.receive(to, &encode(envelope(from), to, term, message));
    }

    pub fn propose(&mut self, id: Id, command: &[u8]) -> Result<EntryId, Refused> {
        self.call(id, |raft, now| raft.propose(now, command))
    }

    /// Writes up to `records` records of a node at once. Returns how many.
    pub fn flush(&mut self, id: Id, records: usize) -> usize {
        self.input(id, |node, now| node.flush(now, records))
    }

    /// Lets the application of a node apply everything that it can.
    pub fn apply(&mut self, id: Id) {
        self[id].apply().into_iter().for_each(|state| self.oracle.check_applied(state));
        self.oracle.check_node(id, &self.nodes);
        // Applying frees space in the log, so forwarded commands may fit now.
        self.replicate(id);
    }

    /// Advances the time to the deadline of a node and fires it. No other node notices.
    pub fn time_out(&mut self, id: Id) {
        self.now = self.now.max(self[id].deadline().expect("a deadline"));
        self.call(id, |raft, now| raft.handle_timeout(now));
    }

    /// Advances the time, fires the deadlines of these nodes if they are due, and only then
    /// delivers all messages. Other nodes do not notice the time.
    pub fn tick(&mut self, millis: u64, nodes: &[Id]) {
        self.now = self.now + ms(millis);
        for &id in nodes {
            if self[id].deadline().is_some_and(|at| at <= self.now) {
                self.time_out(id);
            }
        }
        self.settle();
    }

    /// Delivers messages until none is in flight. No time passes.
    pub fn settle(&mut self) {
        self.settle_messages(|_| true, |_| false);
    }

    /// Delivers or loses the messages that `which` selects, until none of them is in flight.
    pub(crate) fn settle_messages(
        &mut self,
        which: impl Fn(&InFlight) -> bool,
        mut is_lost: impl FnMut(&InFlight) -> bool,
    ) {
        for _ in 0..100_000 {
            let Some(place) = self.network.messages.iter().position(&which) else { return };
            let message = self.network.messages.remove(place);
            if !is_lost(&message) {
                self.receive(message.to, &message.bytes);
            }
        }
        panic!("the cluster does not settle");
    }

    /// Delivers the oldest message. If none is in flight, fires the next deadline.
    pub fn step(&mut self) {
        match self.network.messages.first() {
            Some(message) => self.deliver(message.number),
            None => self.time_out(self.next_deadline().expect("a deadline").1),
        }
    }

    /// Returns the earliest deadline, and its node.
    fn next_deadline(&self) -> Option<(Instant, Id)> {
        self.nodes.values().filter_map(|node| Some((node.deadline()?, node.id))).min()
    }

    /// Advances the time. Messages arrive at once, and deadlines fire when they are due.
    pub fn run(&mut self, millis: u64) {
        self.run_losing(millis, |_| false);
    }

    pub fn run_losing(&mut self, millis: u64, mut is_lost: impl FnMut(&InFlight) -> bool) {
        let end = self.now + ms(millis);
        loop {
            self.settle_messages(|_| true, &mut is_lost);
            match self.next_deadline() {
                Some((at, id)) if at <= end => self.time_out(id),
                _ => break,
            }
        }
        self.now = end;
    }

    /// Checks that a new command is soon applied by all running members that the leader reaches.
    pub fn assert_works(&mut self) {
        let leader = self.leader().unwrap_or_else(|| panic!("no node leads:{self}"));
        let entry = self.propose(leader, b"x").expect("the leader takes commands");
        self.run(500);
        let members = self[leader].status().members.all();
        for member in self.running().filter(|member| members.contains(node(member.id))) {
            let is_cut_off = self.network.cut.contains(&(leader, member.id));
            assert!(is_cut_off || member.status().applied >= entry.index, "{entry:?} is not applied:{self}");
        }
    }

    pub fn clock(&self, id: Id) -> Instant {
        self[id].clock(self.now)
    }

    pub fn running(&self) -> impl Iterator<Item = &Node> {
        self.nodes.values().filter(|node| node.is_running())
    }

    /// Returns the leader with the highest term.
    pub fn leader(&self) -> Option<Id> {
        self.running().filter_map(|node| Some((node.raft().leads()?, node.id))).max().map(|(_, id)| id)
    }

    /// Returns the index up to which all nodes have applied the log.
    pub fn applied(&self) -> LogIndex {
        self.nodes.values().map(|node| node.status().applied).min().expect("a node")
    }

    /// Returns the messages in flight that the words select, as in scripts.
    pub fn messages(&self, words: &str) -> Vec<InFlight> {
        let mut messages = self.network.messages.clone();
        for word in words.split_ascii_whitespace() {
            match word {
                "first" => messages.truncate(1),
                "last" => messages = Vec::from_iter(messages.pop()),
                _ => messages.retain(|message| message.is(word)),
            }
            assert!(!messages.is_empty() || !["first", "last"].contains(&word), "no message is the {words}");
        }
        messages
    }

    /// Returns the bytes of the oldest one of them.
    pub fn message(&self, words: &str) -> Vec<u8> {
        self.messages(&format!("{words} first")).remove(0).bytes
    }

    /// Returns how many such messages were sent since [`clear_history`](Self::clear_history).
    pub fn count(&self, words: &str) -> usize {
        self.sent.iter().filter(|message| message.is(words)).count()
    }
}

impl Index<Id> for Cluster {
    type Output = Node;

    fn index(&self, id: Id) -> &Node {
        &self.nodes[&id]
    }
}

impl IndexMut<Id> for Cluster {
    fn index_mut(&mut self, id: Id) -> &mut Node {
        self.nodes.get_mut(&id).expect("a node of the cluster")
    }
}

/// The status of each node on a new line.
impl fmt::Display for Cluster {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.nodes.values().try_for_each(|node| write!(f, "\n{node}"))
    }
}
