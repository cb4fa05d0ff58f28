//! A whole cluster in one process, for measurements. Messages are encoded and checked. Media and
//! links are in memory, and no time passes.

use quoring_core::{
    ClusterId, Config, Handled, HardState, Instant, Late, LogIndex, NodeId, NodeSet, Progress, Raft, Recovered,
    Transmit,
};
use quoring_ring::{Applier, Checksum, DEFAULT_CRC32C, Flusher, Handles, Kind, Origin, Reader, Record, Span, Storage};

/// The size of the largest message.
pub const FRAME: usize = 8192;
const CLUSTER: ClusterId = ClusterId(7);
const LEADER: NodeId = NodeId::new(0).unwrap();
/// The number of rounds after which the cluster has nothing left to do.
const SETTLE_ROUNDS: usize = 64;

/// A node with a medium that is as fast as memory. One message at a time is in flight to each peer.
#[derive(Debug)]
struct BenchNode {
    raft: &'static mut Raft<'static>,
    flusher: Flusher<'static>,
    applier: Applier<'static>,
    reader: Reader<'static>,
    medium: Vec<u8>,
    records: Vec<u8>,
    /// The sum of the applied commands, see [`fold`].
    sum: u64,
    commands: u64,
}

/// A cluster whose nodes run one after the other.
#[derive(Debug)]
pub struct Cluster {
    nodes: Vec<BenchNode>,
    frame: Vec<u8>,
    now: Instant,
    /// Whether the leader uses `Raft::share_append`, which no node does.
    pub shares_appends: bool,
}

/// The load of the clients: what a client waits for before it proposes its next command.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Load {
    /// One command is in flight.
    Closed,
    /// 64 commands are in flight, proposed one by one.
    Pipe,
    /// 64 commands are proposed with as few calls as possible, and the next 64 when all of them are
    /// applied.
    Batch,
}

impl Load {
    /// All loads.
    pub const ALL: [Self; 3] = [Self::Closed, Self::Pipe, Self::Batch];

    /// Returns the name of the load on command lines.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Closed => "closed",
            Self::Pipe => "pipe",
            Self::Batch => "batch",
        }
    }

    /// Returns the load with this name.
    #[must_use]
    pub fn from_name(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|load| load.name() == name)
    }

    /// Returns the number of commands in flight.
    #[must_use]
    pub const fn in_flight(self) -> u64 {
        match self {
            Self::Closed => 1,
            Self::Pipe | Self::Batch => 64,
        }
    }
}

/// Returns how many commands of this size a batch may have: as many as fit into a message.
#[must_use]
pub const fn batch_size(bytes: usize) -> usize {
    // As `Stream::try_send_batch` says.
    (FRAME - 40) / (bytes + 20)
}

/// Adds a command to the sum of all applied commands. The sum depends on every byte and on the
/// order.
#[must_use]
pub fn fold(sum: u64, command: &[u8]) -> u64 {
    let mix = |sum: u64, word: u64| (sum.rotate_left(5) ^ word).wrapping_mul(0x9E37_79B9_7F4A_7C15);
    let (words, rest) = command.as_chunks::<8>();
    let sum = words.iter().fold(sum, |sum, word| mix(sum, u64::from_le_bytes(*word)));
    rest.iter().fold(sum, |sum, byte| mix(sum, u64::from(*byte)))
}

impl Cluster {
    /// Returns a cluster whose first node is the leader. Its memory is never freed.
    pub fn new(nodes: u32) -> Self {
        let voters = NodeSet::first(nodes);
        let nodes = voters.iter().map(|id| BenchNode::new(id, voters)).collect();
        // This is after the election timeout of the first node.
        let mut cluster = Self { nodes, frame: vec![0; FRAME], now: Instant(10_000_000), shares_appends: false };
        cluster.nodes[0].raft.handle_timeout(cluster.now);
        (0..SETTLE_ROUNDS).for_each(|_| cluster.round());
        assert!(cluster.nodes[0].raft.status().committed > LogIndex(0), "the first node is not elected");
        cluster
    }

    /// Proposes the same command `entries` times, and runs until every node has applied all of
    /// them.
    ///
    /// # Panics
    /// The nodes have not applied the same commands.
    pub fn replicate(mut self, entries: u64, load: Load, command: &[u8]) {
        let mut proposed = self.nodes[0].applier.applied();
        let last = proposed + entries;
        while let applied = self.nodes[0].applier.applied()
            && applied < last
        {
            let count = last.min(applied + load.in_flight()) - proposed;
            if load != Load::Batch {
                (0..count).for_each(|_| self.propose(command));
                proposed += count;
            } else if applied == proposed {
                self.propose_all(&[command; Load::Batch.in_flight() as usize][..count as usize]);
                proposed += count;
            }
            self.round();
        }
        let expected = (last, entries, self.nodes[0].sum);
        let agree = |node: &BenchNode| (node.applier.applied(), node.commands, node.sum) == expected;
        for _ in 0..SETTLE_ROUNDS {
            if self.nodes.iter().all(agree) {
                return;
            }
            self.round();
        }
        panic!("a node has not applied {expected:?}");
    }

    fn propose(&mut self, command: &[u8]) {
        self.nodes[0].raft.propose(self.now, command).expect("the log has space");
    }

    /// Proposes commands of the same size at the leader, in batches.
    fn propose_all(&mut self, commands: &[&[u8]]) {
        let size = commands.first().map_or(1, |command| batch_size(command.len()));
        for batch in commands.chunks(size) {
            self.nodes[0].raft.propose_all(self.now, batch).expect("the log has space");
        }
    }

    /// Runs the tasks of all nodes once: the leader's replicators, the log writers, the followers'
    /// replicators, the applications.
    fn round(&mut self) {
        let (leader, followers) = self.nodes.split_first_mut().expect("a leader");
        if self.shares_appends {
            leader.replicate::<true>(self.now, &mut self.frame, followers);
        } else {
            leader.replicate::<false>(self.now, &mut self.frame, followers);
        }
        leader.write(self.now);
        for follower in followers {
            follower.write(self.now);
            follower.respond(self.now, &mut self.frame, leader);
            follower.apply();
        }
        leader.apply();
    }
}

impl BenchNode {
    fn new(id: NodeId, voters: NodeSet) -> Self {
        let config = Config { without_commissioning: true, ..Config::new(id, CLUSTER, voters) };
        // Clients may fill half of the ring, so it has space for twice 64 commands of 1024 bytes.
        let storage = Box::leak(Box::new(Storage::<32768, 1024>::new()));
        let Handles { writer, flusher, applier, reader } =
            storage.split(Origin::default(), Checksum::new(CLUSTER.0, DEFAULT_CRC32C));
        // The log is empty, and there is nothing to recover.
        let hard = HardState { is_voter: true, ..HardState::default() };
        let recovered = Recovered { hard, bootstrap_id: 1, ..Recovered::default() };
        let (place, peers) = (Box::leak(Box::new(Late::Empty)), (1..voters.len()).map(|_| Progress::EMPTY));
        let raft = Raft::start(place, &config, FRAME, &recovered, writer, Vec::from_iter(peers).leak(), Instant(0));
        let (medium, records) = (vec![0; FRAME], vec![0; FRAME]);
        Self { raft: raft.expect("configuration"), flusher, applier, reader, medium, records, sum: 0, commands: 0 }
    }

    /// The work of the receiver task.
    #[inline(always)]
    fn receive(&mut self, now: Instant, frame: &[u8]) {
        assert!(matches!(self.raft.handle_message(now, frame), Ok(Handled::Done)), "a node refuses a frame");
    }

    /// The work of a follower's replicator.
    #[inline(always)]
    fn respond(&mut self, now: Instant, frame: &mut [u8], leader: &mut Self) {
        while self.raft.has_more(LEADER) {
            if let Some(Transmit::Frame(len)) = self.raft.poll_transmit(now, LEADER, frame) {
                leader.receive(now, &frame[..len]);
            }
        }
    }

    /// The work of the leader's replicators, which share one buffer.
    #[inline(never)]
    fn replicate<const SHARES: bool>(&mut self, now: Instant, frame: &mut [u8], followers: &mut [Self]) {
        let number = |peer: NodeId| usize::from(peer.get()) - 1;
        let mut peers = self.raft.take_changes().peers;
        while let Some(peer) = peers.iter().next() {
            peers.remove(peer);
            match self.raft.poll_transmit(now, peer, frame) {
                None => {}
                Some(Transmit::Frame(len)) => followers[number(peer)].receive(now, &frame[..len]),
                Some(Transmit::FromRing(batch)) => {
                    let frame = &mut frame[..batch.len];
                    self.reader.copy_span(batch.start, &mut frame[batch.offset..]).expect("the ring has the entries");
                    assert!(self.reader.leading() == batch.term.0, "the node leads");
                    followers[number(peer)].receive(now, frame);
                    for peer in peers.iter() {
                        if SHARES && self.raft.share_append(&batch, peer, frame) {
                            followers[number(peer)].receive(now, frame);
                            peers.remove(peer);
                        }
                    }
                }
                Some(_) => panic!("an entry has left the ring"),
            }
            peers = peers.union(self.raft.take_changes().peers);
        }
    }

    /// The work of the log writer task.
    #[inline(always)]
    fn write(&mut self, now: Instant) {
        if self.flusher.pending() {
            let batch = self.flusher.gather(&mut self.medium);
            self.flusher.publish(batch.end);
            self.raft.handle_flushed(now);
        }
    }

    /// The work of the application.
    #[inline(always)]
    fn apply(&mut self) {
        let mut applied = self.applier.applied();
        let committed = self.reader.committed(applied);
        while applied < committed {
            let span = self.reader.copy_durable(applied + 1, committed, &mut self.records);
            let Span { count: count @ 1.., bytes, .. } = span.expect("the entry is in the ring") else { return };
            let (mut records, mut sum) = (&self.records[..bytes], self.sum);
            while !records.is_empty() {
                let record = Record::parse(records).expect("the ring has whole records");
                if record.header.kind == Kind::Command {
                    sum = fold(sum, record.payload);
                    self.commands += 1;
                }
                records = &records[record.bytes.len()..];
            }
            (applied, self.sum) = (applied + u64::from(count), sum);
            self.applier.publish(applied);
        }
    }
}
